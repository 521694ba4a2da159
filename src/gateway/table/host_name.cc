#include "table/host_name.h"

#include "mk/base/strings.h"

namespace mk::gateway {

std::optional<HostName> HostName::parse(std::string_view text) {
  constexpr std::size_t kSizeMax = 253;
  std::string lower = to_lower(text);
  const std::string_view name = std::string_view(lower).substr(lower.starts_with("*.") ? 2 : 0);
  if (name.empty() || lower.size() > kSizeMax || name.starts_with('.') ||
      name.find("..") != std::string_view::npos ||
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.:[]") != std::string_view::npos)
    return std::nullopt;
  return HostName(std::move(lower));
}

std::vector<std::string> handshake_names(const std::string& host) {
  std::vector<std::string> out{host};
  for (auto dot = host.find('.', host.starts_with("*.") ? 2 : 0); dot != std::string::npos;
       dot = host.find('.', dot + 1))
    out.push_back("*" + host.substr(dot));
  out.emplace_back();
  return out;
}

}  // namespace mk::gateway
