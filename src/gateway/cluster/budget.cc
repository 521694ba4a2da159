#include "cluster/budget.h"

#include <algorithm>

#include "mk/base/fault.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kRouteBytes = 1024, kBackendBytes = 512, kItemBytes = 64, kWatchBytes = 16 << 10;
constexpr std::size_t kTextCopies = 3;  // in the table, in its JSON text and in the text that was last sent

std::size_t filter_bytes(const api::Json& filters) {
  constexpr std::size_t kParsedFactor = 8;
  return filters.is_null() ? 0 : kParsedFactor * api::to_json(filters).size();
}

std::size_t backend_bytes(const Backend& backend) {
  const Affinity& affinity = backend.affinity;
  std::size_t out = kBackendBytes + filter_bytes(backend.filters) +
                    kTextCopies * (affinity.cookie.size() + affinity.attributes.size() +
                                   affinity.hash_by.size() + backend.host.size());
  for (const Mirror& each : backend.mirrors) out += backend_bytes(each.to);
  return out;
}

}  // namespace

std::size_t route_bytes(const Route& route) {
  std::size_t text = route.host.size() + route.path.size() + route.name.size() + route.tenant.size();
  // A parsed rule has a node of about 200 bytes for each matcher.
  std::size_t out = kRouteBytes + 32 * route.rule_text.size() + filter_bytes(route.filters) +
                    kItemBytes * (route.steps.size() + route.values.size() + route.elsewhere.size());
  for (const Value& each : route.values) text += each.name.size() + each.value.size();
  for (const std::string& each : route.elsewhere) text += each.size();
  for (const auto& each : route.allowed_clients) out += kItemBytes * each.size();
  for (const auto* list : {&route.backends, &route.auth_servers})
    for (const Backend& each : *list) out += backend_bytes(each);
  for (const Mirror& each : route.mirrors) out += backend_bytes(each.to);
  return out + kTextCopies * text;
}

std::size_t count_namespaces(std::initializer_list<const std::vector<api::Object>*> lists) {
  std::set<std::string_view> names;
  for (const auto* list : lists)
    for (const api::Object& each : *list) names.insert(each.ns());
  return names.size();
}

Shares::Shares(std::size_t total, std::size_t namespaces)
    : reserved_(total / 2 / std::max<std::size_t>(namespaces, 1)),
      common_max_(total / 4),
      common_left_(total / 2) {}

bool Shares::take(const std::string& ns, std::size_t bytes) {
  std::size_t& used = used_[ns];
  const std::size_t common = std::max(used + bytes, reserved_) - std::max(used, reserved_);
  if (used + bytes > reserved_ + common_max_ || common > common_left_) return false;
  common_left_ -= common;
  used += bytes;
  return true;
}

Budget::Budget(const World& world, std::size_t namespaces, std::size_t total)
    : world_(world),
      shares_(total, namespaces),
      patterns_([this](std::size_t bytes) { return keep(bytes); }) {
  world_.service = [this, &world](const api::Key& key) {
    return is_exceeded() ? api::Object() : charged(world.service(key));
  };
  world_.secret = [this, &world](const api::Key& key) {
    if (is_exceeded()) return api::Object();
    const api::Object found = world.secret(key);
    if (!found || corev1::Secret(found).type() != corev1::SecretType::kTls) watch("Secret " + key.str());
    return charged(found);
  };
  world_.config_map = [this, &world](const api::Key& key) {
    return watch("ConfigMap " + key.str()) ? charged(world.config_map(key)) : api::Object();
  };
  world_.endpoints = [this, &world](const EndpointSource& source) {
    if (const auto known = endpoints_.find(source); known != endpoints_.end()) return known->second;
    const Endpoints found = find_endpoints(source, world);
    if (!keep(2 * kItemBytes * found.size())) return Endpoints();
    return endpoints_[source] = found;
  };
}

std::optional<Diagnostic> Budget::run(const api::Object& object, const std::function<void()>& translate) {
  namespace_ = std::string(object.ns());
  object_bytes_ = 0;
  const std::string kind(object.kind());
  const auto done = contain("gateway", kind + " " + object.key().str(), translate);
  namespace_.reset();
  const std::string bound = std::exchange(exceeded_, ""), start = "This " + kind + " is not served";
  if (!done.ok())
    return Diagnostic{object, Diagnostic::Kind::kRefused, start + ": " + done.error().message(),
                      "InternalError"};
  if (bound.empty()) return std::nullopt;
  return Diagnostic{object, Diagnostic::Kind::kRefused,
                    start + ", because " + bound + ". Use fewer or smaller paths, expressions and Secrets",
                    "LimitExceeded"};
}

bool Budget::keep(std::size_t bytes) {
  if (!namespace_ || is_exceeded()) return !is_exceeded();
  object_bytes_ += bytes;
  if (object_bytes_ > kObjectMax) {
    exceeded_ =
        "it needs more than " + std::to_string(kObjectMax >> 20) + " MiB of the gateway's routing table";
  } else if (!shares_.take(*namespace_, bytes)) {
    exceeded_ = "its namespace has used its share of the gateway's routing table";
  }
  return !is_exceeded();
}

bool Budget::keep(Route& route) {
  for (auto* list : {&route.backends, &route.auth_servers})
    for (Backend& each : *list) share_proofs(each);
  for (Mirror& each : route.mirrors) share_proofs(each.to);
  return keep(route_bytes(route));
}

// The serving process holds a copy for each host.
bool Budget::keep(const Certificate& certificate) {
  const std::size_t size = certificate.pair.certificate_pem.size() + certificate.pair.key_pem.size();
  return keep(size * std::max<std::size_t>(certificate.hosts.size(), 1));
}

bool Budget::watch(const std::string& name) {
  if (watched_.contains(name)) return !is_exceeded();
  if (keep(kWatchBytes)) watched_.insert(name);
  return !is_exceeded();
}

api::Object Budget::charged(api::Object found) {
  return found && read(found.bytes().size()) ? std::move(found) : api::Object();
}

void Budget::share_proofs(Backend& backend) {
  for (Mirror& each : backend.mirrors) share_proofs(each.to);
  if (!backend.proof) return;
  const net::ServerProof& proof = *backend.proof;
  std::size_t size =
      proof.ca_pem.size() + proof.host.size() + proof.own_certificate_pem.size() + proof.own_key_pem.size();
  for (const std::string& each : proof.names) size += kItemBytes + each.size();
  if (!read(size)) return;
  if (const auto known = proofs_.find(proof); known != proofs_.end()) {
    backend.proof = known->second;
  } else if (keep(kBackendBytes + (kTextCopies + 1) * size)) {
    proofs_.emplace(proof, backend.proof);
  }
}

}  // namespace mk::gateway
