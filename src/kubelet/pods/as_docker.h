#pragma once

#include "env/environment.h"
#include "mk/api/docker_options.h"
#include "pods/pod_context.h"
#include "volumes/pod_volumes.h"

// Applies the options of mk/api/docker_options.h to a container.
namespace mk::kubelet {

// The pod in which the container has a mount for each of the image's VOLUMEs, in place of the mount at
// kImageVolumesPath. Those paths are added to `options.filled`.
api::Object with_image_volumes(const api::Object& pod, std::string_view container,
                               const std::vector<std::string>& paths, api::docker::Options& options);

// `config` must be complete otherwise. `variables` are those of the container's spec.
Result<void> apply_docker_options(const PodContext& context, corev1::Pod pod,
                                  const api::docker::Options& options, const Variables& variables,
                                  ContainerConfig& config);

// Docker refuses a port at which a program of the machine listens, whereas a host port would hide that
// program. Blocking.
Result<void> check_ports_free(const std::vector<PortMapping>& ports,
                              const std::vector<std::string>& cluster_dns);

}  // namespace mk::kubelet
