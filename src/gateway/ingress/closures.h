#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "cluster/budget.h"

namespace mk::gateway {

// Keeps the requests of an Ingress or IngressRoute that could not be translated away from wider routes, which
// might lead to the same pods without its protection. The memory for this is bounded too. Pure.
class Closures {
 public:
  static constexpr std::size_t kRoutesMax = 256;  // of one object

  Closures(Table& table, std::size_t namespaces)
      : table_(table), shares_(Budget::kTableMax / 8, namespaces) {}

  // Adds the routes as forbidden ones. False: there is no room for them, so call close_host().
  bool close_routes(const api::Object& object, std::vector<Route> routes);
  // Forbids all routes of the object's namespace that take requests for `host`, written as in a Route.
  void close_host(const api::Object& object, const std::string& host);
  // Carries out close_host(), when the table has all routes.
  void apply();

 private:
  bool is_closed(const Route& route) const;

  Table& table_;
  Shares shares_;
  std::map<std::string, std::set<std::string>, std::less<>> hosts_;  // by namespace
};

}  // namespace mk::gateway
