#include "front/paths.h"

#include <set>

#include <fmt/format.h>

#include "discovery/discovery.h"
#include "mk/api/build_info.h"
#include "mk/api/openapi.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"

namespace mk::apiserver {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

Error no_such_path() {
  return Error(Reason::kNotFound, "the server could not find the requested resource");
}

// An answer that clients cache by its tag (RFC 9110 section 8.8.3); without a body: they have it already.
rt::Task<> answer_tagged(Call& call, std::string content_type, std::string tag,
                         std::optional<SharedBytes> body,
                         OpenApiDocuments::Form form = OpenApiDocuments::Form::kPlain) {
  net::Headers headers = answer_headers(call, content_type);
  headers.set("ETag", tag);
  headers.add("Vary", "Accept");
  call.status = body ? 200 : 304;
  std::vector<SharedBytes> chunks;
  if (body) chunks.emplace_back(std::move(*body));
  if (form == OpenApiDocuments::Form::kGzip) {
    headers.set("Content-Encoding", "gzip");
    headers.add("Vary", "Accept-Encoding");
  }
  (void)co_await send_body(call, call.status, std::move(headers), std::move(chunks));
}

}  // namespace

const Paths::Aggregated& Paths::aggregated(bool core) {
  Aggregated& out = aggregated_[core ? 1 : 0];
  const ResourceTable& table = definitions_.table();
  if (out.generation == table.generation()) return out;
  std::string body = api::to_json(aggregated_discovery(table, core));
  out.generation = table.generation();
  out.tag = "\"" + pki::sha256_hex(body).substr(0, 32) + "\"";
  out.body = SharedBytes(std::move(body));
  return out;
}

rt::Task<> Paths::handle(Call& call) {
  std::string path = call.info.path;
  if (path.size() > 1 && path.back() == '/') path.pop_back();
  call.accepted.transform = Transform::kNone;
  for (const char* endpoint : {"/healthz", "/livez", "/readyz"}) {
    if (path == endpoint || path.starts_with(std::string(endpoint) + "/")) {
      const std::string one = path.size() > std::string_view(endpoint).size()
                                  ? path.substr(std::string_view(endpoint).size() + 1)
                                  : "";
      co_await health(call, std::string(endpoint).substr(1), one);
      co_return;
    }
  }
  if (path == "/version") {
    co_await answer_json(call, 200, version());
  } else if (path == "/metrics") {
    co_await answer_text(call, 200, "text/plain; version=0.0.4", metrics_.text(cacher_));
  } else if (path == "/metrics/slis") {
    co_await answer_text(call, 200, "text/plain; version=0.0.4", health_metrics());
  } else if (path.starts_with("/openapi/")) {
    co_await openapi(call);
  } else if (path == "/.well-known/openid-configuration") {
    co_await answer_json(call, 200, openid_configuration());
  } else if (path == "/openid/v1/jwks") {
    co_await answer_text(call, 200, "application/jwk-set+json", options_.jwks);
  } else if (path == "/") {
    co_await answer_json(call, 200, root());
  } else {
    co_await discovery(call);
  }
}

rt::Task<> Paths::discovery(Call& call) {
  const auto parts = split(std::string_view(call.info.path).substr(1), '/');
  const std::size_t count = parts.size() - (parts.back().empty() ? 1 : 0);
  std::optional<Json> document;
  const ResourceTable& table = definitions_.table();
  if (count == 1 && (parts[0] == "api" || parts[0] == "apis")) {
    const bool core = parts[0] == "api";
    if (call.accepted.aggregated_discovery) {
      const Aggregated& made = aggregated(core);
      std::optional<SharedBytes> body;
      if (call.exchange->request().headers.get("If-None-Match") != made.tag) body = made.body;
      co_await answer_tagged(call, "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList",
                             made.tag, std::move(body));
      co_return;
    }
    document = core ? api_versions(options_.server_address) : api_group_list(table);
  } else if (count == 2 && parts[0] == "api") {
    document = api_resource_list(table, "", std::string(parts[1]));
  } else if (count == 2 && parts[0] == "apis") {
    document = api_group(table, std::string(parts[1]));
  } else if (count == 3 && parts[0] == "apis") {
    document = api_resource_list(table, std::string(parts[1]), std::string(parts[2]));
  }
  if (document) {
    co_await answer_json(call, 200, *document);
  } else {
    co_await answer_error(call, no_such_path());
  }
}

