#include "kit/aggregated_resources.h"

#include <algorithm>

#include "mk/api/discovered_resources.h"
#include "mk/api/views/apiregistrationv1.h"

namespace mk::controller {
namespace {

const api::Gvr kApiServices{"apiregistration.k8s.io", "v1", "apiservices"};
constexpr auto kDiscoverEvery = std::chrono::seconds(30), kRetryEvery = std::chrono::seconds(5);

// These serve measurements, not objects. An adapter that is down must not delay the deletion of namespaces.
bool is_metrics_group(std::string_view group) {
  return group == "metrics.k8s.io" || group.ends_with(".metrics.k8s.io");
}

}  // namespace

AggregatedResources::AggregatedResources(Context& context, const std::string& controller)
    : context_(context) {
  if (!context.options.aggregated_access) return;
  access_ = context.options.aggregated_access(controller);
  context.informers.informer(kApiServices)
      .on_change([this](const api::Object& before, const api::Object& after) {
        follow(std::string((after ? after : before).name()), after);
      });
}

void AggregatedResources::follow(const std::string& name, const api::Object& api_service) {
  const auto spec = api::apiregistrationv1::APIService(api_service).spec();
  if (!spec.service() || is_metrics_group(spec.group())) {
    if (auto gone = servers_.extract(name)) replace(gone.mapped(), {});
    return;
  }
  servers_.try_emplace(name, Server{std::string(spec.group()) + "/" + std::string(spec.version())});
  has_changed_ = true;
  changed_.notify_all();
  if (!std::exchange(is_discovering_, true))
    context_.group.spawn("discover aggregated APIs", keep_discovering());
}

rt::Task<> AggregatedResources::keep_discovering() {
  while (!servers_.empty()) {
    has_changed_ = false;
    for (const auto& [name, server] : std::map(servers_)) co_await discover(name, server.group_version);
    if (!has_changed_)
      co_await rt::race(changed_.wait(),
                        context_.clock.sleep_for(check_complete().ok() ? kDiscoverEvery : kRetryEvery));
  }
  is_discovering_ = false;
}

rt::Task<> AggregatedResources::discover(std::string name, std::string group_version) {
  const auto answer = co_await access_.get("/apis/" + group_version);
  const auto server = servers_.find(name);
  if (!answer.ok() || !*answer || server == servers_.end()) co_return;
  std::vector<const api::ResourceInfo*> resources;
  for (auto& resource : api::discovered_resources(**answer, group_version))
    if (resource.has_verb("list") && resource.has_verb("delete"))
      resources.push_back(keep(std::move(resource)));
  server->second.is_discovered = true;
  replace(server->second, std::move(resources));
}

const api::ResourceInfo* AggregatedResources::keep(api::ResourceInfo resource) {
  const auto found = std::ranges::find_if(kept_, [&resource](const api::ResourceInfo& known) {
    return std::tie(known.gvr, known.kind, known.namespaced, known.verbs) ==
           std::tie(resource.gvr, resource.kind, resource.namespaced, resource.verbs);
  });
  return found != kept_.end() ? &*found : &kept_.emplace_back(std::move(resource));
}

void AggregatedResources::replace(Server& server, std::vector<const api::ResourceInfo*> resources) {
  const auto before = std::exchange(server.resources, std::move(resources));
  for (const auto* resource : before)
    if (std::ranges::count(server.resources, resource) == 0) handler_(*resource, false);
  for (const auto* resource : server.resources)
    if (std::ranges::count(before, resource) == 0) handler_(*resource, true);
}

std::vector<const api::ResourceInfo*> AggregatedResources::all() const {
  std::vector<const api::ResourceInfo*> out;
  for (const auto& [name, server] : servers_)
    out.insert(out.end(), server.resources.begin(), server.resources.end());
  return out;
}

const api::ResourceInfo* AggregatedResources::find(const api::Gvk& kind) const {
  for (const auto* resource : all())
    if (resource->gvk() == kind) return resource;
  return nullptr;
}

bool AggregatedResources::contains(const api::ResourceInfo& resource) const {
  return std::ranges::any_of(kept_,
                             [&resource](const api::ResourceInfo& known) { return &known == &resource; });
}

Result<void> AggregatedResources::check_complete() const {
  for (const auto& [name, server] : servers_)
    if (!server.is_discovered)
      return Error(Reason::kServiceUnavailable,
                   "the APIService " + name +
                       " does not answer; repair its server, and delete the APIService only if you will "
                       "never need its objects again");
  return ok();
}

}  // namespace mk::controller
