#pragma once

#include "framework/framework.h"

// One file per plugin; the names are Kubernetes' own.
namespace mk::scheduler::plugins {

std::unique_ptr<Plugin> make_node_unschedulable();
std::unique_ptr<Plugin> make_node_name();
std::unique_ptr<Plugin> make_node_declared_features();
std::unique_ptr<Plugin> make_taint_toleration();
std::unique_ptr<Plugin> make_node_affinity();
std::unique_ptr<Plugin> make_node_ports();
std::unique_ptr<Plugin> make_node_resources_fit(const DeviceBook* devices);
std::unique_ptr<Plugin> make_balanced_allocation();
std::unique_ptr<Plugin> make_pod_topology_spread();
std::unique_ptr<Plugin> make_inter_pod_affinity();
std::unique_ptr<Plugin> make_image_locality();
std::unique_ptr<Plugin> make_volume_binding(VolumeBook& book);
std::unique_ptr<Plugin> make_volume_restrictions(VolumeBook& book);
std::unique_ptr<Plugin> make_node_volume_limits(VolumeBook& book);
std::unique_ptr<Plugin> make_dynamic_resources(DeviceBook& book);

}  // namespace mk::scheduler::plugins
