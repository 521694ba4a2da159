#include "kit/context.h"

#include "kit/objects.h"

namespace mk::controller {

InformerFactory::InformerFactory(client::Client& client, rt::Clock& clock, rt::Random& random)
    : client_(client), clock_(clock), random_(random) {}

client::Informer& InformerFactory::informer(const api::Gvr& resource, const std::string& name) {
  return selected(resource, name.empty() ? "" : "metadata.name=" + name);
}

client::Informer& InformerFactory::selected(const api::Gvr& resource, const std::string& field_selector) {
  auto& slot = informers_[{resource, field_selector}];
  if (slot) return *slot;
  client::ListOptions which;
  which.field_selector = field_selector;
  slot = std::make_unique<client::Informer>(client_, clock_, random_, resource, "", std::move(which));
  return *slot;
}

client::Informer& InformerFactory::indexed(const api::Gvr& resource, const std::string& name,
                                           client::Informer::IndexFunction function) {
  auto& made = informer(resource);
  if (indexes_.emplace(resource, name).second) made.add_index(name, std::move(function));
  return made;
}

void InformerFactory::start(rt::Group& group) {
  for (auto& [which, informer] : informers_) informer->start(group);
}

rt::Task<> InformerFactory::wait_synced() {
  for (auto& [which, informer] : informers_) co_await informer->wait_synced();
}

Context::Context(rt::Loop& loop, rt::Clock& clock_, rt::Random& random_, ClientFor client_for_,
                 ManagerOptions options_)
    : clock(clock_),
      random(random_),
      client_for(std::move(client_for_)),
      options(std::move(options_)),
      informers(client_for(kSharedInformers), clock_, random_),
      group(loop.executor()) {}

std::string orphans(std::string_view ns) {
  return "orphans/" + std::string(ns);
}

std::vector<std::string> controller_index(const api::Object& object) {
  const auto owner = controller_ref(object).uid();
  return {owner.empty() ? orphans(object.ns()) : std::string(owner)};
}

std::vector<std::string> node_index(const api::Object& pod) {
  const auto node = node_name_of(pod);
  if (node.empty()) return {};
  return {std::string(node)};
}

}  // namespace mk::controller
