#include "profile.h"

#include "mk/instance/settings.h"

namespace mk::cmd {
namespace {

// The last argument of a name counts.
void add_defaults(std::vector<std::string>& arguments, std::initializer_list<const char*> defaults) {
  arguments.insert(arguments.begin(), defaults.begin(), defaults.end());
}

}  // namespace

Result<void> apply_profile(instance::Options& options) {
  if (options.profile.empty()) return ok();
  if (!options.cis())
    return Error(Reason::kInvalid, "--profile is \"" + options.profile + "\", but the only profile is cis");
  if (!instance::is_given(options, "secrets-encryption")) options.secrets_encryption = true;
  if (options.audit_log_path.empty()) options.audit_log_path = options.paths().audit_log();
  add_defaults(options.kubelet_arg,
               {"seccomp-default=true", "pod-max-pids=4096", "streaming-connection-idle-timeout=5m"});
  return ok();
}

}  // namespace mk::cmd
