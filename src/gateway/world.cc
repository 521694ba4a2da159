#include "world.h"

#include <algorithm>
#include <tuple>

#include "mk/api/endpoints.h"
#include "mk/api/secrets.h"
#include "mk/base/strings.h"

namespace mk::gateway {

using api::Json;
using api::Object;

namespace {

std::shared_ptr<const net::ServerProof> no_proof() {
  static const auto anybody =
      std::make_shared<const net::ServerProof>(net::ServerProof{true, "", "", {}, "", ""});
  return anybody;
}

}  // namespace

const Json* find_port(const Object& service, const Json& wanted) {
  const auto name = api::str(wanted, "name");
  const auto number = api::num(wanted, "number");
  for (const Json& port : api::list(service.json(), "spec.ports"))
    if (name.empty() ? api::num(port, "port") == number : api::str(port, "name") == name) return &port;
  return nullptr;
}

Backend find_backend(const api::Key& key, const Json& wanted, const World& world) {
  const Object service = world.service(key);
  const Json* port = service ? find_port(service, wanted) : nullptr;
  Backend out;
  out.broken = port == nullptr;
  if (out.broken) return out;
  // kubernetes.io/ws and all others are HTTP/1.1.
  const auto protocol = to_lower(api::str(*port, "appProtocol"));
  if (protocol == "kubernetes.io/h2c" || protocol == "h2c" || protocol == "grpc")
    out.protocol = net::Protocol::kHttp2;
  if (protocol == "https" || protocol == "kubernetes.io/wss") out.proof = no_proof();
  // The port of the pods is the one of the same name.
  out.source = {key, std::string(api::str(*port, "name"))};
  out.endpoints = find_endpoints(out.source, world);
  return out;
}

Endpoints find_endpoints(const EndpointSource& source, const World& world) {
  if (world.endpoints) return world.endpoints(source);
  auto out = api::ready_endpoints(world.slices(source.first), source.second);
  std::sort(out.begin(), out.end());
  return out;
}

std::optional<Certificate> find_certificate(const api::Key& key, const World& world) {
  return certificate_in(world.secret(key));
}

std::optional<Certificate> certificate_in(const Object& secret) {
  if (!secret) return std::nullopt;
  Certificate out;
  out.pair = pki::KeyPair(api::secret_value(secret, "tls.crt"), api::secret_value(secret, "tls.key"));
  const auto info = pki::parse_certificate(out.pair.certificate_pem);
  if (!info.ok() || !pki::key_matches(out.pair)) return std::nullopt;
  out.hosts = info->dns_names;
  return out;
}

bool is_older(const Object& one, const Object& other) {
  const auto age = [](const Object& object) {
    return std::tuple(object.text_at("metadata.creationTimestamp"), object.ns(), object.name());
  };
  return age(one) < age(other);
}

void sort_by_age(std::vector<Object>& objects) {
  std::sort(objects.begin(), objects.end(), is_older);
}

}  // namespace mk::gateway
