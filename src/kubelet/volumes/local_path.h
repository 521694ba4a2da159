#pragma once

#include <map>
#include <string>

#include "context/context.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"

namespace mk::kubelet {

// The node's side of mk's local-path volumes. The API's side makes and deletes the PersistentVolumes; their
// directories are made when they are first mounted, and removed here once a volume is being deleted and no
// claim has it any more. Only then is the finalizer taken off that holds the volume object. Quotas follow
// their volumes' capacity.
class LocalPaths {
 public:
  explicit LocalPaths(Context& context);
  void start(rt::Group& group);

 private:
  rt::Task<> run();
  rt::Task<Result<void>> remove(api::Object volume);
  rt::Task<Result<void>> grow(api::Object volume);

  Context& context_;
  client::Informer volumes_;
  rt::Event changed_;
  std::map<std::string, std::int64_t> quotas_;  // the sizes that grow() has applied, by volume
  bool dirty_ = false;
};

}  // namespace mk::kubelet
