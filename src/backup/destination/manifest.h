#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "destination/inventory.h"
#include "destination/omission.h"
#include "mk/api/record.h"
#include "mk/restic/restic.h"

namespace mk::backup {

using restic::ErrorCause;

// A volume, or the imported images of a node, in one backup. If it could not be saved, the entry has the
// error and still names the last snapshot.
struct Entry {
  std::string volume = {}, uid = {};  // of the PersistentVolume; "": the images
  std::string ns = {}, claim = {}, node = {};
  std::string repository = {}, snapshot = {}, base = {};
  std::string time = {};  // of the snapshot
  std::string inconsistency = {}, error = {}, fingerprint = {};
  std::int64_t bytes = 0, added = 0, paused_ms = 0;
  bool is_sparse = false;
  bool is_from_server = false;                      // only of images
  std::string skipped = {};                         // why a restore has left it out on purpose
  std::string machine = {};                         // Machine::id of `node`; v1.37.3+mk.3 has recorded none
  std::string trash_entry = {};                     // in an undelete, instead of a snapshot
  std::int64_t deleted_seconds = 0;                 // how long its claim has been gone
  api::Json volume_object = {}, claim_object = {};  // the claim's is null if the volume was not bound
  std::int64_t lost_count = 0;                      // as in a volumes::Item
  std::vector<std::string> lost_files = {};
  std::string index_digest = {};  // of the names of the repository's indexes, after this backup
  bool is_external = false;  // It was read through a pod's mount, and can be restored only to a new claim.
  bool is_given_up = false;  // as in a volumes::Item
  ErrorCause cause = ErrorCause::kNone;  // as in a restic::Outcome
  std::string summary = {};
  std::string warning = {};              // It is stored among the risks of the manifest.
  std::vector<std::string> mounts = {};  // as in a volumes::Item
  std::int64_t saved_bytes = 0;          // as in a restic::JobItem; it is not stored

  void fail(const Error& why);
  // A volume may be bound again, and the data of its earlier claim is not the new one's.
  std::string owner() const { return uid + " " + ns + "/" + claim; }
  std::string subject() const;  // "volume claim shop/db", or "images of node till"
  api::Json to_json() const;
  static Result<Entry> from_json(const api::Json& json);

  static void fields(auto&& field) {
    field("volume", &Entry::volume);
    field("uid", &Entry::uid);
    field("namespace", &Entry::ns);
    field("claim", &Entry::claim);
    field("node", &Entry::node);
    field("repository", &Entry::repository);
    field("snapshot", &Entry::snapshot);
    field("base", &Entry::base);
    field("time", &Entry::time);
    field("inconsistency", &Entry::inconsistency);
    field("error", &Entry::error);
    field("fingerprint", &Entry::fingerprint);
    field("skipped", &Entry::skipped);
    field("machine", &Entry::machine);
    field("bytes", &Entry::bytes);
    field("addedBytes", &Entry::added);
    field("pausedMilliseconds", &Entry::paused_ms);
    field("volumeObject", &Entry::volume_object);
    field("claimObject", &Entry::claim_object);
    field("sparse", &Entry::is_sparse);
    field("fromServer", &Entry::is_from_server);
    field("trashEntry", &Entry::trash_entry);
    field("deletedSeconds", &Entry::deleted_seconds);
    field("lostCount", &Entry::lost_count);
    field("lostFiles", &Entry::lost_files);
    field("indexDigest", &Entry::index_digest);
    field("external", &Entry::is_external);
    field("givenUp", &Entry::is_given_up);
    field("cause", &Entry::cause, api::record::Form::kOptional);
    field("summary", &Entry::summary);
    field("mounts", &Entry::mounts);
  }
};

// What one backup consists of. README.md here has the format.
struct Manifest {
  std::int64_t number = 0;
  std::string time = {};
  std::string site = {};     // the uid of the namespace kube-system, which restores keep
  std::string cluster = {};  // the id, which they do not
  std::string server = {};   // the node name of the server that made the backup
  std::vector<Entry> entries = {};
  std::vector<std::string> excluded = {};  // the uids of the volumes that have opted out
  std::vector<Entry> deleted = {};         // the last copies of deleted claims
  std::vector<Omission> omitted = {};
  std::vector<std::string> risks = {};  // why the backup may not help; each is a finding
  std::vector<UnsavedPlace> unsaved = {};
  std::vector<Holding> inventory = {};

  // The number of volumes and places that are neither saved as of one instant nor opted out.
  std::int64_t problems() const;
  api::Json to_json() const;
  static Result<Manifest> from_json(const api::Json& json);
  // The same without the API objects and the inventory.
  Manifest summary() const;
  // The entries and the deleted claims that name a snapshot.
  std::vector<const Entry*> copies() const;
};

bool is_data_repository(std::string_view name);

// A repository that cannot be repaired is succeeded by NAME.2, that one by NAME.3, and so on.
std::string first_generation(const std::string& repository);
std::string next_generation(const std::string& repository);

// An epoch is the time of one password in a destination. The generations of epoch 1 begin with NAME.1000,
// those of epoch 2 with NAME.2000, and so on.
std::size_t epoch_of(const std::string& repository);
// The repository itself, or the first generation of `epoch` if that is later.
std::string in_epoch(const std::string& repository, std::size_t epoch);

// The entries as a command gets them, without their objects.
std::vector<api::Json> summarize_entries(std::vector<Entry> entries);

}  // namespace mk::backup
