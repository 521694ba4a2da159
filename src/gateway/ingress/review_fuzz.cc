#include "mk/gateway/review.h"

#include "fuzz/target.h"
#include "ingress/ingresses.h"
#include "mk/base/assert.h"
#include "steps/step.h"

// Any objects in YAML give a table that the gateway's process can read, with valid steps only.
MK_FUZZ_TARGET(ingress_objects, input) {
  using namespace mk;
  const auto documents = api::parse_yaml_documents(input);
  if (!documents.ok()) return;
  std::vector<api::Object> objects, ingresses;
  gateway::Environment environment;
  for (const api::Json& each : *documents) {
    if (!each.is_object()) continue;
    const api::Object& object = objects.emplace_back(each);
    (object.kind() == "Ingress" ? ingresses : environment.traefik[std::string(object.kind())])
        .push_back(object);
  }
  (void)gateway::review(objects);
  const auto find = [&objects](const api::Key& key) {
    const auto found = std::ranges::find(objects, key, &api::Object::key);
    return found == objects.end() ? api::Object() : *found;
  };
  gateway::Table made;
  gateway::add_ingresses(ingresses,
                         {find, find, find, [](const api::Key&) { return std::vector<api::Object>(); }}, made,
                         environment);
  const auto table = gateway::read_table(gateway::write_table(made));
  if (!table.ok()) return;  // JSON takes only UTF-8, as the API does
  for (const auto* routes : {&table->routes, &table->ranked})
    for (const gateway::Route& route : *routes)
      for (const auto& step : route.steps) MK_ASSERT(gateway::compile_step(*step).ok());
  (void)table->find({"shop.example", net::Request("GET", "/a;b/c?d=e"), {}, "10.0.0.1"});
}
