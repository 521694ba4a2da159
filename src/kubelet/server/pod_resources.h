#pragma once

#include <memory>

#include "mk/net/grpc.h"
#include "plugins/message.h"
#include "pods/pod_manager.h"

namespace mk::kubelet {

// Which container has which devices and claims, for monitoring agents: podresources v1 (and v1alpha1's List)
// at <data dir>/pod-resources/kubelet.sock, for root alone. It also tells of exclusive CPUs.
class PodResourcesServer {
 public:
  // Both outlive it.
  PodResourcesServer(PodContext& context, const PodManager& pods) : context_(context), pods_(pods) {}
  Result<void> start();
  rt::Task<> stop();

 private:
  rt::Task<net::GrpcAnswer> on_request(net::GrpcRequest request);
  Message list(bool alpha) const;
  Message allocatable() const;
  Message of_pod(const api::Object& pod, bool alpha) const;
  Message of_container(const api::Object& pod, corev1::Container container, bool alpha) const;
  void add_devices(Message& out, std::uint32_t field, const std::string& resource, const std::string& id,
                   bool alpha) const;

  PodContext& context_;
  const PodManager& pods_;
  std::unique_ptr<net::GrpcServer> server_;
};

}  // namespace mk::kubelet
