#include "ingress/stream_conflicts.h"

#include <algorithm>

#include "ingress/isolation.h"
#include "table/traefik_rule.h"

namespace mk::gateway {
namespace {

using HostTenants = std::map<std::string, std::set<std::string>>;  // "" for catch-alls

// Who serves each host at port 443 already.
HostTenants https_hosts(const Table& table) {
  HostTenants out;
  for (const auto* list : {&table.routes, &table.ranked, &table.tunnels}) {
    for (const Route& route : *list) {
      if (std::ranges::count(route.ports, kHttpsPort) == 0) continue;
      if (!route.rule || !route.rule->needs_named_host()) out[route.host].insert(route.tenant);
      if (!route.rule) continue;
      for (const std::string& host : route.rule->hosts()) out[host].insert(route.tenant);
    }
  }
  for (const auto& [alias, host] : table.aliases)
    if (const auto found = out.find(host); found != out.end()) out.try_emplace(alias, found->second);
  return out;
}

class StreamConflicts {
 public:
  explicit StreamConflicts(Translation& translation)
      : translation_(translation), https_(https_hosts(translation.table)) {}

  void offer(StreamRoute next) {
    const int port = next.route.ports.front();
    const std::string host = next.route.host;
    if (!host.empty() && !translation_.owners.is_first(next.owner.ns(), host))
      return refuse(next, "another namespace used the host first");
    if (port == kHttpsPort && !yield_to_https(next)) return;
    if (has_tls_.try_emplace(port, next.has_tls).first->second != next.has_tls)
      return refuse(next, std::string("an older route uses the entry point ") +
                              (next.has_tls ? "without TLS" : "with TLS"));
    const auto [found, is_new] = chosen_.try_emplace({port, host}, next);
    if (is_new) return;
    if (next.route.priority > found->second.route.priority && may_outrank(next, found->second))
      std::swap(next, found->second);
    refuse(next, "an older route, or one with a higher priority, has the same connections");
  }

  void finish() {
    Table& table = translation_.table;
    for (auto& [place, each] : chosen_) table.tunnels.push_back(std::move(each.route));
    for (const EntryPoint& each : translation_.settings.entry_points)
      if (const auto used = has_tls_.find(each.port); used != has_tls_.end())
        table.bindings.push_back({{each.port, used->second}, each.name, number_of(each.port)});
  }

 private:
  // A priority orders only the routes of one namespace, as for HTTP.
  bool may_outrank(const StreamRoute& one, const StreamRoute& other) const {
    return one.owner.ns() == other.owner.ns() || translation_.may_cross(one.owner.ns());
  }

  // As in Traefik, an HTTPS route wins if it names a host at least as exactly. False: nothing is left.
  bool yield_to_https(StreamRoute& next) const {
    const std::string& host = next.route.host;
    const auto wins = [&](const std::string& ns) {
      return host.empty() || ns == next.owner.ns() || translation_.owners.is_first(ns, host);
    };
    if (const auto same = https_.find(host);
        same != https_.end() && std::ranges::any_of(same->second, wins)) {
      refuse(next, "another route has its connections at port 443");
      return false;
    }
    if (!host.empty() && !host.starts_with('*')) return true;
    return translation_.run(next.owner, [&] {
      for (const auto& [name, tenants] : https_)
        if (!name.empty() && name != host && fits_host(host, name) &&
            translation_.budget.keep(sizeof(std::string) + 4 * name.size()))
          next.route.elsewhere.push_back(name);
    });
  }

  void refuse(const StreamRoute& loser, const std::string& why) const {
    const int port = loser.route.ports.front();
    translation_.note(loser.owner, Diagnostic::Kind::kRefused,
                      "The route for " + (loser.route.host.empty() ? "any host" : loser.route.host) +
                          " at port " + std::to_string(number_of(port)) + " is not served, because " + why,
                      kHostConflict);
  }

  Translation& translation_;
  const HostTenants https_;
  std::map<int, bool> has_tls_;  // by port
  std::map<std::pair<int, std::string>, StreamRoute> chosen_;
};

}  // namespace

void add_stream_routes(std::vector<StreamRoute> routes, Translation& translation) {
  if (routes.empty()) return;
  StreamConflicts conflicts(translation);
  for (StreamRoute& each : routes) conflicts.offer(std::move(each));
  conflicts.finish();
}

}  // namespace mk::gateway
