#include "settings/resource_settings.h"

#include <fmt/core.h>

#include "mk/base/strings.h"

namespace mk::kubelet {
namespace {

// The spellings of Go's strconv.ParseBool.
std::optional<bool> parse_go_bool(std::string_view text) {
  const std::string lower = to_lower(trim(text));
  if (lower == "true" || lower == "t" || lower == "1") return true;
  if (lower == "false" || lower == "f" || lower == "0") return false;
  return std::nullopt;
}

class ResourceFlags {
 public:
  ResourceFlags(const FlagValues& flags, KubeletSettings& out) : flags_(flags), out_(out) {}

  void read() {
    out_.resource_policy.cpu_quota = boolean("cpu-cfs-quota").value_or(true);
    out_.resource_policy.oom_group = !boolean("single-process-oom-kill").value_or(false);
    const auto swap = value("memory-swap-behavior");
    out_.resource_policy.limited_swap = swap == "LimitedSwap";
    if (!swap.empty() && swap != "LimitedSwap" && swap != "NoSwap")
      ignore("memory-swap-behavior", swap, "the values are NoSwap and LimitedSwap");
    read_enforcement();
    read_cpu_policy();
  }

 private:
  std::string_view value(std::string_view name) const {
    const auto found = flags_.find(name);
    return found == flags_.end() ? std::string_view() : trim(found->second);
  }

  void ignore(std::string_view name, std::string_view text, std::string_view why) {
    out_.notes.push_back(fmt::format("kubelet-arg {}={} has no effect: {}", name, text, why));
  }

  std::optional<bool> boolean(std::string_view name) {
    const auto parsed = parse_go_bool(value(name));
    if (!parsed && !value(name).empty()) ignore(name, value(name), "the values are true and false");
    return parsed;
  }

  void read_enforcement() {
    constexpr std::string_view kName = "enforce-node-allocatable";
    if (!flags_.contains(kName)) return;
    out_.enforce_allocatable = false;
    for (const auto part : split(value(kName), ',')) {
      const auto level = trim(part);
      if (level == "pods")
        out_.enforce_allocatable = true;
      else if (!level.empty() && level != "none")
        ignore(kName, level, "mk limits only the cgroup of pods; set other limits with systemd");
    }
  }

  void read_cpu_policy() {
    StaticCpuPolicy policy;
    if (const auto reserved = parse_cpu_set(value("reserved-cpus")); !reserved)
      ignore("reserved-cpus", value("reserved-cpus"), "the value must be a list of CPUs such as 0-1,4");
    else if (!reserved->empty())
      policy.reserved = *reserved,
      out_.reserved.cpu_milli = 1000 * static_cast<std::int64_t>(reserved->size());
    const auto name = value("cpu-manager-policy");
    if (name.empty() || name == "none") return;
    if (name != "static") return ignore("cpu-manager-policy", name, "the policies are none and static");
    if (out_.reserved.cpu_milli == 0)
      return ignore("cpu-manager-policy", name,
                    "the policy needs a CPU reservation; set reserved-cpus, or cpu in kube-reserved");
    policy.reserved_count = static_cast<std::size_t>((out_.reserved.cpu_milli + 999) / 1000);
    for (const auto option : split(value("cpu-manager-policy-options"), ','))
      read_cpu_option(trim(option), policy);
    out_.static_cpus = std::move(policy);
  }

  void read_cpu_option(std::string_view option, StaticCpuPolicy& policy) {
    if (option.empty()) return;
    const auto mark = option.find('=');
    const auto name = trim(option.substr(0, mark));
    const auto enabled =
        mark == std::string_view::npos ? std::nullopt : parse_go_bool(option.substr(mark + 1));
    if (enabled && name == "full-pcpus-only")
      policy.full_cores_only = *enabled;
    else if (enabled && name == "strict-cpu-reservation")
      policy.strict_reservation = *enabled;
    else
      ignore("cpu-manager-policy-options", option,
             "mk supports full-pcpus-only and strict-cpu-reservation, each true or false");
  }

  const FlagValues& flags_;
  KubeletSettings& out_;
};

}  // namespace

void read_resource_settings(const FlagValues& flags, KubeletSettings& out) {
  ResourceFlags(flags, out).read();
}

}  // namespace mk::kubelet
