#include <fmt/core.h>
#include <sys/stat.h>

#include "mk/base/log.h"
#include "runtime/runtime.h"
#include "supervisor/protocol.h"

// The part of RuncRuntime that chooses OCI runtimes. Packages add and remove them while pods run, and one
// runtime cannot read the state of another.
namespace mk::kubelet {
namespace {

bool is_program(const std::string& path) {
  struct stat info {};
  return ::stat(path.c_str(), &info) == 0 && S_ISREG(info.st_mode) && (info.st_mode & S_IXUSR) != 0;
}

}  // namespace

Result<std::string> RuncRuntime::runtime_for_new_pod(const std::string& handler) const {
  const auto found = settings_.handlers.find(handler);
  if (!handler.empty() && found == settings_.handlers.end())
    return Error(Reason::kInvalid,
                 "failed to get sandbox runtime: no runtime for \"" + handler + "\" is configured");
  const std::string& program = handler.empty() ? settings_.runc : found->second;
  if (is_program(program)) return program;
  const bool means_default =
      handler.empty() || (handler == "runc" && !settings_.options.handlers.contains(handler));
  const auto other = find_runtime(settings_.options);
  if (!means_default || !other.ok())
    return Error(Reason::kNotFound,
                 "the OCI runtime " + program + " is no longer installed; install it again");
  Log("kubelet").warn("the OCI runtime is no longer installed, so a new pod uses another one", "missing",
                      program, "runtime", *other);
  return *other;
}

Result<std::string> RuncRuntime::runtime_of(const SandboxRecord& sandbox) {
  if (is_program(sandbox.runtime)) return sandbox.runtime;
  // The supervisors of earlier releases do not keep their runtime open.
  std::string kept = fmt::format("/proc/{}/fd/{}", sandbox.supervisor, supervisor::kRuntimeDescriptor);
  if (sandbox.link && is_program(kept)) return kept;
  return Error(Reason::kNotFound, "the OCI runtime " + sandbox.runtime +
                                      ", which created this pod, is no longer installed; install it again or "
                                      "recreate the pod");
}

}  // namespace mk::kubelet
