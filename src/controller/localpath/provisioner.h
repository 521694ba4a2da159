#pragma once

#include <map>

#include "kit/controller.h"

namespace mk::controller {

// Makes the volumes of claims whose class names rancher.io/local-path, once a pod's node is known, and
// deletes them when their claims are gone and the reclaim policy says so.
//
// Only objects are made here. The directory belongs to the kubelet of its node: it makes it when the volume
// is mounted and removes it when the volume object is being deleted; the finalizer mk.io/local-path holds the
// object until then. So there are no helper pods, nobody reaches over to another machine, and data is removed
// only on a positive order of the API: a node that has lost its cluster, or joined another, removes nothing.
//
// Keys are claims, and volumes (without a namespace).
class LocalPathProvisioner : public Controller {
 public:
  explicit LocalPathProvisioner(Context& context);

 private:
  rt::Task<Result<void>> reconcile(api::Key key) override;
  rt::Task<Result<void>> provision(api::Object claim);
  rt::Task<Result<void>> reuse(api::Object volume, api::Object claim);
  rt::Task<Result<void>> choose_again(api::Object claim, std::string why);
  rt::Task<Result<void>> retain(api::Object volume, bool sets_aside);
  rt::Task<Result<void>> unmark_lasting(api::Object volume, api::Object claim);
  rt::Task<Result<void>> unmark(api::Object volume, std::string_view annotation);
  rt::Task<Result<void>> reclaim(api::Object volume);
  std::string other_user_of(const api::Object& volume, const api::Object& node);

  client::Informer& claims_;
  client::Informer& volumes_;
  client::Informer& classes_;
  client::Informer& pods_;
  client::Informer& nodes_;
  std::map<std::string, client::Informer*> workloads_;  // by resource
};

// The StorageClass local-path: made at start when it is missing, as k3s does with what it packages (so a user
// may change it, and it stays changed; only that of the first release is upgraded, once), or removed if it is
// mk's own and the component is disabled.
class LocalPathClass : public Controller {
 public:
  explicit LocalPathClass(Context& context);
  void start() override;

 private:
  rt::Task<Result<void>> reconcile(api::Key key) override;
  client::Informer& classes_;
};

}  // namespace mk::controller
