#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "destination/catalog.h"

// Each restore or reset gives a site a new cluster id. If the former servers return, the site has two lines,
// and each must tell its own backups from those of the other. All pure. The backups are those of one site.
namespace mk::backup {

// By cluster id, the number of the last backup that belongs to a line. With 0, none of that cluster does.
using Ancestry = std::map<std::string, std::int64_t>;

Ancestry parse_ancestry(std::string_view text);
std::string ancestry_text(const Ancestry& ancestry);
bool belongs_to(const Listed& backup, const Ancestry& ancestry);
// The backup and what has led to it. For an earlier release's backup, that is what preceded its cluster.
Ancestry ancestry_of(const Listed& backup, std::span<const Listed> all);
// The newest backup of each line that no other one continues. With more than one, the site has diverged.
std::vector<Listed> ends_of_lines(std::span<const Listed> all);

// A former cluster whose last backup may be in a destination that was away at its end.
struct Parent {
  std::string cluster = {}, until = {};
  // The snapshot of one backup in each destination that the restore has read. There the numbers decide, so no
  // clock matters. An address would not do, because two disks may alternate at it.
  std::vector<std::string> read = {};
  std::string server = {};  // This machine has left that cluster, so none of its backups comes later.

  static void fields(auto&& field) {
    field("cluster", &Parent::cluster);
    field("until", &Parent::until);
    field("read", &Parent::read);
    field("server", &Parent::server);
  }
};

// What the present cluster knows of its origin.
struct Line {
  std::string cluster = {}, began = {};
  std::string ancestors = {};  // an Ancestry
  std::vector<Parent> parents = {};

  // The line after a reset or the restore of a snapshot, which had no backup after `last_number`.
  // `server` is this machine, which has had the `former` clusters.
  Line continued(const std::vector<std::string>& former, const std::string& server, std::int64_t last_number,
                 const std::string& now) const;
  // Which of the backups of one destination are this line's.
  Ancestry in(std::span<const Listed> backups) const;

  static void fields(auto&& field) {
    field("cluster", &Line::cluster);
    field("began", &Line::began);
    field("ancestors", &Line::ancestors);
    field("parents", &Line::parents);
  }
};

// The line of a site that is restored from `chosen`. `read` is as in a Parent.
Line line_from(const Listed& chosen, std::span<const Listed> all, std::vector<std::string> read,
               const std::string& now);

}  // namespace mk::backup
