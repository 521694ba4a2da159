#pragma once

#include <memory>
#include <set>
#include <string>

#include "backup/hooks.h"
#include "context/context.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "pods/pod_worker.h"

namespace mk::kubelet {

// Runs the hooks of pods in tasks of its own, so that a post hook follows its pre hook whatever becomes of
// the job. A record on disk lets the next kubelet run it, so it runs twice if mk is killed during it.
class PodHooks {
  struct Round;

 public:
  // One pod's hooks in one backup. Destroying it ends the pre hook and starts the post hook.
  class Pair {
   public:
    explicit Pair(std::shared_ptr<Round> round) : round_(std::move(round)) {}
    Pair(const Pair&) = delete;
    Pair& operator=(const Pair&) = delete;
    ~Pair() { release(); }

    // Starts the post hook.
    void release();
    // A failure that the hook permits is only logged. The hook continues beyond the deadline.
    rt::Task<Result<void>> wait(HookPhase phase, rt::Clock& clock, rt::MonoTime deadline) const;

   private:
    const std::shared_ptr<Round> round_;
  };

  explicit PodHooks(Context& context) : context_(context) {}

  // Runs the post hooks that an earlier kubelet has left. The runtime must have started.
  void start(rt::Group& group);
  // Starts the pre hook, as soon as the pod's previous post hook has ended.
  std::unique_ptr<Pair> begin(const PodWorker& worker);
  // Gives the post hooks a few seconds before mk stops.
  rt::Task<> drain();

 private:
  rt::Task<> run(std::shared_ptr<Round> round);
  rt::Task<> run_hook(std::shared_ptr<Round> round, HookPhase phase);

  Context& context_;
  rt::Group* group_ = nullptr;
  std::set<std::string> busy_;  // the uids of the pods with a round
  rt::Event ended_;
};

}  // namespace mk::kubelet
