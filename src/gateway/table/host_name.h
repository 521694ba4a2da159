#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace mk::gateway {

// A host that an Ingress or one of Traefik's objects names: a name or an address, or a name below "*.". Its
// text is a key of the table of owners (ingress/host_owners.h). Keys that begin with a dot are reserved for
// the wildcards of Gateways, which cover several labels.
class HostName {
 public:
  static std::optional<HostName> parse(std::string_view text);
  const std::string& text() const { return text_; }  // in lower case
  auto operator<=>(const HostName&) const = default;

 private:
  explicit HostName(std::string text) : text_(std::move(text)) {}
  std::string text_;
};

// The names by which a handshake finds the certificate and the options of a host, the most exact one first:
// the host, all wildcards above it, and "".
std::vector<std::string> handshake_names(const std::string& host);

}  // namespace mk::gateway
