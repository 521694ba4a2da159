#include "mk/runtime/leftovers.h"

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/host/mounter.h"
#include "mk/host/propagation.h"
#include "mk/runtime/cgroups.h"
#include "names/runtime.h"

namespace mk::runtime {

Result<void> remove_leftovers(const NodeRuntimeOptions& options) {
  const std::string data_dir = real_path(options.data_dir);
  for (const auto& name : names_in(data_dir)) MK_TRY(kernel_mounter().unmount_below(data_dir + "/" + name));
  MK_TRY(kernel_mounter().unmount_below(options.run_dir));
  MK_TRY(remove_shared_mount(data_dir));
  MK_TRY(remove_tree(options.data_dir + "/pods"));
  MK_TRY(remove_tree(options.run_dir));
  if (!options.memory_dir.empty()) {
    MK_TRY(kernel_mounter().unmount_below(options.memory_dir));
    MK_TRY(remove_tree(options.memory_dir));
  }
  MK_ASSIGN(const Cgroups cgroups, Cgroups::detect(options.root_cgroup));
  cgroups.remove_node();
  return ok();
}

}  // namespace mk::runtime
