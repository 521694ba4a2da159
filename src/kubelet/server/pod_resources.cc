#include "server/pod_resources.h"

#include <fmt/format.h>

#include "cpus/cpu_assignments.h"
#include "devices/device_plugins.h"
#include "dra/dynamic_resources.h"
#include "mk/base/files.h"

namespace mk::kubelet {
namespace {

// A packed repeated field of varints.
std::string packed_cpus(const CpuSet& cpus) {
  api::protobuf::WireWriter out;
  for (const int cpu : cpus) out.varint(static_cast<std::uint64_t>(cpu));
  return out.take();
}

Message claim_message(const ClaimState& claim) {
  Message out;
  out.text(2, claim.name).text(3, claim.ns);
  for (const auto& [driver, devices] : claim.drivers) {
    for (const auto& device : devices) {
      Message resource;
      for (const auto& name : device.cdi_devices) {
        Message cdi;
        resource.message(1, cdi.text(1, name));
      }
      resource.text(2, driver).text(3, device.pool).text(4, device.name);
      if (device.share) resource.text(5, *device.share);
      out.message(4, resource);
    }
  }
  return out;
}

}  // namespace

Result<void> PodResourcesServer::start() {
  const std::string folder = context_.options.data_dir + "/pod-resources";
  MK_TRY(make_dirs(folder, 0750));
  MK_ASSIGN(server_,
            net::listen_grpc(context_.loop, folder + "/kubelet.sock",
                             [this](net::GrpcRequest request) { return on_request(std::move(request)); }));
  return ok();
}

rt::Task<> PodResourcesServer::stop() {
  if (server_) co_await server_->stop();
}

rt::Task<net::GrpcAnswer> PodResourcesServer::on_request(net::GrpcRequest request) {
  constexpr int kUnknown = 2, kUnimplemented = 12;
  const std::string& method = request.method;
  if (method == "/v1.PodResourcesLister/List") co_return net::GrpcAnswer{0, "", list(false).bytes()};
  if (method == "/v1alpha1.PodResourcesLister/List") co_return net::GrpcAnswer{0, "", list(true).bytes()};
  if (method == "/v1.PodResourcesLister/GetAllocatableResources")
    co_return net::GrpcAnswer{0, "", allocatable().bytes()};
  if (method != "/v1.PodResourcesLister/Get")
    co_return net::GrpcAnswer{kUnimplemented, "unknown method " + method, ""};
  const auto fields = Fields::parse(request.message);
  if (!fields) co_return net::GrpcAnswer{kUnknown, "the request is malformed", ""};
  const std::string name(fields->text(1)), ns(fields->text(2));
  const PodWorker* worker = pods_.find(ns, name);
  if (worker == nullptr)
    co_return net::GrpcAnswer{kUnknown, fmt::format("pod {} in namespace {} not found", name, ns), ""};
  Message answer;
  answer.message(1, of_pod(worker->pod(), false));
  co_return net::GrpcAnswer{0, "", answer.bytes()};
}

Message PodResourcesServer::list(bool alpha) const {
  Message out;
  for (const PodWorker* worker : pods_.workers())
    if (worker->holds_resources()) out.message(1, of_pod(worker->pod(), alpha));
  return out;
}

Message PodResourcesServer::allocatable() const {
  Message out;
  for (const auto& [resource, ids] : context_.devices->healthy())
    for (const auto& id : ids) add_devices(out, 1, resource, id, false);
  if (context_.cpus != nullptr) out.text(2, packed_cpus(context_.cpus->allocatable()));
  return out;
}

Message PodResourcesServer::of_pod(const api::Object& pod, bool alpha) const {
  Message out;
  out.text(1, pod.name()).text(2, pod.ns());
  for (const auto& container : all_containers(pod)) {
    const bool told =
        container.kind == ContainerKind::kRegular || (container.kind == ContainerKind::kSidecar && !alpha);
    if (told) out.message(3, of_container(pod, container.spec, alpha));
  }
  return out;
}

Message PodResourcesServer::of_container(const api::Object& pod, corev1::Container container,
                                         bool alpha) const {
  const std::string name(container.name());
  Message out;
  out.text(1, name);
  if (const Allotment* given = context_.devices->given(std::string(pod.uid()), name))
    for (const auto& [resource, ids] : given->ids)
      for (const auto& id : ids) add_devices(out, 2, resource, id, alpha);
  if (alpha) return out;
  if (context_.cpus != nullptr)
    out.text(3, packed_cpus(context_.cpus->exclusive(std::string(pod.uid()), name)));
  for (const ClaimState* claim : context_.claims->claims(pod, container))
    out.message(5, claim_message(*claim));
  return out;
}

// One entry for each NUMA node of the device.
void PodResourcesServer::add_devices(Message& out, std::uint32_t field, const std::string& resource,
                                     const std::string& id, bool alpha) const {
  const auto nodes = alpha ? std::vector<std::int64_t>() : context_.devices->numa_nodes(resource, id);
  for (std::size_t i = 0; i < std::max<std::size_t>(nodes.size(), 1); ++i) {
    Message devices;
    devices.text(1, resource).text(2, id);
    if (!nodes.empty()) {
      Message node, topology;
      devices.message(3, topology.message(1, node.number(1, nodes[i])));
    }
    out.message(field, devices);
  }
}

}  // namespace mk::kubelet
