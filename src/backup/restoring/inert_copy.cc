#include "restoring/inert_copy.h"

#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/api/editors/appsv1.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/editors/networkingv1.h"
#include "mk/api/places.h"
#include "restoring/object_rules.h"

namespace mk::backup {
namespace {

namespace corev1 = api::corev1;
// The other controllers have their template at the same place.
using Templated = api::appsv1::Deployment;

constexpr char kSourceRangesAnnotation[] = "service.beta.kubernetes.io/load-balancer-source-ranges";

corev1::PodTemplateSpec template_of(std::string_view resource, const api::Object& workload) {
  return resource == "pods" ? api::view_of<corev1::PodTemplateSpec>(workload)
                            : api::view_of<Templated>(workload).spec().template_();
}

bool has_host_port(api::List<corev1::Container> containers) {
  for (const corev1::Container container : containers)
    for (const corev1::ContainerPort port : container.ports())
      if (port.host_port() != 0) return true;
  return false;
}

// The template of these kinds can change later, when the copy is activated.
bool has_mutable_template(std::string_view resource) {
  return stage_of_resource(resource) == ObjectStage::kWorkloads && resource != "pods" &&
         !resource.ends_with(".batch");
}

// The kubelet sends these requests from the node.
bool names_other_host(corev1::Container container) {
  const auto names_host = [](auto action) {
    return !action.http_get().host().empty() || !action.tcp_socket().host().empty();
  };
  return names_host(container.lifecycle().post_start()) || names_host(container.lifecycle().pre_stop()) ||
         names_host(container.startup_probe()) || names_host(container.liveness_probe()) ||
         names_host(container.readiness_probe());
}

// A NetworkPolicy does not confine these ways out of a pod.
std::string why_not_confined(corev1::PodTemplateSpec pod) {
  if (pod.spec().host_network()) return "it would use the network of its node";
  if (pod.spec().host_pid() || pod.spec().host_ipc()) return "it would reach the processes of its node";
  for (const auto containers : {pod.spec().containers(), pod.spec().init_containers()})
    for (const corev1::Container container : containers) {
      if (container.security_context().privileged().value_or(false)) return "it would be privileged";
      if (names_other_host(container)) return "a hook or a probe of it would connect to another host";
    }
  if (!pod.metadata().annotations()["k8s.v1.cni.cncf.io/networks"].empty())
    return "it would use a second network";
  for (const corev1::Volume volume : pod.spec().volumes()) {
    const bool is_own = volume.persistent_volume_claim() || volume.ephemeral() || volume.empty_dir() ||
                        volume.config_map() || volume.secret() || volume.projected() ||
                        volume.downward_api() || volume.image();
    if (!is_own && !volume.host_path())
      return "it would use the original's volume " + std::string(volume.name());
    // Devices and sockets can be written to through a read-only mount too.
    const std::string path = api::places::normal_path(volume.host_path().path());
    for (const std::string_view directory : {"/dev", "/run", "/var/run"})
      if (volume.host_path() && (path == "/" || api::places::lies_within(path, directory) ||
                                 api::places::lies_within(directory, path)))
        return "it would use " + path + " of its node";
  }
  return "";
}

// Calls `change` for each port of each container, with the container's name.
template <class Change>
void edit_ports(api::Draft<Templated>& draft, Templated workload, Change change) {
  const auto edit = [&change](corev1::Container container, auto editor) {
    if (!container.ports()) return;
    editor.ports().for_each([&](corev1::ContainerPort port, api::Editor<corev1::ContainerPort> own) {
      change(container.name(), port, own);
    });
  };
  draft.spec().template_().spec().containers().for_each(edit);
  if (workload.spec().template_().spec().init_containers())
    draft.spec().template_().spec().init_containers().for_each(edit);
}

corev1::ContainerPort find_port(corev1::PodSpec pod, std::string_view container_name,
                                corev1::ContainerPort like) {
  for (const auto containers : {pod.containers(), pod.init_containers()})
    for (const corev1::Container container : containers)
      for (const corev1::ContainerPort port : container.ports())
        if (container.name() == container_name && port.container_port() == like.container_port() &&
            port.protocol() == like.protocol())
          return port;
  return {};
}

// The API refuses these fields in a Service that is not published.
void copy_publication(api::Draft<corev1::Service>& to, corev1::Service from) {
  const corev1::ServiceSpec spec = from.spec();
  to.spec().load_balancer_source_ranges().set(spec.load_balancer_source_ranges());
  api::set_unless_empty(to.spec().load_balancer_class(), spec.load_balancer_class());
  api::set_unless_empty(to.metadata().annotations()[kSourceRangesAnnotation],
                        from.metadata().annotations()[kSourceRangesAnnotation]);
  to.spec().external_traffic_policy().erase();
  if (const std::string_view policy = spec.external_traffic_policy().text(); !policy.empty())
    to.spec().external_traffic_policy().set_text(policy);
  to.spec().allocate_load_balancer_node_ports().erase();
  if (!spec.allocate_load_balancer_node_ports().value_or(true))
    to.spec().allocate_load_balancer_node_ports().set(false);
}

}  // namespace

api::Object isolation_policy() {
  using api::networkingv1::PolicyType;
  api::Draft<api::networkingv1::NetworkPolicy> out;
  out.set_kind();
  out.metadata().name().set(kIsolationPolicy);
  out.spec().pod_selector().create();
  out.spec().policy_types().append().set(PolicyType::kIngress);
  out.spec().policy_types().append().set(PolicyType::kEgress);
  out.spec().ingress().append().from().append().pod_selector().create();
  out.spec().egress().append().to().append().pod_selector().create();
  return out.finish();
}

std::string why_not_inert(std::string_view resource, const api::Object& saved) {
  const ObjectStage stage = stage_of_resource(resource);
  if (resource == "cronjobs.batch") return "an inert copy has no schedule";
  if (resource == "ingresses.networking.k8s.io") return "an inert copy has no route";
  // Policies add up, so each could only open the copy.
  if (resource == "networkpolicies.networking.k8s.io") return "an inert copy has only its own policy";
  if (stage == ObjectStage::kCustom) return "its controller would act outside the inert copy";
  if (stage != ObjectStage::kWorkloads) return "";
  const corev1::PodTemplateSpec pod = template_of(resource, saved);
  std::string why = why_not_confined(pod);
  const bool has_port = has_host_port(pod.spec().containers()) || has_host_port(pod.spec().init_containers());
  if (why.empty() && has_port && !has_mutable_template(resource)) why = "it would take a port of its node";
  return why.empty() ? why : why + ", which an inert copy must not";
}

api::Object inert_form(std::string_view resource, const api::Object& renewed) {
  if (resource == "services" && is_published_service(renewed)) {
    api::Draft<corev1::Service> out(renewed);
    copy_publication(out, corev1::Service());
    out.spec().type().set(corev1::ServiceType::kClusterIp);
    out.metadata().annotations()[kInertCopy].set("true");
    return out.finish();
  }
  if (!has_mutable_template(resource)) return renewed;
  const auto workload = api::view_of<Templated>(renewed);
  const corev1::PodSpec pod = workload.spec().template_().spec();
  if (!has_host_port(pod.containers()) && !has_host_port(pod.init_containers())) return renewed;
  api::Draft out(workload);
  edit_ports(out, workload, [](std::string_view, corev1::ContainerPort, auto editor) {
    editor.host_port().erase();
    editor.host_ip().erase();
  });
  out.metadata().annotations()[kInertCopy].set("true");
  return out.finish();
}

api::Object active_form(std::string_view resource, const api::Object& present, const api::Object& saved) {
  if (resource == "services") {
    api::Draft<corev1::Service> out(present);
    copy_publication(out, saved);
    out.spec().type().set(corev1::Service(saved).spec().type());
    out.metadata().annotations()[kInertCopy].erase();
    return out.finish();
  }
  const auto workload = api::view_of<Templated>(present);
  const corev1::PodSpec original = template_of(resource, saved).spec();
  api::Draft out(workload);
  edit_ports(out, workload, [original](std::string_view container, corev1::ContainerPort port, auto editor) {
    const corev1::ContainerPort former = find_port(original, container, port);
    if (former.host_port() == 0) return;
    editor.host_port().set(former.host_port());
    api::set_unless_empty(editor.host_ip(), former.host_ip());
  });
  out.metadata().annotations()[kInertCopy].erase();
  return out.finish();
}

bool is_in_inert_form(std::string_view resource, const api::Object& present) {
  return (resource == "services" || has_mutable_template(resource)) && present.find_annotation(kInertCopy);
}

}  // namespace mk::backup
