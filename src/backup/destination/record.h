#pragma once

#include <array>
#include <string>
#include <vector>

#include "destination/catalog.h"
#include "mk/api/record.h"

// What the cluster knows that a destination should hold. All pure.
namespace mk::backup {

enum class Presence {
  kPresent,
  kMissing,
  kUnreadable,
  kAccepted,  // It cannot be read, and an administrator has accepted its loss.
};
constexpr std::array<std::string_view, 4> names_of(Presence /*presence*/) {
  return {"Present", "Missing", "Unreadable", "Accepted"};
}

struct KnownBackup {
  std::string snapshot = {};
  std::int64_t number = 0;  // 0: It was never read.
  Presence presence = Presence::kPresent;
  bool is_foreign = false;  // Another line of the site has made it, on this server.
  std::string foreign_server = {};

  bool is_lost() const { return presence == Presence::kMissing || presence == Presence::kUnreadable; }

  static void fields(auto&& field) {
    field("snapshot", &KnownBackup::snapshot);
    field("number", &KnownBackup::number);
    field("presence", &KnownBackup::presence, api::record::Form::kOptional);
    field("foreign", &KnownBackup::is_foreign);
    field("foreignServer", &KnownBackup::foreign_server);
  }
};

struct Damage {
  std::string repository = {}, why = {};
  bool is_retired = false;  // Its repair has failed, and its next generation gets the new backups.
  bool is_accepted = false;
  bool is_postponed = false;   // The next regular backup repeats its repair.
  bool is_from_trial = false;  // A trial restore has found it, so only another one can end it.

  static void fields(auto&& field) {
    field("repository", &Damage::repository);
    field("why", &Damage::why);
    field("retired", &Damage::is_retired);
    field("accepted", &Damage::is_accepted);
    field("postponed", &Damage::is_postponed);
    field("trial", &Damage::is_from_trial);
  }
};

struct DestinationRecord {
  std::string name = {};      // of its ConfigMap
  std::string identity = {};  // the digest of the file `config` of the site's newest repository
  // Where it was last seen. Only a directory has the last three.
  std::string address = {}, server = {}, mount_point = {}, file_system = {};
  std::string cluster = {};  // the id of the writer, which a restore of the store changes
  std::int64_t last_number = 0;
  std::vector<KnownBackup> backups = {};
  std::vector<Damage> damage = {};
  // What pruning may delete, unless a backup names it.
  std::vector<std::string> runs = {};        // Their snapshots have the tag `run`.
  std::vector<std::string> expired = {};     // "REPOSITORY SNAPSHOT" of deleted backups
  std::vector<std::string> unfinished = {};  // repositories that may hold data of no snapshot

  const Damage* damage_of(const std::string& repository) const;
  void add_damage(const std::string& repository, const std::string& why);
  void add_unfinished(const std::string& repository);
  void clear_damage(const std::string& repository);
  // The first generation from this one on that is not retired.
  std::string successor_of(std::string repository) const;
  bool has_lost_backups() const;

  // No repair has been tried, so a backup is due at once.
  bool has_new_damage() const;
  // Notes what is there now. A backup that has gone stays in the record as missing, unless it is foreign.
  void compare(const Listing& listing);
  void accept_loss();

  static void fields(auto&& field) {
    field("identity", &DestinationRecord::identity);
    field("address", &DestinationRecord::address);
    field("server", &DestinationRecord::server);
    field("mountPoint", &DestinationRecord::mount_point);
    field("fileSystem", &DestinationRecord::file_system);
    field("cluster", &DestinationRecord::cluster);
    field("lastNumber", &DestinationRecord::last_number);
    field("backups", &DestinationRecord::backups);
    field("damage", &DestinationRecord::damage);
    field("runs", &DestinationRecord::runs);
    field("expired", &DestinationRecord::expired);
    field("unfinished", &DestinationRecord::unfinished);
  }
};

// The record of the destination that is `seen` with this listing: a known one, or a new one without a name.
// `addresses` are all destinations of this server.
// kNotFound: the place is empty, and nothing shows that it is another disk than the one that had backups.
Result<DestinationRecord> identify(const std::vector<DestinationRecord>& known, const DestinationRecord& seen,
                                   const Listing& listing, const std::vector<std::string>& addresses = {});

// "backups 3, 4 and 7 are missing or unreadable"; "" if none is.
std::string describe_lost(const DestinationRecord& record);
// Names the newest foreign backup; "" if there is none.
std::string describe_foreign(const DestinationRecord& record);
std::string describe_damage(const Damage& damage);
// Both in one sentence, without what was accepted; "" if there is nothing.
std::string describe_problems(const DestinationRecord& record);

inline constexpr char kAcceptLossCommand[] = "mk backup accept-loss";

}  // namespace mk::backup
