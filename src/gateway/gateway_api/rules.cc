#include "gateway_api/rules.h"

#include <algorithm>

#include "mk/api/duration.h"
#include "mk/base/strings.h"
#include "table/changes.h"

namespace mk::gateway {

using api::Json;
using api::Object;

namespace {

Fault unsupported(const std::string& what) {
  return {"UnsupportedValue", what};
}

Fault judge_filters(const Json& filters, bool of_backend) {
  static const std::set<std::string_view> kKnown{
      "CORS",      "RequestHeaderModifier", "RequestMirror", "RequestRedirect", "ResponseHeaderModifier",
      "URLRewrite"};
  for (const Json& filter : api::list(filters, "filters")) {
    const auto type = api::str(filter, "type");
    if (kKnown.count(type) == 0 || (of_backend && type == "CORS"))
      return unsupported("unsupported filter type " + std::string(type) +
                         (of_backend ? " for a backend" : ""));
    for (const char* change : {"requestHeaderModifier", "responseHeaderModifier"})
      for (const char* list : {"set", "add"})
        for (const Json& header : api::list(filter, std::string(change) + "." + list))
          if (is_framing(api::str(header, "name")))
            return unsupported("no filter can set the header " + std::string(api::str(header, "name")));
  }
  return {};
}

bool is_pattern(const Json& match) {
  return api::str(match, "type") == "RegularExpression";
}

// The path of a call is that of its service and method.
void read_method(const Json& method, Route& out) {
  const std::string service(api::str(method, "service")), name(api::str(method, "method"));
  if (!is_pattern(method) && !service.empty()) {
    out.path = "/" + service + (name.empty() ? "" : "/" + name);
    if (!name.empty()) out.type = Route::Path::kExact;
    return;
  }
  const auto either = [](const std::string& text) { return text.empty() ? "[^/]+" : "(?:" + text + ")"; };
  out.path = "/" + either(service) + "/" + either(name);
  out.type = Route::Path::kPattern;
}

void read_path(const Json& match, Route& out) {
  const auto type = api::str(match, "path.type");
  out.path = api::str(match, "path.value", "/");
  if (type == "Exact") out.type = Route::Path::kExact;
  if (type == "RegularExpression") out.type = Route::Path::kPattern;
}

// Reads the rules one after the other.
class RuleReader {
 public:
  RuleReader(const std::string& kind, const Object& route, const Policies& policies,
             const GatewayWorld& world)
      : kind_(kind), route_(route), policies_(policies), world_(world) {}

  void read(const Json& rule) {
    for (const char* field : {"retry", "sessionPersistence"})
      if (api::find(rule, field) != nullptr)
        refuse(unsupported(std::string("there is no ") + field + " here"));
    refuse(judge_filters(rule, false));
    Route route;
    route.name = to_lower(kind_) + "/" + route_.key().str();
    route.limit_ms = limit_of(rule);
    if (const Json* filters = api::find(rule, "filters")) route.filters = *filters;
    route.mirrors = read_mirrors_of(rule);
    for (const Json& ref : api::list(rule, "backendRefs")) {
      if (world_.budget->is_exceeded()) return;
      refuse(judge_filters(ref, true));
      Backend backend = find(ref);
      backend.weight = api::num(ref, "weight", 1);
      if (const Json* filters = api::find(ref, "filters")) backend.filters = *filters;
      backend.mirrors = read_mirrors_of(ref);
      route.backends.push_back(std::move(backend));
    }
    const api::JsonArray& matches = api::list(rule, "matches");
    if (matches.empty()) rules_.routes.push_back(route);
    const std::size_t bytes = route_bytes(route);
    for (const Json& match : matches)
      if (world_.budget->read(bytes)) rules_.routes.push_back(read_match(match, route));
  }
  Rules finish() { return std::move(rules_); }

 private:
  void refuse(Fault fault) {
    if (fault && !rules_.unsupported) rules_.unsupported = std::move(fault);
  }

