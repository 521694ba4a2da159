#include "settings/resource_settings.h"

#include <fmt/core.h>

#include "mk/api/quantity.h"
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

std::optional<bool> lenient_bool(const GivenFlag& given, KubeletSettings& out) {
  const auto parsed = parse_go_bool(given.value);
  if (!parsed && !trim(given.value).empty())
    given.ignore(trim(given.value), "the values are true and false", out);
  return parsed;
}

}  // namespace

// "cpu=100m,memory=200Mi,ephemeral-storage=1Gi", added to what is reserved already.
Result<void> read_reservation(const GivenFlag& given, KubeletSettings& out) {
  for (const auto part : split(given.value, ',')) {
    const auto mark = part.find('=');
    const auto resource = trim(part.substr(0, mark));
    if (resource.empty()) continue;
    const auto quantity = api::Quantity::parse(mark == std::string_view::npos ? std::string_view()
                                                                              : trim(part.substr(mark + 1)));
    if (!is_reservable(resource) || !quantity.ok() || quantity->value() < 0)
      return Error(
          Reason::kInvalid,
          fmt::format("\"{}\" is invalid; use the form cpu=100m,memory=200Mi,ephemeral-storage=1Gi", part));
    if (resource == "cpu") out.reserved.cpu_milli += quantity->milli_value();
    if (resource == "memory") out.reserved.memory += quantity->value();
    if (resource == "ephemeral-storage") out.reserved.ephemeral_storage += quantity->value();
    if (resource == "pid") out.reserved_pids += quantity->value();
  }
  return ok();
}

Result<void> read_reserved_cpus(const GivenFlag& given, KubeletSettings& out) {
  const auto reserved = parse_cpu_set(trim(given.value));
  if (!reserved) given.ignore(trim(given.value), "the value must be a list of CPUs such as 0-1,4", out);
  if (!reserved || reserved->empty()) return ok();
  out.reserved_cpus = *reserved;
  out.reserved.cpu_milli = 1000 * static_cast<std::int64_t>(reserved->size());
  return ok();
}

Result<void> read_enforcement(const GivenFlag& given, KubeletSettings& out) {
  out.enforce_allocatable = false;
  for (const auto part : split(given.value, ',')) {
    const auto level = trim(part);
    if (level == "pods")
      out.enforce_allocatable = true;
    else if (!level.empty() && level != "none")
      given.ignore(level, "mk limits only the cgroup of pods; set other limits with systemd", out);
  }
  return ok();
}

Result<void> read_cpu_policy(const GivenFlag& given, KubeletSettings& out) {
  const auto name = trim(given.value);
  if (name.empty() || name == "none") return ok();
  if (name != "static") {
    given.ignore(name, "the policies are none and static", out);
  } else if (out.reserved.cpu_milli == 0) {
    given.ignore(name, "the policy needs a CPU reservation; set reserved-cpus, or cpu in kube-reserved", out);
  } else {
    StaticCpuPolicy policy;
    policy.reserved = out.reserved_cpus;
    policy.reserved_count = static_cast<std::size_t>((out.reserved.cpu_milli + 999) / 1000);
    out.static_cpus = std::move(policy);
  }
  return ok();
}

Result<void> read_cpu_options(const GivenFlag& given, KubeletSettings& out) {
  for (const auto part : split(given.value, ',')) {
    const auto option = trim(part);
    if (option.empty() || !out.static_cpus) continue;
    const auto mark = option.find('=');
    const auto name = trim(option.substr(0, mark));
    const auto enabled =
        mark == std::string_view::npos ? std::nullopt : parse_go_bool(option.substr(mark + 1));
    if (enabled && name == "full-pcpus-only")
      out.static_cpus->full_cores_only = *enabled;
    else if (enabled && name == "strict-cpu-reservation")
      out.static_cpus->strict_reservation = *enabled;
    else
      given.ignore(option, "mk supports full-pcpus-only and strict-cpu-reservation, each true or false", out);
  }
  return ok();
}

Result<void> read_cpu_quota(const GivenFlag& given, KubeletSettings& out) {
  out.resource_policy.cpu_quota = lenient_bool(given, out).value_or(true);
  return ok();
}

Result<void> read_single_process_oom_kill(const GivenFlag& given, KubeletSettings& out) {
  out.resource_policy.oom_group = !lenient_bool(given, out).value_or(false);
  return ok();
}

Result<void> read_swap_behavior(const GivenFlag& given, KubeletSettings& out) {
  const auto swap = trim(given.value);
  out.resource_policy.limited_swap = swap == "LimitedSwap";
  if (!swap.empty() && swap != "LimitedSwap" && swap != "NoSwap")
    given.ignore(swap, "the values are NoSwap and LimitedSwap", out);
  return ok();
}

}  // namespace mk::kubelet
