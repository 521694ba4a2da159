#pragma once

#include <string>

#include "mk/base/result.h"

namespace mk::kubelet {

// How far one attempt to set up a volume, or all volumes of a pod, has come.
struct [[nodiscard]] SetUp {
  // Ordered by urgency: a pod reports the most urgent state of its volumes.
  enum State {
    kDone,
    kAwaitsWatch,      // A watch has not delivered yet. Its delivery calls `PodSite::changed`.
    kPending,          // Another component is binding, attaching or signing. Retry, and report if it lasts.
    kFailed,           // Report and retry.
    kOverAttachLimit,  // The node can attach no more volumes. The pod fails, so that it is scheduled again.
  };

  SetUp(State reached, std::string why) : state(reached), message(std::move(why)) {}
  SetUp(const Error& error) : state(kFailed), message(error.message()) {}
  SetUp(const Result<void>& result) {
    if (!result.ok()) *this = result.error();
  }

  bool done() const { return state == kDone; }

  State state = kDone;
  std::string message;  // empty when done
};

}  // namespace mk::kubelet
