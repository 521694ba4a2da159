#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "front/ledger.h"
#include "front/pipeline.h"
#include "front/preview.h"
#include "front/unwritten.h"
#include "mk/quorum/replicated_store.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"

namespace mk::quorum {

// Lazy changes between their publication and the log. The leader sends them to the followers as previews and
// flushes them after a delay. A server that has published changes which the log lost commits them again.
class LazyWrites {
 public:
  struct Hooks {
    std::function<Status()> status;
    std::function<void(ServerId to, SharedBytes frame)> send;
    std::function<bool()> waiting;  // as in Pipeline
    std::function<void()> flush;
    std::function<bool()> ending;  // the store is stopping or has failed
    std::function<rt::Task<Result<store::Revision>>(std::vector<store::Operation>)> commit_lazily;
  };

  // The tasks run in `tasks`, which must end before this object does.
  LazyWrites(rt::Clock& clock, const Options& options, const Ledger& ledger, rt::Group& tasks, Hooks hooks)
      : clock_(clock), options_(options), ledger_(ledger), tasks_(tasks), hooks_(std::move(hooks)) {}

  void start() { tasks_.spawn("flush lazy changes", keep_flushing()); }
  const Unwritten& unwritten() const { return unwritten_; }

  // The leader calls these before it submits a lazy commit, and when it publishes lazy changes.
  void note_commit(const std::vector<store::Operation>& operations);
  void send_previews(Term term, std::vector<Preview::Batch> batches);

  // A follower gets the previews in order, with unpacked values, once it has published up to `published`.
  void receive_preview(Preview::Batch batch) { preview_.hear(std::move(batch)); }
  bool has_previews() const { return preview_.heard(); }
  Result<std::optional<Preview::Batch>> next_preview(store::Revision published, Term term);

  // The log has every change up to this revision, or the change that replaced it.
  void written(store::Revision up_to) { unwritten_.written(up_to); }
  // The log has everything of the terms before `now`, so their unwritten changes are lost.
  void offer_lost(Term now);
  // The same without committing them again. Returns whether there were any.
  bool drop_lost(Term now) { return !unwritten_.take_lost(now).empty(); }

 private:
  rt::Task<> keep_flushing();
  rt::Task<> keep_offering();

  rt::Clock& clock_;
  const Options& options_;
  const Ledger& ledger_;
  rt::Group& tasks_;
  const Hooks hooks_;

  Unwritten unwritten_;
  Preview preview_;
  bool created_key_ = false;  // by a lazy change since the last flush
  rt::Event submitted_;
  std::map<std::string, store::Operation> offers_;  // by key
  bool offering_ = false;
};

}  // namespace mk::quorum
