#pragma once

#include <map>
#include <string>
#include <vector>

#include "destination/destination.h"
#include "destination/manifest.h"
#include "mk/backup/backup.h"

namespace mk::backup {

inline constexpr char kManifestFile[] = "manifest.json";
inline constexpr char kProbeFile[] = "site/probe";  // which shows whether a destination takes a write
inline constexpr char kAllData[] = "1/1";           // as the part that a check reads

// A backup as the tags of its snapshot describe it.
struct Listed {
  std::string snapshot;
  std::int64_t number = 0;
  std::string time = {}, site = {}, server = {};
  std::int64_t volumes = 0, bytes = 0, problems = 0;
  std::string repository = kSiteRepository;  // or a later generation of it
  std::string cluster = {};
  std::string line = {};  // an Ancestry (line.h); v1.37.3+mk.5 has recorded none

  bool fits(const Choice& choice) const {
    return (choice.number == 0 || number == choice.number) &&
           (choice.until.empty() || time <= choice.until) && cluster.starts_with(choice.line);
  }
  // Numbers keep the order when a clock is wrong.
  auto order() const { return std::tie(number, time); }
};

// What the site's repositories hold.
struct Listing {
  std::vector<std::string> repositories = {};  // the generations that exist, the oldest first
  std::vector<Listed> backups = {};            // the oldest first
  std::vector<Listed> unreadable = {};         // They have only a snapshot and a repository.
  bool has_later_password = false;   // The password has changed to an unknown one, which newer backups need.
  std::vector<Listed> foreign = {};  // A Ledger moves the backups of other lines here.
};

Error later_password_error(const std::string& address);

// The backups of one destination. A backup is a snapshot of the site's repository, whose manifest names
// snapshots of the other repositories. All methods block.
class Catalog {
 public:
  // `cache` is a private directory, or "".
  Catalog(Destination destination, std::string cache, std::shared_ptr<restic::Control> control,
          int kib_per_second = 0)
      : destination_(std::move(destination)),
        cache_(std::move(cache)),
        control_(std::move(control)),
        kib_per_second_(kib_per_second) {}

  const Destination& destination() const { return destination_; }
  Catalog with_passwords(std::vector<std::string> passwords) const;
  const FileStore& store() const { return *destination_.store(); }
  bool is_stopped() const { return control_->stop; }
  restic::Restic program(const std::string& repository) const;
  Result<void> ensure(const std::string& repository) const;

  // kUnauthorized: the backups have another password.
  Result<Listing> survey() const;
  Result<Manifest> load(const Listed& backup) const;
  // Adds the manifest to `directory`, saves that as a backup, and reads the manifest back.
  Result<Listed> save(const Manifest& manifest, const std::string& directory, const std::string& repository,
                      const std::string& line) const;

  // The paths of a repository's snapshots by their ids. That is much quicker than opening the repository.
  Result<std::map<std::string, std::string>> snapshot_files(const std::string& repository) const;
  // Leaves the backup's data to pruning.
  Result<void> remove(const Listed& backup) const;

 private:
  Result<std::vector<std::string>> site_repositories() const;

  Destination destination_;
  std::string cache_;
  std::shared_ptr<restic::Control> control_;
  int kib_per_second_;
};

}  // namespace mk::backup
