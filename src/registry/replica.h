#pragma once

#include <map>

#include "mk/base/problems.h"
#include "mk/registry/registry.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "mk/runtime/pushed_blobs.h"

namespace mk::registry {

// This server's copy of the pushed images. It fetches what is missing from the other servers.
class Replica {
 public:
  using Manifests = std::vector<std::string>;

  explicit Replica(const Server& server);

  void start() { tasks_.spawn("keep the pushed images", keep()); }
  rt::Task<> stop();

  // As in runtime::PushedBlobs. reserve() deletes unused blobs if their room is needed.
  std::string path(const std::string& digest) const { return blobs_->path(digest); }
  rt::Task<Result<std::vector<std::int64_t>>> reserve(std::vector<runtime::PushedBlob> blobs);
  rt::Task<Result<void>> append(runtime::PushedBlob blob, std::int64_t offset, std::string bytes);
  rt::Task<Result<runtime::PushedImage>> examine(Manifests manifests);

  // Starts to copy an image, and waits a few seconds for the outcome. nullopt: the copy continues.
  rt::Task<std::optional<Result<void>>> request_copy(Manifests manifests);

 private:
  using Outcome = std::optional<Result<void>>;

  template <class Work>
  auto on_disk(Work work) {
    return disk_.run(
        [blobs = blobs_, now = server_.clock.mono(), work = std::move(work)] { return work(*blobs, now); });
  }
  rt::Task<> keep();
  rt::Task<bool> complete_all(std::vector<runtime::PushedImage> images);
  rt::Task<> verify(Manifests manifests);
  rt::Task<> sweep(bool needs_room);
  rt::Task<Result<void>> copy(Manifests manifests);
  rt::Task<Result<void>> fetch(runtime::PushedBlob blob);
  rt::Task<> copy_into(Manifests manifests, std::shared_ptr<Outcome> outcome);

  const Server& server_;
  const std::shared_ptr<runtime::PushedBlobs> blobs_;
  const std::shared_ptr<std::atomic<bool>> is_stopped_ = std::make_shared<std::atomic<bool>>(false);
  std::map<Manifests, std::shared_ptr<Outcome>> copies_;  // that other servers have asked for
  rt::Event copy_ended_;
  ProblemReporter problems_;
  rt::Group tasks_;
  rt::BlockingPool disk_{1};
};

}  // namespace mk::registry
