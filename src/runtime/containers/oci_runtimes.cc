#include <fmt/core.h>
#include <sys/stat.h>

#include <cstdlib>

#include "containers/runtime.h"
#include "mk/base/log.h"
#include "mk/base/sys.h"
#include "mk/rt/process.h"
#include "mk/runtime/runtime_handlers.h"
#include "supervisor/protocol.h"

// The part of RuncRuntime that chooses OCI runtimes. Packages add and remove them while pods run, and one
// runtime cannot read the state of another.
namespace mk::runtime {
namespace {

bool is_program(const std::string& path) {
  struct stat info {};
  return sys::stat(path, &info) == 0 && S_ISREG(info.st_mode) && (info.st_mode & S_IXUSR) != 0;
}

}  // namespace

Result<std::string> RuncRuntime::runtime_for_new_pod(const std::string& requested) const {
  const std::string& handler = requested.empty() ? settings_.options.default_handler : requested;
  const auto given = settings_.handlers.find(handler);
  if (!handler.empty() && given == settings_.handlers.end()) {
    auto found = find_handler(settings_.options, requested);
    if (!found.ok()) return std::move(found).error().wrap("failed to get sandbox runtime");
    return found;
  }
  const std::string& program = handler.empty() ? settings_.runc : given->second;
  if (is_program(program)) return program;
  const auto other = find_runtime(settings_.options);
  if (!handler.empty() || !other.ok())
    return Error(Reason::kNotFound,
                 "the OCI runtime " + program + " is no longer installed; install it again");
  Log("kubelet").warn("the OCI runtime is no longer installed, so a new pod uses another one", "missing",
                      program, "runtime", *other);
  return *other;
}

// NVIDIA's runtime runs the runc or crun that it finds on PATH, and the one that comes with mk is not there.
std::vector<std::string> RuncRuntime::runtime_environment() const {
  const char* inherited = std::getenv("PATH");
  return rt::environment_with(
      {fmt::format("PATH={}:{}", inherited == nullptr ? "/usr/sbin:/usr/bin:/sbin:/bin" : inherited,
                   settings_.runc.substr(0, settings_.runc.rfind('/')))});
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

}  // namespace mk::runtime
