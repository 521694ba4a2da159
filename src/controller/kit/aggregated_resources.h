#pragma once

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "kit/context.h"
#include "kit/defined_resources.h"
#include "mk/rt/event.h"

namespace mk::controller {

// The resources of aggregated API servers that can be listed and deleted. They stay known while their server
// is unavailable, until its APIService is deleted. Pointers stay valid for ever.
class AggregatedResources {
 public:
  // Before the informers start. Requests have the identity of `controller`.
  AggregatedResources(Context& context, const std::string& controller);

  void on_change(DefinedResources::Handler handler) { handler_ = std::move(handler); }

  std::vector<const api::ResourceInfo*> all() const;
  const api::ResourceInfo* find(const api::Gvk& kind) const;  // nullptr: none
  // Is the resource one of these, or was it?
  bool contains(const api::ResourceInfo& resource) const;
  client::Client& client_for(const api::ResourceInfo& resource, client::Client& otherwise) const {
    return contains(resource) ? *access_.objects : otherwise;
  }
  // An error while a server that may have objects has not told its resources.
  Result<void> check_complete() const;

 private:
  struct Server {
    std::string group_version;
    bool is_discovered = false;
    std::vector<const api::ResourceInfo*> resources = {};
  };

  void follow(const std::string& name, const api::Object& api_service);
  rt::Task<> keep_discovering();
  rt::Task<> discover(std::string name, std::string group_version);
  const api::ResourceInfo* keep(api::ResourceInfo resource);
  void replace(Server& server, std::vector<const api::ResourceInfo*> resources);

  Context& context_;
  AggregatedAccess access_;
  std::map<std::string, Server> servers_;  // by APIService
  std::deque<api::ResourceInfo> kept_;
  DefinedResources::Handler handler_ = [](const api::ResourceInfo&, bool) {};
  bool is_discovering_ = false, has_changed_ = false;
  rt::Event changed_;
};

}  // namespace mk::controller
