#pragma once

#include <array>
#include <string>
#include <vector>

#include "mk/client/client.h"
#include "source/revision.h"

// What the cluster stores about its source, in Secrets of kube-system. So all servers, snapshots and backups
// have the revisions, and a site needs no source to start.
namespace mk::node {

struct StoredRevision {
  std::string id = {}, time = {};  // when it was last put in force
  std::size_t bytes = 0;

  static void fields(auto&& field) {
    field("id", &StoredRevision::id);
    field("time", &StoredRevision::time);
    field("bytes", &StoredRevision::bytes);
  }
};

// Why a revision is not in force.
struct Obstacle {
  enum class Kind { kNone, kRefused, kPulling, kWaiting, kApplying, kFailed };

  Kind kind = Kind::kNone;
  std::string revision = {}, message = {};
  bool has_failed = false;  // of a pull

  static void fields(auto&& field) {
    field("kind", &Obstacle::kind);
    field("revision", &Obstacle::revision);
    field("message", &Obstacle::message);
    field("failed", &Obstacle::has_failed);
  }
};
inline auto names_of(Obstacle::Kind /*kind*/) {
  return std::array<std::string_view, 6>{"None", "Refused", "Pulling", "Waiting", "Applying", "Failed"};
}

struct SourceState {
  std::vector<StoredRevision> revisions = {};  // The first is in force, and the others were before it.
  Obstacle of_current = {}, of_next = {};
  std::string held = {};                                      // the revision that the owner has chosen
  std::vector<std::string> workloads = {}, other_files = {};  // of the revision in force
  std::vector<std::string> past_runs = {};                    // its Jobs that ran under an earlier revision
  std::string cluster = {};                                   // the store's id, which a restore changes
  bool is_held_by_restore = false;
  std::vector<std::string> former_signers = {};
  std::string values = {}, values_server = {};  // the digest of the values in force, and who had them
  std::int64_t values_time = 0;
  std::string signer = {};  // the digest of the key that has signed `serial`, or ""
  std::int64_t serial = 0;
  std::string resource_version = {};  // of the Secret; "": it does not exist

  static void fields(auto&& field) {
    field("revisions", &SourceState::revisions);
    field("ofCurrent", &SourceState::of_current);
    field("ofNext", &SourceState::of_next);
    field("held", &SourceState::held);
    field("workloads", &SourceState::workloads);
    field("otherFiles", &SourceState::other_files);
    field("pastRuns", &SourceState::past_runs);
    field("cluster", &SourceState::cluster);
    field("heldByRestore", &SourceState::is_held_by_restore);
    field("formerSigners", &SourceState::former_signers);
    field("values", &SourceState::values);
    field("valuesServer", &SourceState::values_server);
    field("valuesTime", &SourceState::values_time);
    field("signer", &SourceState::signer);
    field("serial", &SourceState::serial);
  }

  std::string current() const { return revisions.empty() ? "" : revisions.front().id; }
  bool has(const std::string& id) const;
  // Forgets the oldest revisions beyond the limits, but never the one before.
  void put_in_force(StoredRevision revision);
};

// The references must outlive the tasks.
rt::Task<Result<SourceState>> load_state(client::Client& admin);
// kConflict: another server or a command has changed the state since it was loaded.
rt::Task<Result<void>> save_state(client::Client& admin, SourceState& state);

rt::Task<Result<void>> store_revision(client::Client& admin, const Revision& revision);
rt::Task<Result<Revision>> load_revision(client::Client& admin, std::string id);
rt::Task<Result<void>> remove_forgotten_revisions(client::Client& admin, const SourceState& state);

}  // namespace mk::node
