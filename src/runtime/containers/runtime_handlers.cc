#include "mk/runtime/runtime_handlers.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "mk/base/sys.h"
#include "mk/rt/process.h"

namespace mk::runtime {
namespace {

struct KnownRuntime {
  std::string_view handler, program;
};

// The handlers that k3s finds by itself. apiserver/bootstrap/objects.yaml has their RuntimeClasses.
constexpr auto kKnownRuntimes =
    std::to_array<KnownRuntime>({{"crun", "crun"},
                                 {"nvidia", "nvidia-container-runtime"},
                                 {"nvidia-cdi", "nvidia-container-runtime.cdi"},
                                 {"nvidia-experimental", "nvidia-container-runtime-experimental"}});
constexpr auto kWasmShims =
    std::to_array<std::string_view>({"lunatic", "slight", "spin", "wasmedge", "wasmer", "wasmtime", "wws"});

// The path must be absolute, because runc changes its working directory and a supervisor outlives mk's PATH.
Result<std::string> find_oci_program(const std::string& name) {
  if (name.find('/') != std::string::npos) {
    if (name.starts_with('/') && sys::access(name, X_OK) == 0) return name;
    return Error(Reason::kNotFound, "cannot run " + name + ": give an absolute path of an executable");
  }
  if (auto found = rt::find_program(name); !found.empty()) return found;
  return Error(Reason::kNotFound, name + " is not installed: install it (Debian: apt install " + name +
                                      ") to run containers on this node");
}

Error unknown_handler(Reason reason, const std::string& handler, std::string_view cause) {
  return {reason, fmt::format("no runtime for \"{}\" is configured: {}", handler, cause)};
}

Result<std::string> find_named_handler(const NodeRuntimeOptions& options, const std::string& handler) {
  if (const auto given = options.handlers.find(handler); given != options.handlers.end())
    return find_oci_program(given->second);
  if (handler == "runc") {
    auto runc = find_oci_program(handler);
    return runc.ok() ? runc : find_runtime(options);
  }
  if (std::ranges::count(kWasmShims, handler) != 0)
    return unknown_handler(Reason::kInvalid, handler,
                           "it is a containerd shim, and mk can only use OCI runtimes");
  const auto* known = std::ranges::find(kKnownRuntimes, handler, &KnownRuntime::handler);
  if (known == kKnownRuntimes.end())
    return unknown_handler(Reason::kInvalid, handler, "name its program with --runtime-handler");
  const std::string program(known->program);
  for (const auto& candidate : {options.toolkit_folder + "/" + program, program})
    if (auto found = find_oci_program(candidate); found.ok()) return found;
  return unknown_handler(Reason::kNotFound, handler, program + " is not installed on this node");
}

}  // namespace

Result<std::string> find_runtime(const NodeRuntimeOptions& options) {
  for (const auto& name : options.runtimes)
    if (auto found = find_oci_program(name); found.ok()) return found;
  return find_oci_program(options.runtimes.front());
}

Result<std::string> find_handler(const NodeRuntimeOptions& options, const std::string& handler) {
  if (!handler.empty()) return find_named_handler(options, handler);
  if (options.default_handler.empty()) return find_runtime(options);
  auto found = find_named_handler(options, options.default_handler);
  if (!found.ok()) return std::move(found).error().wrap("--default-runtime");
  return found;
}

}  // namespace mk::runtime
