#include "env/downward.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/quantity.h"
#include "mk/base/strings.h"

namespace mk::kubelet {

namespace {

// A Go-quoted string, as Kubernetes writes label and annotation files.
std::string go_quoted(std::string_view value) {
  std::string out = "\"";
  for (const char c : value) {
    switch (c) {
      case '"':
        out += "\\\"";
        break;
      case '\\':
        out += "\\\\";
        break;
      case '\n':
        out += "\\n";
        break;
      case '\r':
        out += "\\r";
        break;
      case '\t':
        out += "\\t";
        break;
      case '\a':
        out += "\\a";
        break;
      case '\b':
        out += "\\b";
        break;
      case '\f':
        out += "\\f";
        break;
      case '\v':
        out += "\\v";
        break;
      default:
        if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f)
          out += fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
        else
          out += c;
    }
  }
  return out + "\"";
}

std::string map_lines(api::Map<std::string_view> map) {
  const std::map<std::string, std::string_view> sorted(map.begin(), map.end());
  std::string out;
  for (const auto& [key, value] : sorted) out += (out.empty() ? "" : "\n") + key + "=" + go_quoted(value);
  return out;
}

Result<std::string> map_entry(corev1::Pod pod, std::string_view path) {
  const auto open = path.find("['");
  if (path.size() < open + 4 || path.substr(path.size() - 2) != "']")
    return Error(Reason::kInvalid, fmt::format("unsupported fieldPath: {}", path));
  const auto map = path.substr(0, open);
  const auto key = path.substr(open + 2, path.size() - open - 4);
  if (map == "metadata.labels") return std::string(pod.metadata().labels()[key]);
  if (map == "metadata.annotations") return std::string(pod.metadata().annotations()[key]);
  return Error(Reason::kInvalid, fmt::format("fieldPath \"{}\" does not support subscript", path));
}

std::int64_t ceil_div(std::int64_t amount, std::int64_t divisor) {
  return amount / divisor + (amount % divisor > 0 ? 1 : 0);
}

}  // namespace

Result<std::string> field_value(const DownwardInputs& in, std::string_view path) {
  const corev1::Pod pod = in.pod;
  if (path.find("['") != std::string_view::npos) return map_entry(pod, path);
  if (path == "metadata.labels") return map_lines(pod.metadata().labels());
  if (path == "metadata.annotations") return map_lines(pod.metadata().annotations());
  if (path == "metadata.name") return std::string(pod.metadata().name());
  if (path == "metadata.namespace") return std::string(pod.metadata().ns());
  if (path == "metadata.uid") return std::string(pod.metadata().uid());
  if (path == "spec.nodeName") return std::string(pod.spec().node_name());
  if (path == "spec.serviceAccountName") return std::string(service_account_of(pod));
  for (const auto& [one, all, addresses] : {std::tuple("status.hostIP", "status.hostIPs", &in.node_ips),
                                            std::tuple("status.podIP", "status.podIPs", &in.pod_ips)}) {
    if (path == one) return addresses->empty() ? std::string() : addresses->front();
    if (path == all) return join(*addresses, ",");
  }
  return Error(Reason::kInvalid, fmt::format("unsupported fieldPath: {}", path));
}

Result<std::string> resource_value(const DownwardInputs& in, corev1::ResourceFieldSelector ref,
                                   std::string_view default_container) {
  const auto resource = ref.resource();
  const auto wanted = non_empty_or(ref.container_name(), default_container);
  const auto container = find_container_spec(in.pod, wanted);
  if (!container) return Error(Reason::kInvalid, fmt::format("container {} not found", wanted));
  const auto dot = resource.find('.');
  if (dot == std::string_view::npos)
    return Error(Reason::kInvalid, fmt::format("unsupported container resource: {}", resource));
  const auto which = resource.substr(0, dot);
  const auto name = resource.substr(dot + 1);
  std::int64_t amount = 0;
  if (which == "limits") amount = container_limit(in.pod, container, name);
  if (which == "requests") amount = amount_in(container.resources().requests(), name);
  if (amount == 0 && which == "limits") {
    if (name == "cpu")
      amount = in.allocatable.cpu_milli;
    else if (name == "memory")
      amount = in.allocatable.memory;
    else if (name == "ephemeral-storage")
      amount = in.allocatable.ephemeral_storage;
  }
  std::int64_t divisor = name == "cpu" ? 1000 : 1;
  if (const auto given = ref.divisor()) {
    const auto value = name == "cpu" ? given->milli_value() : given->value();
    if (value > 0) divisor = value;
  }
  return std::to_string(ceil_div(amount, divisor));
}

}  // namespace mk::kubelet
