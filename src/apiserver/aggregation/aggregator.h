#pragma once

#include <map>
#include <memory>
#include <string>

#include "backends/backend.h"
#include "http/call.h"
#include "mk/rt/event.h"
#include "registry/registry.h"
#include "resources/resource_table.h"

namespace mk::apiserver {

// Group versions that other API servers answer for: APIServices (apiregistration.k8s.io) that name a Service.
// Requests are relayed as they are, with who asks in X-Remote-* headers; each server is asked every now and
// then whether it is there and what it has, which discovery shows and the APIService's condition Available
// tells.
class Aggregator {
 public:
  Aggregator(Cacher& cacher, ResourceTable& table, Backends& backends, std::string sealing_secret);

  // After the front proxy's CA has changed.
  void forget_identity() { identity_ = {}; }

  // Is this path another server's? Costs nothing while there are none.
  bool handles(const RequestInfo& info) const;
  rt::Task<> handle(Call& call);
  // For an in-process request, which the caller has authorized: the connection to send it on. The request
  // gets its forwarded target and the user's identity.
  Result<std::shared_ptr<net::HttpClient>> connect(const RequestInfo& info, const UserInfo& user,
                                                   net::Request& request);

  // aggregator_unavailable_apiservice: which of them do not answer.
  std::string metrics() const;
  // Looks after the servers; runs as long as this one. `registry` is for their status.
  rt::Task<> keep_looking(Registry& registry, rt::Clock& clock);

 private:
  struct Remote {
    std::string name;  // of the APIService
    Backend backend;
    bool available = false;
  };
  void follow(const api::Object& service, bool removed);
  const Remote* find(std::string_view path) const;
  Result<pki::KeyPair> identity();
  rt::Task<bool> look_at(std::string group_version);
  // What it serves; an Error: why it is not available.
  struct Offer {
    ResourceTable::Added resources;
    std::string document;  // see ResourceTable::set_remote
  };
  rt::Task<Result<Offer>> ask(Backend backend, std::string group_version);
  rt::Task<Result<api::Json>> read(std::shared_ptr<net::HttpClient> client, std::string target,
                                   std::string what);
  rt::Task<Result<void>> tell(std::string name, std::string reason, std::string message, bool available);

  Cacher& cacher_;
  ResourceTable& table_;
  Backends& backends_;
  const std::string sealing_secret_;
  Registry* registry_ = nullptr;
  rt::Clock* clock_ = nullptr;
  std::map<std::string, Remote, std::less<>> remotes_;  // by group version
  pki::KeyPair identity_;
  rt::Event changed_;
};

}  // namespace mk::apiserver
