#include "ingress/unserved.h"

#include <algorithm>

namespace mk::gateway {
namespace {

bool does_the_same(const Route& one, const Route& other) {
  const auto source = [](const Backend& each) { return each.source; };
  return one.forbidden == other.forbidden && one.steps == other.steps &&
         std::ranges::equal(one.backends, other.backends, {}, source, source);
}

}  // namespace

void report_shadowed_paths(const RouteOwners& owners, Translation& translation) {
  std::map<std::tuple<std::string_view, Route::Path, std::string_view, int>, const Route*> first;
  for (const Route& route : translation.table.routes) {
    if (!route.values.empty() || !route.method.empty() || !route.elsewhere.empty() ||
        !translation.owners.may_serve(route.tenant, route.host))
      continue;
    std::string_view path = route.path;
    if (route.type >= Route::Path::kPrefix && path.ends_with('/')) path.remove_suffix(1);
    bool is_shadowed = true;
    const Route* winner = nullptr;
    for (const int port : route.ports) {
      winner = first.try_emplace({route.host, std::min(route.type, Route::Path::kPrefix), path, port}, &route)
                   .first->second;
      is_shadowed &= winner->name != route.name && !does_the_same(*winner, route);
    }
    const api::Object about = owners.find(route);
    if (winner == nullptr || !is_shadowed || route.forbidden || !about) continue;
    translation.note(about, Diagnostic::Kind::kBroken,
                     "The path " + route.host + route.path + " is not served, because " +
                         (winner->tenant == route.tenant ? winner->name : "a route of another namespace") +
                         " has it too",
                     kNotServed);
  }
}

void report_forbidden_routes(const RouteOwners& owners, Translation& translation) {
  std::set<std::pair<std::string, api::Key>> explained;
  for (const Diagnostic& each : translation.report.findings)
    if (each.about && each.kind == Diagnostic::Kind::kRefused)
      explained.emplace(each.about.kind(), each.about.key());
  const Table& table = translation.table;
  for (const auto* list : {&table.routes, &table.ranked, &table.tunnels}) {
    for (const Route& route : *list) {
      const api::Object about = route.forbidden ? owners.find(route) : api::Object();
      if (!about || !explained.emplace(about.kind(), about.key()).second) continue;
      translation.note(
          about, Diagnostic::Kind::kRefused,
          "A route is closed, because it would lead past the protection of another object for the "
          "same host, which is not served. The events of that object name the cause",
          kNotServed);
    }
  }
}

}  // namespace mk::gateway
