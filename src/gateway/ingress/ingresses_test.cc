#include "ingress/ingresses.h"

#include <catch2/catch.hpp>
#include <map>

#include "mk/base/strings.h"

using namespace mk;
using namespace mk::gateway;
using api::Object;

namespace {

Object object_of(const std::string& yaml) {
  auto json = api::parse_yaml(yaml);
  REQUIRE(json.ok());
  return Object(std::move(*json));
}

const std::string kService =
    "{metadata: {namespace: shop, name: web}, spec: {ports: [{name: http, port: 80}, {name: admin, port: "
    "81}]}}";
const std::string kSlice =
    "{metadata: {namespace: shop}, addressType: IPv4, ports: [{name: admin, port: 9}, {name: http, port: "
    "8080}], "
    "endpoints: [{addresses: [10.42.0.9]}, {addresses: [10.42.0.8], conditions: {ready: false}}, "
    "{addresses: [10.42.0.7], conditions: {ready: true}}]}";

World world_of(std::map<std::string, Object> secrets = {}) {
  World out;
  out.service = [](const api::Key& key) { return key.str() == "shop/web" ? object_of(kService) : Object(); };
  out.slices = [](const api::Key&) { return std::vector<Object>{object_of(kSlice)}; };
  out.secret = [secrets = std::move(secrets)](const api::Key& key) {
    const auto found = secrets.find(key.str());
    return found == secrets.end() ? Object() : found->second;
  };
  return out;
}

Object ingress(const std::string& name, const std::string& spec,
               const std::string& created = "2026-01-01T00:00:00Z") {
  return object_of("{metadata: {namespace: shop, name: " + name + ", creationTimestamp: '" + created +
                   "'}, spec: " + spec + "}");
}

Table make_table(std::vector<Object> ingresses, const World& world) {
  Table out;
  add_ingresses(std::move(ingresses), world, out);
  return out;
}

std::vector<std::string> found(const Table& table, const char* host, const char* path) {
  return table.find(Asked{host, net::Request("GET", path), {}})->backends.at(0).endpoints.all();
}

std::string rule(const std::string& host, const std::string& path, const std::string& backend) {
  return "{host: " + host + ", http: {paths: [{path: " + path +
         ", pathType: Prefix, backend: {service: " + backend + "}}]}}";
}

}  // namespace

TEST_CASE("routes lead to the ready pods behind a Service's port, by its number or name") {
  const Table table =
      make_table({ingress("a", "{rules: [" + rule("Shop.Example", "/", "{name: web, port: {number: 80}}") +
                                   ", " + rule("b", "/", "{name: web, port: {name: admin}}") + ", " +
                                   rule("c", "/", "{name: web, port: {number: 8080}}") + ", " +
                                   rule("d", "/", "{name: none, port: {number: 80}}") + "]}")},
                 world_of());
  REQUIRE(table.routes.size() == 4);
  CHECK(found(table, "shop.example", "/x") == std::vector<std::string>{"10.42.0.7:8080", "10.42.0.9:8080"});
  CHECK(found(table, "b", "/") == std::vector<std::string>{"10.42.0.7:9", "10.42.0.9:9"});
  CHECK(found(table, "c", "/").empty());
  CHECK(found(table, "d", "/").empty());
}

TEST_CASE("the older Ingress has a path that two want, and a default backend has the rest") {
  const std::string admin = "{name: web, port: {name: admin}}", http = "{name: web, port: {name: http}}";
  const Table table = make_table(
      {ingress("young", "{rules: [" + rule("a", "/x", admin) + "]}", "2026-02-01T00:00:00Z"),
       ingress("old", "{defaultBackend: {service: " + admin + "}, rules: [" + rule("a", "/x", http) + "]}")},
      world_of());
  CHECK(found(table, "a", "/x").front() == "10.42.0.7:8080");
  CHECK(found(table, "a", "/y").front() == "10.42.0.7:9");
  CHECK(found(table, "b", "/").front() == "10.42.0.7:9");
}

TEST_CASE("certificates come from whole Secrets, for the hosts that are named or their own") {
  const auto ca = pki::make_ca("test", 0, 4'000'000'000);
  pki::CertificateRequest request;
  request.dns_names = {"own.example"};
  request.not_after = 4'000'000'000;
  const auto pair = pki::issue(ca, request).value(), other = pki::issue(ca, request).value();
  const auto secret = [](const std::string& certificate, const std::string& key) {
    api::Json out =
        api::JsonObject{{"data", api::JsonObject{{"tls.crt", api::text(base64_encode(certificate))},
                                                 {"tls.key", api::text(base64_encode(key))}}}};
    return Object(std::move(out));
  };
  const auto world = world_of({{"shop/good", secret(pair.certificate_pem, pair.key_pem)},
                               {"shop/mixed", secret(pair.certificate_pem, other.key_pem)},
                               {"shop/empty", secret("", "")}});
  const Table table =
      make_table({ingress("a",
                          "{tls: [{hosts: [A.example], secretName: good}, {secretName: good}, "
                          "{secretName: mixed}, {secretName: empty}, {secretName: none}]}")},
                 world);
  REQUIRE(table.certificates.size() == 3);  // the last one is the first for its own name
  CHECK(table.certificates[2].hosts == std::vector<std::string>{"own.example"});
  CHECK(table.certificates[0].hosts == std::vector<std::string>{"a.example"});
  CHECK(table.certificates[1].hosts == std::vector<std::string>{"own.example"});
  CHECK(table.certificates[0].pair.key_pem == pair.key_pem);
}

TEST_CASE("an Ingress belongs to the gateway by its class, or by the default one") {
  const Object plain = ingress("a", "{}"), named = ingress("a", "{ingressClassName: mk}"),
               nginx = ingress("a", "{ingressClassName: nginx}"),
               traefik = ingress("a", "{ingressClassName: traefik}");
  const Object old = object_of("{metadata: {annotations: {kubernetes.io/ingress.class: mk}}}");
  const auto other = [](const char* name) {
    return object_of(std::string("{metadata: {name: ") + name + "}, spec: {controller: example.com/it}}");
  };
  const Object own(ingress_class(true, true)), own_beside(ingress_class(false, true));
  const api::Objects usual(std::vector<Object>{own});
  CHECK(api::is_gateway_ingress(plain, usual));
  CHECK(api::is_gateway_ingress(named, usual));
  CHECK(api::is_gateway_ingress(old, usual));
  CHECK(api::is_gateway_ingress(traefik, usual));
  CHECK_FALSE(api::is_gateway_ingress(nginx, usual));
  const api::Objects beside(std::vector<Object>{own_beside, other("nginx"), other("traefik")});
  CHECK_FALSE(api::is_gateway_ingress(plain, beside));
  CHECK(api::is_gateway_ingress(named, beside));
  CHECK_FALSE(api::is_gateway_ingress(traefik, beside));
  CHECK_FALSE(api::is_gateway_ingress(nginx, beside));
}
