#pragma once

#include <map>

#include "mk/kubelet/prefetch.h"
#include "mk/net/server.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "pods/pod_context.h"

namespace mk::kubelet {

// Serves kPrefetchPath. A pull outlasts its requests, because a slow line may need hours.
class Prefetcher {
 public:
  Prefetcher(PodContext& context, rt::Group& tasks) : context_(context), tasks_(tasks) {}

  rt::Task<Result<void>> serve(std::shared_ptr<net::Exchange> exchange);

 private:
  rt::Task<Result<void>> pull(PrefetchRequest request);
  rt::Task<> pull_into(PrefetchRequest request, std::shared_ptr<PrefetchAnswer> answer);

  PodContext& context_;
  rt::Group& tasks_;
  std::map<std::string, std::shared_ptr<PrefetchAnswer>> pulls_;  // by the digest of the request
  rt::Event pull_ended_;
};

}  // namespace mk::kubelet
