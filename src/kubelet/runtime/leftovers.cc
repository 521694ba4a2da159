#include "mk/kubelet/leftovers.h"

#include "files/mounter.h"
#include "mk/base/files.h"
#include "runtime/cgroups.h"

namespace mk::kubelet {

Result<void> remove_leftovers(const NodeRuntimeOptions& options) {
  for (const auto& folder : {options.data_dir, options.run_dir})
    MK_TRY(kernel_mounter().unmount_below(folder));
  MK_TRY(remove_tree(options.data_dir + "/pods"));
  MK_TRY(remove_tree(options.run_dir));
  MK_ASSIGN(const Cgroups cgroups, Cgroups::detect(options.root_cgroup));
  cgroups.remove_node();
  return ok();
}

}  // namespace mk::kubelet
