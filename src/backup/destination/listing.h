#pragma once

#include <span>

#include "destination/line.h"
#include "destination/run.h"

// The backups of all destinations. Their numbers are unique, so a number also selects a destination.
namespace mk::backup {

struct Located {
  Catalog catalog;
  Listed backup;
};

struct AllBackups {
  std::vector<Located> backups = {};    // the newest first
  std::vector<std::string> notes = {};  // about the destinations and backups that could not be read
  bool has_later_password = false;      // as in the Listing of one of the destinations
  std::vector<Located> foreign = {};    // those of the site's other lines, the newest first

  std::span<const Located> before(const Manifest& manifest) const;
  std::vector<Listed> of_site(const std::string& site) const;  // without the foreign ones
  std::vector<std::string> notes_for_restore() const;          // They also name a newer foreign backup.
  // Moves the site's backups that are not of this line to `foreign`.
  void keep_line(const std::string& site, const Line& line);
};

// The backups of this cluster's line, and a foreign one if the administrator has named it by its `number`.
// It fails only if no destination can be read. It needs no turn.
rt::Task<Result<AllBackups>> find_backups(const Run& run, std::int64_t number = 0);
// The backups of all lines, for a machine whose server is stopped. Blocking.
Result<AllBackups> find_backups(const instance::Options& options, const std::string& scratch,
                                const std::string& cache, const std::shared_ptr<restic::Control>& control);

// Names the newest backup of each line, if these backups of one site have diverged; otherwise "".
std::string describe_divergence(std::span<const Listed> backups);

// The backup's manifest, with a newer copy from another destination for each entry that has an error.
// Blocking.
Result<Manifest> load_freshest(const AllBackups& all, const Located& chosen);

// The destination that has the entry's snapshot.
rt::Task<Result<Catalog>> open_catalog_with(const Run& run, Entry entry);

// As list_backups(), with each backup's `state`, and the `missing` ones in words.
rt::Task<Result<api::Json>> describe_backups(const Run& run);

}  // namespace mk::backup
