#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "cluster/world.h"
#include "mk/gateway/review.h"

// The bounds of the routing table (docs/reference/bounds.md). Pure.
namespace mk::gateway {

// Divides bytes among namespaces. Half of them are reserved in equal parts. The other half is common, and
// one namespace gets at most half of that.
class Shares {
 public:
  Shares(std::size_t total, std::size_t namespaces);
  bool take(const std::string& ns, std::size_t bytes);  // all of them or none

 private:
  std::size_t reserved_, common_max_, common_left_;
  std::map<std::string, std::size_t> used_;
};

// Counts what the objects of one table cost while they are translated, so that a translation stops before
// it has built too much. A refused object keeps its charge, which also bounds the time for a table.
class Budget {
 public:
  static constexpr std::size_t kObjectMax = 8 << 20, kTableMax = 64 << 20;

  // `namespaces` is the number of those that have objects to translate.
  Budget(const World& world, std::size_t namespaces, std::size_t total = kTableMax);

  // Runs `translate` as a unit of work, and charges `object` for it. A finding means that the translation
  // has failed or is incomplete, and that the caller must discard its routes.
  std::optional<Diagnostic> run(const api::Object& object, const std::function<void()>& translate);

  // These return false once the running object is beyond a bound. Outside run() they charge nothing.
  bool keep(std::size_t bytes);                                     // that stay in the table
  bool read(std::size_t bytes) { return keep(bytes / kReadPart); }  // that are only read or copied
  bool keep(Route& route);                                          // also shares its TLS settings
  bool keep(const Certificate& certificate);
  bool watch(const std::string& name);  // an informer or a resolver for a single name
  bool is_exceeded() const { return !exceeded_.empty(); }

  // Charges for each lookup, finds nothing beyond a bound, and shares the endpoints of each Service port.
  const World& world() const { return world_; }

 private:
  static constexpr std::size_t kReadPart = 8;

  api::Object charged(api::Object found);
  void share_proofs(Backend& backend);

  World world_;
  Shares shares_;
  std::optional<std::string> namespace_;  // of the running object
  std::size_t object_bytes_ = 0;
  std::string exceeded_;  // names the bound
  std::set<std::string> watched_;
  std::map<EndpointSource, Endpoints> endpoints_;
  std::map<net::ServerProof, std::shared_ptr<const net::ServerProof>> proofs_;
  PatternCache patterns_;
};

// The memory of a route in the table and in its JSON text, without the parts that routes share.
std::size_t route_bytes(const Route& route);
std::size_t count_namespaces(std::initializer_list<const std::vector<api::Object>*> lists);

}  // namespace mk::gateway
