#include "mk/compose/manifests.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/editors/corev1.h"
#include "mk/api/editors/networkingv1.h"
#include "mk/api/gateway_service.h"
#include "mk/base/ip.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "mk/volumes/local_path.h"
#include "objects/workload.h"

namespace mk::compose {
namespace {

namespace corev1 = api::corev1;
namespace networkingv1 = api::networkingv1;

using Targets = std::set<std::pair<int, std::string>>;  // the container's ports with their protocols

// Without a cluster IP, the name leads to the pod itself, so every port answers. Docker resolves it as soon
// as the container runs.
api::Object address_of(const Project& project, const Service& service) {
  api::Draft<corev1::Service> out;
  out.set_kind();
  set_identity(out.metadata(), object_name(service.name), project, &service);
  if (!service.aliases.empty())
    out.metadata().annotations()[api::docker::kAliases].set(
        join({service.aliases.begin(), service.aliases.end()}, ","));
  out.spec().cluster_ip().set("None");
  out.spec().publish_not_ready_addresses().set(true);
  out.spec().selector()[kServiceLabel].set(object_name(service.name));
  // Only an Ingress needs the ports, and an EndpointSlice has room for a hundred.
  constexpr std::size_t kListedMax = 100;
  Targets targets;
  for (const Port& port : service.ports)
    if (targets.size() < kListedMax) targets.emplace(port.target, port.protocol);
  for (const auto& [number, protocol] : targets) {
    const auto port = out.spec().ports().append();
    port.name().set(fmt::format("{}-{}", to_lower(protocol), number));
    port.port().set(number);
    port.protocol().set_text(protocol);
  }
  return out.finish();
}

void add_network_peers(const Service& service,
                       const api::Editor<api::List<networkingv1::NetworkPolicyPeer>>& peers) {
  for (const std::string& network : service.networks)
    peers.append()
        .pod_selector()
        .match_labels()[fmt::format("{}{}", kNetworkLabel, object_name(network))]
        .set("true");
}

// The node itself always reaches a pod, which is enough for a port at 127.0.0.1.
void admit_published_ports(const Service& service,
                           const api::Editor<networkingv1::NetworkPolicySpec>& policy) {
  Targets targets;
  for (const Port& port : service.ports)
    if (port.published != 0 && !IpAddress::parse(port.address).value_or(IpAddress()).is_loopback())
      targets.emplace(port.target, port.protocol);
  if (targets.empty()) return;
  const auto rule = policy.ingress().append();
  for (const auto& [number, protocol] : targets) {
    const auto port = rule.ports().append();
    port.port().set(number);
    port.protocol().set_text(protocol);
  }
}

api::Object policy_of(const Project& project, const Service& service) {
  api::Draft<networkingv1::NetworkPolicy> out;
  out.set_kind();
  set_identity(out.metadata(), object_name(service.name), project, &service);
  out.spec().pod_selector().match_labels()[kServiceLabel].set(object_name(service.name));
  out.spec().policy_types().append().set_text("Ingress");
  const bool is_internal = std::ranges::includes(project.internal_networks, service.networks);
  if (is_internal) out.spec().policy_types().append().set_text("Egress");
  // A rule without peers would admit everybody.
  if (service.networks.empty()) return out.finish();
  if (is_internal) add_network_peers(service, out.spec().egress().append().to());
  const auto peers = out.spec().ingress().append().from();
  add_network_peers(service, peers);
  // The gateway connects only for an Ingress that the owner adds.
  const auto gateway = peers.append();
  gateway.namespace_selector().match_labels()["kubernetes.io/metadata.name"].set(api::kGatewayNamespace);
  gateway.pod_selector().match_labels()["k8s-app"].set(api::kGatewayService);
  admit_published_ports(service, out.spec());
  return out.finish();
}

// Text stays readable, and may have the variables of a site.
api::Object with_plain_values(const api::Object& secret) {
  api::Draft<corev1::Secret> out(secret);
  out.data().erase();
  for (const auto& [key, encoded] : corev1::Secret(secret).data()) {
    const std::string value = base64_decode(encoded).value_or("");
    is_valid_utf8(value) ? out.string_data()[key].set(value) : out.data()[key].set(encoded);
  }
  return out.finish();
}

void append_document(const api::Object& object, std::string& out) {
  out += "---\n" + api::to_yaml(api::Value(object.index()).parse());
}

}  // namespace

std::string built_image_name(const Project& project, const Service& service) {
  return fmt::format("{}-{}", object_name(project.name), object_name(service.name));
}

api::Object claim_object(const Project& project, const Claim& claim) {
  api::Draft<corev1::PersistentVolumeClaim> out;
  out.set_kind();
  set_identity(out.metadata(), claim.name, project, nullptr);
  if (!claim.source.empty()) out.metadata().annotations()[kSourceAnnotation].set(claim.source);
  if (!claim.directory.empty())
    out.metadata().annotations()[api::places::kAwaitsAdoption].set(claim.directory);
  out.spec().access_modes().append().set(corev1::PersistentVolumeAccessMode::kReadWriteOnce);
  // The class does not enforce the size, and Docker's volumes have none.
  out.spec().resources().requests()["storage"].set(api::Quantity::parse("1Gi").value());
  out.spec().storage_class_name().set(volumes::localpath::kClassName);
  return out.finish();
}

Result<Manifests> make_manifests(const Project& project, const Site& site) {
  MK_ASSIGN(const Storage storage, plan_storage(project, site));
  api::Draft<corev1::Namespace> space;
  space.set_kind();
  set_identity(space.metadata(), object_name(project.name), project, nullptr);
  space.metadata().ns().erase();
  Manifests out{space.finish(), storage.claims, {}, storage.notes};
  for (const Service& service : project.services) {
    Unit& unit = out.units.emplace_back();
    unit.service = &service;
    if (!service.networks.empty()) unit.network.push_back(address_of(project, service));
    if (!service.has_host_network) unit.network.push_back(policy_of(project, service));
    MK_TRY(add_workload(project, storage, unit));
  }
  return out;
}

std::string to_text(const Project& project, const Manifests& manifests, SecretValues secrets) {
  std::string out;
  append_document(manifests.space, out);
  for (const Claim& claim : manifests.claims) {
    if (claim.is_external)
      out += fmt::format("# The claim {} is external, so you must create it.\n", claim.name);
    else
      append_document(claim_object(project, claim), out);
    if (!claim.directory.empty())
      out += fmt::format("# This claim waits for `mk volume adopt {}/{} NODE DIRECTORY`.\n",
                         manifests.space.name(), claim.name);
  }
  for (const Unit& unit : manifests.units) {
    for (const api::Object& each : unit.network) append_document(each, out);
    for (const api::Object& each : unit.secrets) {
      if (secrets == SecretValues::kPrinted)
        append_document(with_plain_values(each), out);
      else
        out += fmt::format("# The Secret {} is left out; --with-secrets prints it.\n", each.name());
    }
    append_document(unit.workload, out);
  }
  return out;
}

}  // namespace mk::compose
