#pragma once

#include <set>
#include <string>
#include <vector>

#include "destination.h"
#include "manifest.h"
#include "mk/backup/backup.h"

namespace mk::backup {

inline constexpr char kManifestFile[] = "manifest.json";
inline constexpr char kAllData[] = "1/1";  // as the part that a check reads

// A backup as the tags of its snapshot describe it.
struct Listed {
  std::string snapshot;
  std::int64_t number = 0;
  std::string time, site, server;
  std::int64_t volumes = 0, bytes = 0, problems = 0;

  bool fits(const Choice& choice) const {
    return (choice.number == 0 || number == choice.number) && (choice.until.empty() || time <= choice.until);
  }
};

// The backups of one destination. A backup is a snapshot of the site's repository, whose manifest names
// snapshots of the other repositories. All methods block.
class Catalog {
 public:
  // `cache` is a private directory, or "".
  Catalog(Destination destination, std::string cache, std::shared_ptr<restic::Control> control,
          int kib_per_second = 0);

  const Destination& destination() const { return destination_; }
  restic::Restic program(const std::string& repository) const;
  Result<void> ensure(const std::string& repository) const {
    return destination_.ensure(repository, control_);
  }

  Result<std::vector<Listed>> list() const;  // the oldest first; empty if there is no repository
  Result<Manifest> load(const Listed& backup) const;
  // Adds the manifest to `directory`, and saves that as a backup. `is_damaged`: the site's repository is.
  Result<void> save(const Manifest& manifest, const std::string& directory, bool is_damaged) const;
  // The repositories in which a check has found damage, and which have not been read whole without an error
  // since.
  Result<std::set<std::string>> damaged() const;

  struct Pruning {
    std::set<std::string> own_clusters;
    std::size_t keep = 0;
    std::int64_t number = 0;         // a backup to delete, whoever made it
    std::vector<Entry> in_use = {};  // by restores
  };
  // Deletes backups, and then the unused_snapshots(). Retention deletes no backup while one may be damaged.
  Result<void> prune(const Pruning& pruning) const;
  // Checks that each backup has its snapshots, and reads a part of all data, such as "3/10". It reads all of
  // a damaged repository.
  Result<void> check(const std::string& part) const;

 private:
  Result<std::vector<Manifest>> load_all(const std::vector<Listed>& listed) const;
  Result<void> check_all_listed(const std::vector<Listed>& listed) const;
  Result<void> prune_repository(const std::string& repository, const SnapshotUses& uses,
                                const std::set<std::string>& own_clusters) const;
  Result<void> record_damaged(const std::set<std::string>& repositories) const;

  Destination destination_;
  std::string cache_;
  std::shared_ptr<restic::Control> control_;
  int kib_per_second_;
};

}  // namespace mk::backup
