#pragma once

#include "manifests/reconciler.h"
#include "manifests/standing.h"
#include "mk/base/retried_work.h"
#include "mk/rt/backoff.h"
#include "mk/rt/blocking.h"
#include "mk/rt/event.h"
#include "source/images.h"
#include "source/state.h"

namespace mk::node {

// Keeps the cluster at the newest good revision of its source, or at the one that the owner holds. Each
// server has one, and only that of the leader polls and applies.
class SourceFollower {
 public:
  // The references and functions outlive the follower.
  struct Server {
    rt::Clock& clock;
    rt::BlockingPool& pool;
    client::Client& admin;
    std::string id, cluster, values_file, manifests_folder;
    std::function<bool()> is_leading;
    KubeletOf kubelet_of;
  };

  SourceFollower(Server server, SourceSettings settings);

  rt::Task<> run();  // until it is cancelled
  rt::Task<Result<api::JsonObject>> describe();
  // `id` is the beginning of a stored revision's, or "" for the one in force. A revision that the cluster
  // would refuse is not held.
  rt::Task<Result<void>> hold(std::string id);
  rt::Task<Result<void>> release();

 private:
  // The attempts to put one revision in force with one set of values.
  struct Attempts {
    std::string subject = {};
    rt::MonoTime due = {};
    rt::Backoff backoff{std::chrono::seconds(2), std::chrono::minutes(5)};
  };

  rt::Task<> poll();
  rt::Task<> follow();
  rt::Task<Result<void>> lead(SourceState state, SiteValues values);
  rt::Task<Result<std::string>> admit_signature(SourceState& state, const Revision& offer);
  rt::Task<Result<ManifestSet>> read_set(const SourceState& state, const Revision& revision,
                                         const SiteValues& values);
  rt::Task<Result<void>> follow_offer(SourceState& state, const SiteValues& values);
  rt::Task<Result<void>> attempt(SourceState& state, Revision revision, const SiteValues& values);
  rt::Task<Result<Obstacle>> prepare(const SourceState& state, const std::string& id, const ManifestSet& set);
  rt::Task<Result<Obstacle>> put_in_force(SourceState& state, Revision revision, const SiteValues& values);
  rt::Task<Result<void>> note(SourceState& state, Obstacle& stored, Obstacle obstacle);
  rt::Task<> report(const SourceState& state);
  void stand_by(const SourceState& state, const SiteValues& values);
  bool has_stale_values(const SourceState& state, const SiteValues& values) const;
  void wake();

  const Server server_;
  const SourceSettings settings_;
  Reconciler reconciler_;
  std::optional<Result<Revision>> offer_;  // what the source had at the last poll that reached it
  std::string tag_;
  Attempts current_, next_;
  std::set<std::string> finished_pulls_;     // of a revision whose other pulls still run
  std::string watched_;                      // the revision whose workloads are being watched
  rt::MonoTime watched_since_, unready_at_;  // The last is max() once they have been ready for long enough.
  bool has_news_ = false;
  rt::Event news_;
  RetriedWork polling_{"node", "SourceUnreachable", "cannot poll the source"};
  RetriedWork following_{"node", "ManifestFailed", "cannot follow the source"};
  ProblemReporter problems_;
};

}  // namespace mk::node
