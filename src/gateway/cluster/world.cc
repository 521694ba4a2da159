#include "cluster/world.h"

#include <algorithm>
#include <tuple>

#include "mk/api/any_object.h"
#include "mk/api/endpoints.h"
#include "mk/api/secrets.h"
#include "mk/base/strings.h"

namespace mk::gateway {

using api::Object;

namespace {

std::shared_ptr<const net::ServerProof> no_proof() {
  static const auto anybody =
      std::make_shared<const net::ServerProof>(net::ServerProof{true, "", "", {}, "", ""});
  return anybody;
}

}  // namespace

std::string PortReference::str() const {
  return api::to_json(name.empty() ? api::JsonObject{{"number", number}} : api::JsonObject{{"name", name}});
}

corev1::ServicePort find_port(const Object& service, const PortReference& wanted) {
  return corev1::Service(service).spec().ports().find_if([&wanted](auto port) {
    return wanted.name.empty() ? port.port() == wanted.number : port.name() == wanted.name;
  });
}

Backend find_backend(const api::Key& key, const PortReference& wanted, const World& world) {
  const Object service = world.service(key);
  const auto port = find_port(service, wanted);
  Backend out;
  out.broken = !port;
  if (out.broken) return out;
  // kubernetes.io/ws and all others are HTTP/1.1.
  const auto protocol = to_lower(port.app_protocol());
  if (protocol == "kubernetes.io/h2c" || protocol == "h2c" || protocol == "grpc")
    out.protocol = net::Protocol::kHttp2;
  if (protocol == "https" || protocol == "kubernetes.io/wss") out.proof = no_proof();
  // The port of the pods is the one of the same name.
  out.source = {key, std::string(port.name())};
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
    return std::tuple(api::metadata_of(object).creation_timestamp(), object.ns(), object.name());
  };
  return age(one) < age(other);
}

void sort_by_age(std::vector<Object>& objects) {
  std::sort(objects.begin(), objects.end(), is_older);
}

}  // namespace mk::gateway
