#include "settings/kernel_defaults.h"

#include "mk/base/files.h"
#include "mk/base/strings.h"

namespace mk::kubelet {

Result<void> check_kernel_defaults(const std::string& sysctl_dir) {
  const std::pair<std::string, std::string> required[] = {{"vm.overcommit_memory", "1"},
                                                          {"vm.panic_on_oom", "0"},
                                                          {"kernel.panic", "10"},
                                                          {"kernel.panic_on_oops", "1"},
                                                          {"kernel.keys.root_maxkeys", "1000000"},
                                                          {"kernel.keys.root_maxbytes", "25000000"}};
  std::vector<std::string> differing;
  for (const auto& [name, value] : required) {
    const std::string actual = read_file(sysctl_dir + "/" + replace_all(name, ".", "/")).value_or("");
    if (trim(actual) != value) differing.push_back(name + "=" + value);
  }
  if (differing.empty()) return ok();
  return Error(Reason::kInvalid,
               "protect-kernel-defaults requires " + join(differing, ", ") +
                   ": put these lines into /etc/sysctl.d/90-kubelet.conf and run `sysctl --system`");
}

}  // namespace mk::kubelet
