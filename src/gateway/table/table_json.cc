#include "mk/base/utf8.h"
#include "table/table.h"
#include "table/text.h"
#include "table/traefik_rule.h"

namespace mk::gateway {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

// Numbers the distinct parts that routes share, so that the table holds each of them once.
template <class T>
struct Numbering {
  std::size_t number_of(const T& part) {
    const auto [found, is_new] = numbers.try_emplace(&part, parts.size());
    if (is_new) parts.push_back(&part);
    return found->second;
  }

  std::map<const T*, std::size_t> numbers;
  std::vector<const T*> parts;
};

struct WrittenParts {
  Numbering<std::vector<std::string>> endpoints;
  Numbering<net::ServerProof> proofs;
  Numbering<StepSpec> steps;
};

struct ReadParts {
  std::vector<Endpoints> endpoints;
  std::vector<std::shared_ptr<const net::ServerProof>> proofs;
  std::vector<StepDescription> steps;
};

JsonObject to_object(const Backend& backend, WrittenParts& parts);
JsonObject to_object(const Mirror& mirror, WrittenParts& parts);
JsonObject to_object(const Value& value);
JsonObject to_object(const Certificate& certificate);
JsonObject to_object(const OwnHost& own);
JsonObject to_object(const Binding& binding);

template <class T, class... Parts>
JsonArray to_objects(const std::vector<T>& all, Parts&... parts) {
  JsonArray out;
  for (const T& each : all) out.push_back(to_object(each, parts...));
  return out;
}

// A Secret may have any bytes around its PEM blocks.
Json pem_text(const std::string& pem) {
  return api::text(to_valid_utf8(pem));
}

JsonObject source_object(const EndpointSource& source) {
  return {{"namespace", api::text(source.first.ns)},
          {"service", api::text(source.first.name)},
          {"port", api::text(source.second)}};
}

JsonObject to_object(const Backend& backend, WrittenParts& parts) {
  JsonObject out = source_object(backend.source);
  out["endpoints"] = parts.endpoints.number_of(backend.endpoints.all());
  out["protocol"] = static_cast<int>(backend.protocol);
  out["weight"] = backend.weight;
  out["broken"] = backend.broken;
  if (!backend.unresolved.empty()) out["unresolved"] = api::text(backend.unresolved);
  out["filters"] = backend.filters;
  if (!backend.affinity.cookie.empty() || !backend.affinity.hash_by.empty())
    out["affinity"] = JsonObject{{"cookie", api::text(backend.affinity.cookie)},
                                 {"attributes", api::text(backend.affinity.attributes)},
                                 {"hashBy", api::text(backend.affinity.hash_by)}};
  if (backend.timeout_ms != 0) out["timeout"] = backend.timeout_ms;
  if (!backend.host.empty()) out["host"] = api::text(backend.host);
  if (backend.proxy_protocol != 0) out["proxyProtocol"] = backend.proxy_protocol;
  if (!backend.mirrors.empty()) out["mirrors"] = to_objects(backend.mirrors, parts);
  if (backend.proof) out["proof"] = parts.proofs.number_of(*backend.proof);
  return out;
}

JsonObject to_object(const net::ServerProof& proof) {
  return {{"anybody", proof.anybody},
          {"ca", pem_text(proof.ca_pem)},
          {"host", api::text(proof.host)},
          {"names", api::texts(proof.names)},
          {"certificate", pem_text(proof.own_certificate_pem)},
          {"key", pem_text(proof.own_key_pem)}};
}

JsonObject to_object(const Mirror& mirror, WrittenParts& parts) {
  return {{"to", to_object(mirror.to, parts)}, {"part", mirror.part}, {"of", mirror.of}};
}

JsonObject to_object(const Value& value) {
  return {{"query", value.in_query},
          {"name", api::text(value.name)},
          {"value", api::text(value.value)},
          {"pattern", value.pattern != nullptr}};
}

JsonObject to_object(const Route& route, WrittenParts& parts) {
  JsonArray steps, clients;
  for (const auto& each : route.allowed_clients) clients.push_back(api::text(ranges_text(each)));
  for (const StepDescription& each : route.steps) steps.emplace_back(parts.steps.number_of(*each));
  return {{"host", api::text(route.host)},
          {"path", api::text(route.path)},
          {"type", static_cast<int>(route.type)},
          {"method", api::text(route.method)},
          {"values", to_objects(route.values)},
          {"ports", JsonArray(route.ports.begin(), route.ports.end())},
          {"elsewhere", api::texts(route.elsewhere)},
          {"backends", to_objects(route.backends, parts)},
          {"filters", route.filters},
          {"mirrors", to_objects(route.mirrors, parts)},
          {"limit", route.limit_ms},
          {"decrypted", route.decrypted},
          {"forbidden", route.forbidden},
          {"guarded", route.guarded},
          {"name", api::text(route.name)},
          {"tenant", api::text(route.tenant)},
          {"shared", route.is_shared},
          {"steps", std::move(steps)},
          {"clients", std::move(clients)},
          {"authServers", to_objects(route.auth_servers, parts)},
          {"rule", api::text(route.rule_text)},
          {"priority", route.priority}};
}

JsonObject to_object(const Certificate& certificate) {
  return {{"hosts", api::texts(certificate.hosts)},
          {"certificate", pem_text(certificate.pair.certificate_pem)},
          {"key", pem_text(certificate.pair.key_pem)},
          {"port", certificate.port},
          {"http", certificate.for_http}};
}

JsonObject to_object(const OwnHost& own) {
  return {{"host", api::text(own.host)}, {"port", own.port}};
}

JsonObject to_object(const Binding& binding) {
  return {{"port", binding.door.port}, {"encrypted", binding.door.encrypted}, {"socket", binding.port}};
}

// Appends a member whose value is a list. The parsed form of only one item exists at a time.
template <class Items, class ToJson>
void append_list(std::string& out, std::string_view name, const Items& items, const ToJson& to_json) {
  out.append(",\"").append(name).append("\":[");
  for (const auto& each : items)
    out.append(out.ends_with('[') ? "" : ",").append(api::to_json(to_json(each)));
  out += ']';
}

JsonObject options_object(const Table& table) {
  JsonArray hosts, challenges;
  for (const auto& [host, tls] : table.edge.hosts)
    hosts.push_back(JsonObject{{"host", api::text(host)},
                               {"tls13", tls.policy.requires_tls13},
                               {"ciphers", api::text(tls.policy.tls12_ciphers)},
                               {"asks", tls.asks_for_certificate}});
  for (const auto& [host, pair] : table.edge.acme_certificates)
    challenges.push_back(to_object(Certificate{{host}, pair}));
  api::JsonArray limits;
  for (const ClientLimit& each : table.options.limits)
    limits.push_back(
        api::JsonObject{{"port", each.port}, {"admitted", api::text(ranges_text(each.admitted))}});
  return {{"limits", std::move(limits)},
          {"httpProxies", api::text(ranges_text(table.options.http_proxies))},
          {"httpsProxies", api::text(ranges_text(table.options.https_proxies))},
          {"redirectPort", table.options.redirect_port},
          {"redirectsPermanently", table.options.redirects_permanently},
          {"trustedProxies", api::text(ranges_text(table.options.trusted_proxies))},
          {"metricsClients", api::text(ranges_text(table.options.metrics_clients))},
          {"redirect", table.options.redirects_to_https},
          {"log", table.options.logs_requests},
          {"metricsPort", table.options.metrics_port},
          {"proxyProtocol", api::text(table.options.proxy_protocol_text())},
          {"relays", api::text(ranges_text(table.relays))},
          {"sources", api::text(ranges_text(table.sources))},
          {"hosts", std::move(hosts)},
          {"challenges", std::move(challenges)}};
}

void read_options(const Json& json, Table& out) {
  out.options = {ip_ranges(api::str(json, "trustedProxies")), ip_ranges(api::str(json, "metricsClients")),
                 api::flag(json, "redirect"), api::flag(json, "log"),
                 static_cast<int>(api::num(json, "metricsPort"))};
  out.options.http_proxies = ip_ranges(api::str(json, "httpProxies"));
  out.options.https_proxies = ip_ranges(api::str(json, "httpsProxies"));
  out.options.redirect_port = static_cast<int>(api::num(json, "redirectPort", kHttpsPort));
  out.options.redirects_permanently = api::flag(json, "redirectsPermanently", true);
  for (const Json& each : api::list(json, "limits"))
    out.options.limits.push_back(
        {static_cast<int>(api::num(each, "port")), ip_ranges(api::str(each, "admitted"))});
  out.sources = ip_ranges(api::str(json, "sources"));
  out.relays = ip_ranges(api::str(json, "relays"));
  out.options.read_proxy_protocol(api::str(json, "proxyProtocol"));
  for (const Json& each : api::list(json, "hosts"))
    out.edge.hosts[string_at(each, "host")] = {{api::flag(each, "tls13"), string_at(each, "ciphers")},
                                               api::flag(each, "asks")};
  for (const Json& each : api::list(json, "challenges"))
    for (const std::string& host : api::strings(each, "hosts"))
      out.edge.acme_certificates[host] = {string_at(each, "certificate"), string_at(each, "key")};
}

Json filters_of(const Json& json) {
  const Json* found = api::find(json, "filters");
  return found == nullptr ? Json() : *found;
}

EndpointSource read_source(const Json& json) {
  return {api::Key(string_at(json, "namespace"), string_at(json, "service")), string_at(json, "port")};
}

ReadParts read_parts(const Json& json) {
  ReadParts out;
  for (const Json& each : api::list(json, "endpoints")) out.endpoints.emplace_back(api::strings(each, "all"));
  for (const Json& each : api::list(json, "proofs"))
    out.proofs.push_back(std::make_shared<const net::ServerProof>(net::ServerProof{
        api::flag(each, "anybody"), string_at(each, "ca"), string_at(each, "host"),
        api::strings(each, "names"), string_at(each, "certificate"), string_at(each, "key")}));
  for (const Json& each : api::list(json, "steps"))
    out.steps.push_back(std::make_shared<const StepSpec>(decode_step(each)));
  return out;
}

std::vector<Mirror> read_mirrors(const Json& json, const ReadParts& parts);

Backend read_backend(const Json& json, const ReadParts& parts) {
  Backend out;
  out.endpoints = parts.endpoints.at(static_cast<std::size_t>(api::num(json, "endpoints")));
  out.source = read_source(json);
  out.protocol = static_cast<net::Protocol>(api::num(json, "protocol"));
  out.weight = api::num(json, "weight");
  out.broken = api::flag(json, "broken");
  out.unresolved = string_at(json, "unresolved");
  out.filters = filters_of(json);
  out.mirrors = read_mirrors(json, parts);
  out.affinity = {string_at(json, "affinity.cookie"), string_at(json, "affinity.attributes"),
                  string_at(json, "affinity.hashBy")};
  out.timeout_ms = api::num(json, "timeout");
  out.host = string_at(json, "host");
  out.proxy_protocol = static_cast<int>(api::num(json, "proxyProtocol"));
  if (const Json* proof = api::find(json, "proof"))
    out.proof = parts.proofs.at(proof->to_number<std::size_t>());
  return out;
}

std::vector<Mirror> read_mirrors(const Json& json, const ReadParts& parts) {
  std::vector<Mirror> out;
  for (const Json& each : api::list(json, "mirrors"))
    if (const Json* to = api::find(each, "to"))
      out.push_back({read_backend(*to, parts), api::num(each, "part"), api::num(each, "of")});
  return out;
}

Route read_route(const Json& json, const ReadParts& parts) {
  Route out;
  out.host = string_at(json, "host");
  out.path = string_at(json, "path");
  out.type = static_cast<Route::Path>(api::num(json, "type"));
  out.method = string_at(json, "method");
  for (const Json& each : api::list(json, "values")) {
    Value value{api::flag(each, "query"), string_at(each, "name"), string_at(each, "value"), nullptr};
    if (api::flag(each, "pattern")) value.pattern = make_pattern(value.value);
    out.values.push_back(std::move(value));
  }
  out.ports.clear();
  for (const Json& each : api::list(json, "ports"))
    if (each.is_int64()) out.ports.push_back(static_cast<int>(each.get_int64()));
  out.elsewhere = api::strings(json, "elsewhere");
  for (const Json& each : api::list(json, "backends")) out.backends.push_back(read_backend(each, parts));
  out.filters = filters_of(json);
  out.mirrors = read_mirrors(json, parts);
  out.limit_ms = api::num(json, "limit");
  out.decrypted = api::flag(json, "decrypted");
  out.forbidden = api::flag(json, "forbidden");
  out.guarded = api::flag(json, "guarded");
  out.compile_path();
  out.name = string_at(json, "name");
  out.tenant = string_at(json, "tenant");
  out.is_shared = api::flag(json, "shared");
  for (const Json& each : api::list(json, "steps"))
    out.steps.push_back(parts.steps.at(each.to_number<std::size_t>()));
  for (const Json& each : api::list(json, "authServers"))
    out.auth_servers.push_back(read_backend(each, parts));
  for (const std::string& each : api::strings(json, "clients"))
    out.allowed_clients.push_back(ip_ranges(each));
  out.rule_text = string_at(json, "rule");
  out.priority = api::num(json, "priority");
  return out;
}

}  // namespace

