#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "context/context.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"

namespace mk::kubelet {

// The node's side of mk's local-path volumes. The API's side makes and deletes the PersistentVolumes; their
// directories are made when they are first mounted, and removed here once a volume is being deleted and no
// claim has it any more. Only then is the finalizer taken off that holds the volume object. Quotas follow
// their volumes' capacity. Each volume says whether its directory is there, and the Node names the
// directories that have no volume.
class LocalPaths {
 public:
  LocalPaths(Context& context, std::function<const api::Object&()> node);
  void start(rt::Group& group);

 private:
  rt::Task<> run();
  rt::Task<Result<void>> remove(api::Object volume);
  rt::Task<Result<void>> grow(api::Object volume);
  rt::Task<Result<void>> observe(api::Object volume);
  rt::Task<Result<void>> report_leftovers();

  Context& context_;
  std::function<const api::Object&()> node_;
  client::Informer volumes_;
  rt::Event changed_;
  std::map<std::string, std::int64_t> quotas_;    // the sizes that grow() has applied, by volume
  std::map<std::string, rt::MonoTime> moved_at_;  // by the directories of volumes that have just moved away
  std::set<std::string> enrolled_;
  bool dirty_ = false;
  bool awaits_operator_ = false;  // a directory is missing or left over, which no event would tell the end of
};

// Fails if the path's file system does not answer in time. While that question is open, later calls fail at
// once, so a silent server holds one thread for each path.
rt::Task<Result<void>> probe_path(Context& context, std::string path);

// Makes the volume's directory ready for a pod. A new directory is on record in the API before the pod can
// write.
rt::Task<Result<void>> prepare_local_directory(Context& context, api::Object volume);

}  // namespace mk::kubelet
