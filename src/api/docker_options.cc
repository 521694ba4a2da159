#include "mk/api/docker_options.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/places.h"
#include "mk/api/record.h"
#include "mk/base/strings.h"

namespace mk::api::docker {
namespace {

constexpr Limit kOptionsLimit{"an annotation", 256 << 10, 20'000};

bool is_word_of(std::string_view words, std::string_view word) {
  return std::ranges::count(split(words, ' '), word) > 0;
}

// Returns the name of the first field with a forbidden value, or "".
std::string_view forbidden_field(const Options& options) {
  if (!options.hostname.empty() && !is_host_name(options.hostname)) return "hostname";
  if (!std::ranges::all_of(options.node_names, is_host_name)) return "nodeNames";
  if (options.pids_limit < 0) return "pidsLimit";
  for (const MountOptions& device : options.devices)
    if (device.options.find_first_not_of("rwm") != std::string::npos) return "devices";
  for (const MountOptions& tmpfs : options.tmpfs)
    if (!tmpfs.options.empty() && !std::ranges::all_of(split(tmpfs.options, ','), is_tmpfs_option))
      return "tmpfs";
  for (const Ulimit& limit : options.ulimits)
    if (!is_ulimit(limit.name) || std::min(limit.soft, limit.hard) < -1) return "ulimits";
  return "";
}

}  // namespace

std::string image_volume_name(std::string_view path) {
  return url_encode(places::normal_path(fmt::format("/{}", path)).substr(1));
}

bool is_host_name(std::string_view name) {
  return !name.empty() && name.size() <= 253 &&
         to_lower(name).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._-") == std::string::npos;
}

bool is_tmpfs_option(std::string_view option) {
  const std::size_t equals = option.find('=');
  if (equals == std::string_view::npos)
    return is_word_of("rw ro exec noexec nosuid nodev noatime relatime", option);
  return is_word_of("size mode uid gid nr_inodes", option.substr(0, equals)) &&
         to_lower(option.substr(equals + 1)).find_first_not_of("0123456789kmg%") == std::string::npos;
}

bool is_ulimit(std::string_view name) {
  return is_word_of("as core cpu data fsize memlock nofile nproc stack", name);
}

bool is_own_sysctl(std::string_view name) {
  if (is_word_of("net.core.somaxconn net.ipv4.ip_forward", name)) return true;
  const bool is_of_interface = name.starts_with("net.ipv4.conf.") || name.starts_with("net.ipv6.conf.");
  return is_of_interface &&
         is_word_of("disable_ipv6 forwarding rp_filter src_valid_mark", name.substr(name.rfind('.') + 1));
}

Result<std::optional<Options>> options_of(corev1::Pod pod) {
  const auto annotations = pod.metadata().annotations();
  if (!annotations.contains(kOptions)) return std::optional<Options>();
  auto options = record::parse<Options>(annotations[kOptions], {kOptionsLimit, "pods"});
  if (!options.ok()) return Error(Reason::kInvalid, fmt::format("the annotation {} is malformed", kOptions));
  if (const std::string_view field = forbidden_field(*options); !field.empty())
    return Error(Reason::kInvalid,
                 fmt::format("the annotation {} has a forbidden value in {}", kOptions, field));
  return std::optional(std::move(*options));
}

}  // namespace mk::api::docker