std::string write_endpoints(const std::vector<Backend>& updates) {
  JsonArray out;
  for (const Backend& each : updates) {
    JsonObject update = source_object(each.source);
    update["all"] = api::texts(each.endpoints.all());
    out.push_back(std::move(update));
  }
  return api::to_json(out);
}

Result<std::vector<Backend>> read_endpoints(std::string_view line) {
  MK_ASSIGN(const Json json, api::parse_json(line, own_data()));
  if (!json.is_array()) return Error(Reason::kBadRequest, "an update of endpoints must be an array");
  std::vector<Backend> out;
  for (const Json& each : json.get_array()) {
    Backend& update = out.emplace_back();
    update.source = read_source(each);
    update.endpoints = api::strings(each, "all");
  }
  return out;
}

std::string write_table(const Table& table) {
  std::string out = api::to_json(JsonObject{{"options", options_object(table)},
                                            {"own", to_objects(table.own_hosts)},
                                            {"bindings", to_objects(table.bindings)},
                                            {"roots", pem_text(table.machine_roots)}});
  out.pop_back();  // the closing brace
  WrittenParts parts;
  const auto route = [&parts](const Route& each) { return to_object(each, parts); };
  append_list(out, "routes", table.routes, route);
  append_list(out, "ranked", table.ranked, route);
  append_list(out, "tunnels", table.tunnels, route);
  append_list(out, "certificates", table.certificates, [](const auto& each) { return to_object(each); });
  append_list(out, "aliases", table.aliases, [](const auto& each) {
    return JsonObject{{"name", api::text(each.first)}, {"host", api::text(each.second)}};
  });
  append_list(out, "tenants", table.tenants, [](const auto& each) {
    JsonArray in_order(each.second.size());
    for (const auto& [tenant, place] : each.second) in_order.at(place) = api::text(tenant);
    return JsonObject{{"host", api::text(each.first)}, {"all", std::move(in_order)}};
  });
  append_list(out, "endpoints", parts.endpoints.parts, [](const auto* each) {
    return JsonObject{{"all", api::texts(*each)}};
  });
  append_list(out, "proofs", parts.proofs.parts, [](const auto* each) { return to_object(*each); });
  append_list(out, "steps", parts.steps.parts, [](const StepSpec* each) { return encode_step(*each); });
  out += '}';
  return out;
}

