#pragma once

#include <string>

#include "mk/rt/loop.h"
#include "mk/runtime/runtime.h"
#include "view/pod_view.h"

namespace mk::kubelet {

enum class ActionOutcome {
  kSuccess,
  kFailure,
  kError,  // the action could not be run, which says nothing about the container
};

struct ActionResult {
  ActionOutcome outcome = ActionOutcome::kFailure;
  std::string output = {};   // what went wrong, for events
  std::string warning = {};  // what is odd about a success
};

struct ActionEnvironment {
  rt::Loop& loop;
  rt::Clock& clock;
  ContainerRuntime& containers;
};

// Annotation of a container in the runtime: a JSON list that replaces the command of its readiness probe. An
// empty one always succeeds.
inline constexpr const char* kReadinessCommandAnnotation = "mk.io/readiness-command";

// Where an action is aimed at.
struct ActionTarget {
  std::string container_id, pod_ip;
  corev1::Container container;                           // for named ports and variables
  std::optional<std::vector<std::string>> command = {};  // in place of that of an exec action
};

// Runs the exec, httpGet, tcpSocket or grpc of a probe. HTTP is redirected within the same host only; to
// elsewhere is a success too. HTTPS is not verified.
rt::Task<ActionResult> run_probe(ActionEnvironment environment, ActionTarget target, corev1::Probe probe,
                                 rt::Duration timeout);
// Runs the exec, httpGet or sleep of a lifecycle hook; the caller limits its time. Any HTTP status is a
// success.
rt::Task<ActionResult> run_lifecycle_hook(ActionEnvironment environment, ActionTarget target,
                                          corev1::LifecycleHandler hook);

// The headers and the request target of an httpGet action, as Kubernetes' kubelet sends them.
std::vector<std::pair<std::string, std::string>> http_action_headers(corev1::HTTPGetAction get,
                                                                     std::string_view user_agent);
std::string http_action_target(std::string_view path);

// A port number or the name of a container's port; 0: no such port.
int resolve_port(api::IntOrString port, corev1::Container container);

}  // namespace mk::kubelet
