#include "cluster/dependencies.h"

#include <catch2/catch.hpp>

#include "ingress/ingresses.h"
#include "serving/front_fixture.h"

using namespace mk;
using namespace mk::gateway;

namespace {

api::Object parse(const std::string& yaml) {
  return api::Object(api::parse_yaml(yaml).value());
}

api::Object ingress(const std::string& host, const std::string& service,
                    const std::string& annotations = "") {
  return parse("{metadata: {namespace: ns, annotations: {" + annotations +
               "}}, spec: {rules: [{host: " + host +
               ", http: {paths: [{backend: {service: {name: " + service + ", port: {number: 80}}}}]}}]}}");
}

struct Routed {
  explicit Routed(std::vector<api::Object> ingresses) {
    world.service = [](const api::Key&) { return parse("{spec: {ports: [{name: p, port: 80}]}}"); };
    world.slices = [this](const api::Key&) {
      ++lookups;
      return std::vector<api::Object>();
    };
    Table table;
    add_ingresses(std::move(ingresses), world, table);
    dependencies.note(table);
    lookups = 0;
  }
  World world;
  Dependencies dependencies;
  int lookups = 0;
};

}  // namespace

TEST_CASE("a changed slice updates the backends of its Service only") {
  std::vector<api::Object> ingresses;
  for (int i = GENERATE(2, 50); i > 0; --i)
    ingresses.push_back(ingress("h" + std::to_string(i), "s" + std::to_string(i)));
  Routed routed(ingresses);
  routed.dependencies.slice_changed(api::Key("ns", "unrouted"));
  CHECK_FALSE(routed.dependencies.has_updates());
  routed.dependencies.slice_changed(api::Key("ns", "s1"));
  const auto updates =
      read_endpoints(write_endpoints(routed.dependencies.take_updates(routed.world))).value();
  REQUIRE(updates.size() == 1);
  CHECK(updates[0].source == EndpointSource(api::Key("ns", "s1"), "p"));
  CHECK(routed.lookups == 1);
}

TEST_CASE("endpoints that could open a forbidden path need a new table") {
  const Routed routed({ingress("a", "open"),
                       ingress("a", "closed", "nginx.ingress.kubernetes.io/auth-type: basic"),
                       ingress("b", "other")});
  CHECK(routed.dependencies.endpoints_decide_access(api::Key("ns", "open")));
  CHECK(routed.dependencies.endpoints_decide_access(api::Key("ns", "closed")));
  CHECK_FALSE(routed.dependencies.endpoints_decide_access(api::Key("ns", "other")));
}

TEST_CASE("a Service needs a new table only if a route names it and its ports change") {
  const auto service = [](const std::string& spec) {
    return parse("{metadata: {name: s}, spec: {" + spec + "}}");
  };
  constexpr auto kService = Dependencies::Kind::kService;
  Dependencies dependencies;
  CHECK_FALSE(dependencies.needs_table(kService, {}, service("")));
  dependencies.note(kService, api::Key("", "s"));
  CHECK(dependencies.needs_table(kService, {}, service("")));
  CHECK(dependencies.needs_table(kService, service(""), service("ports: [{port: 80}]")));
  CHECK_FALSE(dependencies.needs_table(kService, service(""), service("selector: {a: b}")));
}

TEST_CASE("the front follows endpoints without a new table") {
  Line line;
  Route route = Line::route("/cart", {});
  route.backends[0].source = {api::Key("ns", "cart"), ""};
  line.lead({route});
  Backend update = route.backends[0];
  update.endpoints = {line.pod()};
  line.front().set_endpoints({update});
  CHECK(line.ask(Line::request("/cart")).status == 200);
  line.front().set_endpoints(route.backends);
  CHECK(line.ask(Line::request("/cart")).status == 503);
  CHECK(line.ask(Line::request("/")).status == 200);
}