Result<Table> read_table(std::string_view line) {
  MK_ASSIGN(const Json json, api::parse_json(line, own_data()));
  const PatternCache patterns;
  const ReadParts parts = read_parts(json);
  Table out;
  for (const Json& each : api::list(json, "aliases"))
    out.aliases[string_at(each, "name")] = string_at(each, "host");
  for (const Json& each : api::list(json, "tenants")) {
    TenantOrder& order = out.tenants[string_at(each, "host")];
    for (const std::string& tenant : api::strings(each, "all")) order.try_emplace(tenant, order.size());
  }
  out.machine_roots = string_at(json, "roots");
  for (const Json& each : api::list(json, "routes")) out.routes.push_back(read_route(each, parts));
  for (const Json& each : api::list(json, "ranked")) {
    Route& route = out.ranked.emplace_back(read_route(each, parts));
    MK_ASSIGN(TraefikRule rule, TraefikRule::parse(route.rule_text));
    route.rule = std::make_shared<const TraefikRule>(std::move(rule));
  }
  out.note_restrictions();
  if (const Json* options = api::find(json, "options")) read_options(*options, out);
  for (const Json& each : api::list(json, "tunnels")) out.tunnels.push_back(read_route(each, parts));
  for (const Json& each : api::list(json, "certificates")) {
    pki::KeyPair pair(string_at(each, "certificate"), string_at(each, "key"));
    out.certificates.push_back({api::strings(each, "hosts"), std::move(pair),
                                static_cast<int>(api::num(each, "port")), api::flag(each, "http")});
  }
  for (const Json& each : api::list(json, "own"))
    out.own_hosts.push_back({string_at(each, "host"), static_cast<int>(api::num(each, "port"))});
  for (const Json& each : api::list(json, "bindings"))
    out.bindings.push_back({.door = {static_cast<int>(api::num(each, "port")), api::flag(each, "encrypted")},
                            .port = static_cast<int>(api::num(each, "socket"))});
  return out;
}

}  // namespace mk::gateway
