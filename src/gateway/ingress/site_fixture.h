#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "gateway_api/cluster_fixture.h"
#include "ingress/dialects.h"
#include "ingress/ingresses.h"
#include "table/host_name.h"

// For tests: Ingresses and Traefik's objects, and the table that the serving process reads from them.
namespace mk::gateway {

inline const std::string kNginxKey = kNginxPrefix;
inline const std::string kAdaLine = "ada:{SHA}HvQa9Bdf4WS/FKJg/fImIYlhwQY=\n";  // the password is "winter"

class Tenants {
 public:
  using Texts = std::map<std::string, std::string>;

  // Each Ingress is newer than the last. `key` is "NAMESPACE/NAME"; the annotations are nginx's.
  void ingress(const std::string& key, const std::string& host, const std::vector<std::string>& paths,
               const Texts& annotations = {}) {
    api::Json out = skeleton("Ingress", key);
    api::JsonObject written;
    for (const auto& [name, value] : annotations)
      written[name.find('/') == std::string::npos ? kNginxKey + name : name] = api::text(value);
    api::set(out, "metadata.annotations", std::move(written));
    api::JsonArray list;
    const api::Json backend = api::parse_yaml("{service: {name: web, port: {number: 80}}}").value();
    for (const std::string& path : paths)
      list.push_back(
          api::JsonObject{{"path", api::text(path)}, {"pathType", "Prefix"}, {"backend", backend}});
    api::Json rule = api::JsonObject{{"host", api::text(host)}};
    api::set(rule, "http.paths", std::move(list));
    api::set(out, "spec.rules", api::JsonArray{std::move(rule)});
    ingresses_.emplace_back(std::move(out));
  }
  void traefik(const std::string& key, const std::string& kind, api::Json spec) {
    api::Json out = skeleton(kind, key);
    api::set(out, "spec", std::move(spec));
    environment_.traefik[kind].emplace_back(std::move(out));
  }
  void secret(const std::string& key, const std::string& name, const std::string& value) {
    secrets_[key] =
        api::Object(api::JsonObject{{"data", api::JsonObject{{name, api::text(base64_encode(value))}}}});
  }

  // Adds a Gateway or one of its routes; `spec` is YAML.
  void gateway_api(const std::string& key, const std::string& kind, const std::string& spec) {
    api::Json out = skeleton(kind, key);
    api::set(out, "spec", api::parse_yaml(spec).value());
    gateway_api_[kind].emplace_back(std::move(out));
  }
  // Gives the newest Ingress a certificate for `names`, or none if that is empty. Returns its PEM.
  std::string tls(const std::vector<std::string>& hosts, const std::vector<std::string>& names) {
    const api::Key key = ingresses_.back().key();
    ingresses_.back() = ingresses_.back().with([&](api::Json& json) {
      api::set(json, "spec.tls",
               api::JsonArray{api::Json(
                   api::JsonObject{{"hosts", api::texts(hosts)}, {"secretName", api::text(key.name)}})});
    });
    return names.empty() ? "" : certificate(key.str(), names);
  }
  void give_default_backend() {  // to the newest Ingress
    ingresses_.back() = ingresses_.back().with([](api::Json& json) {
      api::set(json, "spec.defaultBackend",
               api::parse_yaml("{service: {name: web, port: {number: 80}}}").value());
    });
  }
  std::string certificate(const std::string& key, const std::vector<std::string>& names) {
    pki::CertificateRequest request;
    request.dns_names = names;
    request.not_after = 4'000'000'000;
    const auto pair = pki::issue(pki::make_ca("test", 0, 4'000'000'000), request).value();
    api::JsonObject data{{"tls.crt", api::text(base64_encode(pair.certificate_pem))},
                         {"tls.key", api::text(base64_encode(pair.key_pem))}};
    secrets_[key] = api::Object(api::JsonObject{{"data", std::move(data)}});
    return pair.certificate_pem;
  }
  const api::Object& secret(const std::string& key) const { return secrets_.at(key); }
  Environment& environment() { return environment_; }
  Settings& settings() { return environment_.settings; }

  // Every Service has `pods` as its endpoints.
  void translate(const std::vector<std::string>& pods = {"10.42.0.7"}) {
    std::vector<std::string> endpoints;
    endpoints.reserve(pods.size());
    for (const std::string& each : pods) endpoints.push_back(endpoint_text(each, 80));
    const api::Object service = object_of("{spec: {ports: [{port: 80}]}}");
    World world;
    world.service = [&](const api::Key& key) {
      if (key.ns == "faulty") throw std::runtime_error("a bug");
      const auto external = external_names.find(key.str());
      return external == external_names.end()
                 ? service
                 : object_of("{spec: {type: ExternalName, externalName: '" + external->second + "'}}");
    };
    world.secret = [this](const api::Key& key) { return secrets_[key.str()]; };
    world.endpoints = [&](const EndpointSource&) { return Endpoints(endpoints); };
    Table made;
    findings.clear();
    add_gateways({world, gateway_api_, {}, [](const auto& before, const auto&) { return before; }, kNow},
                 made, findings);
    report = add_ingresses(ingresses_, world, made, environment_);
    findings.insert(findings.end(), report.findings.begin(), report.findings.end());
    line = write_table(made);
    table = read_table(line).value();
  }

  const Route* find(const std::string& host, const std::string& target) const {
    return table.find({host, net::Request("GET", target), {}});
  }
  // The name of the route, or "403" or "404".
  std::string route(const std::string& host, const std::string& target = "/") const {
    const Route* found = find(host, target);
    return found == nullptr ? "404" : found->forbidden ? "403" : found->name;
  }
  // The PEM that the serving process shows for a host; "" for its self-signed certificate.
  std::string shown(const std::string& host) const {
    for (const std::string& name : handshake_names(host))
      for (const Certificate& each : table.certificates)
        if (std::ranges::count(each.hosts, name) > 0) return each.pair.certificate_pem;
    return "";
  }
  // The reasons and messages of an object's findings.
  std::string said(const std::string& key) const {
    std::string out;
    for (const Diagnostic& each : findings)
      if (each.about && each.about.key().str() == key)
        out += (each.reason == nullptr ? "" : each.reason) + (" " + each.message);
    return out;
  }

  Texts external_names;  // by the key of a Service
  Report report;
  std::vector<Diagnostic> findings;
  std::string line;
  Table table;

 private:
  api::Json skeleton(const std::string& kind, const std::string& key) {
    api::Json out = api::JsonObject{{"kind", api::text(kind)}};
    api::set(out, "metadata.namespace", api::text(key.substr(0, key.find('/'))));
    api::set(out, "metadata.name", api::text(key.substr(key.find('/') + 1)));
    api::set(out, "metadata.creationTimestamp", api::text(std::to_string(++age_)));
    return out;
  }

  std::vector<api::Object> ingresses_;
  ObjectsByKind gateway_api_;
  Environment environment_;
  std::map<std::string, api::Object> secrets_;
  int age_ = 100000;
};

// "PREFIX0SUFFIX", "PREFIX1SUFFIX" and so on.
inline std::vector<std::string> numbered(int count, const std::string& prefix = "/",
                                         const std::string& suffix = "") {
  std::vector<std::string> out;
  out.reserve(count);
  for (int i = 0; i < count; ++i) out.push_back(prefix + std::to_string(i) + suffix);
  return out;
}

}  // namespace mk::gateway
