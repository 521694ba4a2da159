#include "node_findings.h"

#include <fmt/format.h>

#include "mk/base/strings.h"

namespace mk::gateway {
namespace {

constexpr const char* kPortUnavailable = "PortUnavailable";

std::string port_message(const Binding& binding, const std::string& node) {
  std::string out = fmt::format(
      "The gateway of the node {} cannot use {} port {}: {}", node, binding.is_udp() ? "UDP" : "TCP",
      binding.wanted == 0 ? number_of(binding.door.port) : binding.wanted, binding.error);
  if (binding.port != 0) out += ". It answers only through the Service kube-system/mk-gateway";
  if (binding.name.empty() || binding.wanted == 0) return out;
  const int door = binding.door.port;
  return out + ". Free the port, or choose another one in the setting " +
         (door == kHttpPort    ? "http-port"
          : door == kHttpsPort ? "https-port"
                               : "entry-points");
}

}  // namespace

std::vector<Diagnostic> port_findings(const std::vector<Binding>& bindings, const std::string& node,
                                      const api::Object& service, const std::vector<api::Object>& ingresses) {
  std::vector<Diagnostic> out;
  for (const Binding& each : bindings) {
    if (each.error.empty()) continue;
    const std::string message = port_message(each, node);
    out.push_back({service, Diagnostic::Kind::kRefused, message, kPortUnavailable});
    if (!is_web_port(each.door.port)) continue;
    for (const api::Object& ingress : ingresses)
      out.push_back({ingress, Diagnostic::Kind::kIgnored, message, kPortUnavailable});
  }
  return out;
}

std::vector<Diagnostic> problem_findings(const std::vector<Problem>& problems, const std::string& node,
                                         const ObjectFinder& find) {
  struct Words {
    const char *reason, *what;
  };
  static constexpr Words kWords[] = {{"BackendFailed", "reach the backend"},
                                     {"AuthServerFailed", "ask the authentication server"},
                                     {"ErrorPageFailed", "get the error page"}};
  std::vector<Diagnostic> out;
  for (const Problem& each : problems) {
    const auto name = split(each.route, '/');
    if (name.size() < 3) continue;
    const api::Object about = find(name[0], api::Key(std::string(name[1]), std::string(name[2])));
    const Words& words = kWords[static_cast<int>(each.kind)];
    if (about)
      out.push_back({about, each.is_over ? Diagnostic::Kind::kIgnored : Diagnostic::Kind::kBroken,
                     fmt::format("The gateway of the node {} cannot {}: {}", node, words.what, each.cause),
                     words.reason});
  }
  return out;
}

}  // namespace mk::gateway