// A document that is made only for clients who do not have it yet.
rt::Task<> Paths::openapi(Call& call) {
  const std::string& path = call.info.path;
  constexpr std::string_view kGroups = "/openapi/v3/";
  const std::string group_version = path.starts_with(kGroups) ? path.substr(kGroups.size()) : "";
  const bool protobuf = path == "/openapi/v2" && call.accepted.openapi_v2_protobuf;
  const std::string type =
      protobuf ? "application/com.github.proto-openapi.spec.v2.v1.0+protobuf" : "application/json";
  const auto hash = api::openapi_hash(group_version, definitions_.openapi());
  const std::string tag = fmt::format("\"{:016X}{}\"", hash, protobuf ? "P" : "");
  if (call.exchange->request().headers.get("If-None-Match") == tag) {
    co_await answer_tagged(call, type, tag, std::nullopt);
    co_return;
  }
  using Form = OpenApiDocuments::Form;
  const Form form = wants_gzip(call) && path != "/openapi/v3" ? Form::kGzip : Form::kPlain;
  std::optional<SharedBytes> document;
  if (path == "/openapi/v2") {
    const OpenApiDocuments::Build build = [extra = definitions_.openapi_with_schemas(""), protobuf] {
      return protobuf ? api::openapi_v2_protobuf(extra()) : api::openapi_v2(extra());
    };
    document = co_await openapi_.get(path + " " + type, tag, form, build);
  } else if (path == "/openapi/v3") {
    document = SharedBytes(api::openapi_v3_index(definitions_.openapi()));
  } else if (!group_version.empty()) {
    const OpenApiDocuments::Build build = [extra = definitions_.openapi_with_schemas(group_version),
                                           group_version] { return api::openapi_v3(group_version, extra()); };
    document = co_await openapi_.get(path, tag, form, build);
  }
  if (document) {
    co_await answer_tagged(call, type, tag, std::move(document), form);
  } else {
    co_await answer_error(call, no_such_path());
  }
}

std::string Paths::ask(const Check& check, std::string_view endpoint) {
  static constexpr Metric kChecks{"kubernetes_healthchecks_total", "counter",
                                  "This metric records the results of all healthcheck."};
  std::string wrong = check.check();
  asked_.add(kChecks, fmt::format("name=\"{}\",status=\"{}\",type=\"{}\"", check.name,
                                  wrong.empty() ? "success" : "error", endpoint));
  return wrong;
}

rt::Task<> Paths::health(Call& call, std::string endpoint, std::string one) {
  std::string lines;
  bool fine = true, found = one.empty();
  const auto excluded = call.query.all("exclude");
  for (const auto& check : checks_) {
    if (endpoint == "livez" && !check.live) continue;
    if (!one.empty() && check.name != one) continue;
    found = true;
    if (std::find(excluded.begin(), excluded.end(), check.name) != excluded.end()) {
      lines += "[+]" + check.name + " excluded: ok\n";
      continue;
    }
    const std::string wrong = ask(check, endpoint);
    fine = fine && wrong.empty();
    lines += wrong.empty() ? "[+]" + check.name + " ok\n" : "[-]" + check.name + " failed: " + wrong + "\n";
  }
  if (!found) {
    co_await answer_error(call, no_such_path());
  } else if (!fine) {
    co_await answer_text(call, 500, "text/plain; charset=utf-8", lines + endpoint + " check failed\n");
  } else {
    const std::string body = call.query.has("verbose") ? lines + endpoint + " check passed\n" : "ok";
    co_await answer_text(call, 200, "text/plain; charset=utf-8", body);
  }
}

std::string Paths::health_metrics() const {
  std::string out = "# TYPE kubernetes_healthcheck gauge\n";
  for (const auto& check : checks_) {
    const int fine = check.check().empty() ? 1 : 0;
    for (const char* endpoint : {"healthz", "livez", "readyz"}) {
      if (endpoint == std::string_view("livez") && !check.live) continue;
      out +=
          fmt::format("kubernetes_healthcheck{{name=\"{}\",type=\"{}\"}} {}\n", check.name, endpoint, fine);
    }
  }
  return out + asked_.text();
}

Json Paths::version() const {
  JsonObject out = api::build_info();
  out["emulationMajor"] = out["major"];
  out["emulationMinor"] = out["minor"];
  out["minCompatibilityMajor"] = "1";
  out["minCompatibilityMinor"] = "35";
  out["gitVersion"] = api::text(options_.version);
  return out;
}

Json Paths::openid_configuration() const {
  JsonObject out;
  out["issuer"] = api::text(options_.issuer);
  out["jwks_uri"] = api::text("https://" + options_.server_address + "/openid/v1/jwks");
  out["response_types_supported"] = JsonArray{"id_token"};
  out["subject_types_supported"] = JsonArray{"public"};
  const Json keys = api::parse_json(options_.jwks, charged_data()).value_or(Json());
  std::set<std::string> algorithms;
  for (const Json& key : api::list(keys, "keys")) algorithms.emplace(api::str(key, "alg"));
  out["id_token_signing_alg_values_supported"] = api::texts({algorithms.begin(), algorithms.end()});
  return out;
}

Json Paths::root() const {
  JsonArray paths{"/.well-known/openid-configuration",
                  "/api",
                  "/api/v1",
                  "/apis",
                  "/healthz",
                  "/livez",
                  "/metrics",
                  "/metrics/slis",
                  "/openapi/v2",
                  "/openapi/v3",
                  "/openid/v1/jwks",
                  "/readyz",
                  "/version"};
  JsonObject out;
  out["paths"] = std::move(paths);
  return out;
}

}  // namespace mk::apiserver