  std::shared_ptr<const re2::RE2> read_pattern(const std::string& text) {
    auto out = make_pattern(text);
    if (!out) refuse(unsupported("\"" + text + "\" is not a valid RE2 regular expression"));
    return out;
  }

  static std::int64_t limit_of(const Json& rule) {
    std::int64_t out = 0;
    // A request is mostly one try: the stricter limit is for all of it.
    for (const char* each : {"timeouts.request", "timeouts.backendRequest"}) {
      const auto limit = api::parse_duration(api::str(rule, each));
      if (limit && (*limit > 0 || out == 0))
        out = *limit == 0 ? -1 : std::max<std::int64_t>(*limit / 1'000'000, 1);
    }
    return out;
  }

  // A Service, wherever a route refers to one.
  Backend find(const Json& ref) {
    const Reference reference{kind_,
                              std::string(route_.ns()),
                              std::string(api::str(ref, "group")),
                              std::string(api::str(ref, "kind", "Service")),
                              std::string(api::str(ref, "namespace", route_.ns())),
                              std::string(api::str(ref, "name"))};
    const api::Key key(reference.ns, reference.name);
    Backend out;
    out.broken = true;
    if (!reference.group.empty() || reference.kind != "Service") {
      rules_.unresolved = {"InvalidKind", "a backend must be a Service, not a " + reference.kind};
      return out;
    }
    if (!is_granted(world_.all("ReferenceGrant"), reference)) {
      rules_.unresolved = {
          "RefNotPermitted",
          "no ReferenceGrant in the target namespace permits the use of Service " + key.str()};
      return out;
    }
    const PortReference port(api::num(ref, "port"));
    out = find_backend(key, port, world_.world);
    if (out.broken) {
      rules_.unresolved = {"BackendNotFound", "Service or port not found: " + key.str()};
      return out;
    }
    if (kind_ == "GRPCRoute") out.protocol = net::Protocol::kHttp2;
    policies_.apply(key, port, out);
    rules_.services.insert(key);
    return out;
  }

  std::vector<Mirror> read_mirrors_of(const Json& filters) {
    std::vector<Mirror> out;
    for (const Json& filter : api::list(filters, "filters")) {
      const Json* mirror = api::find(filter, "requestMirror");
      const Json* ref = mirror == nullptr ? nullptr : api::find(*mirror, "backendRef");
      if (ref == nullptr) continue;
      Mirror one{find(*ref)};
      if (api::find(*mirror, "percent") != nullptr) {
        one.part = api::num(*mirror, "percent");
        one.of = 100;
      } else if (const Json* fraction = api::find(*mirror, "fraction")) {
        one.part = api::num(*fraction, "numerator");
        one.of = api::num(*fraction, "denominator", 100);
      }
      out.push_back(std::move(one));
    }
    return out;
  }

  Route read_match(const Json& match, Route out) {
    if (kind_ == "GRPCRoute") {
      if (const Json* method = api::find(match, "method")) read_method(*method, out);
    } else {
      read_path(match, out);
      out.method = api::str(match, "method");
    }
    if (out.type == Route::Path::kPattern) out.pattern = read_pattern(out.path);
    for (const bool in_query : {false, true}) {
      for (const Json& each : api::list(match, in_query ? "queryParams" : "headers")) {
        Value value{in_query, std::string(api::str(each, "name")), std::string(api::str(each, "value")),
                    nullptr};
        if (is_pattern(each)) value.pattern = read_pattern(value.value);
        out.values.push_back(std::move(value));
      }
    }
    return out;
  }

  const std::string& kind_;
  const Object& route_;
  const Policies& policies_;
  const GatewayWorld& world_;
  Rules rules_;
};

}  // namespace

Rules read_rules(const std::string& kind, const Object& route, const Policies& policies,
                 const GatewayWorld& world) {
  RuleReader reader(kind, route, policies, world);
  for (const Json& rule : api::list(route.json(), "spec.rules")) reader.read(rule);
  return reader.finish();
}

}  // namespace mk::gateway
