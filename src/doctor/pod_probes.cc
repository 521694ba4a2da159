#include <fmt/format.h>

#include "mk/base/strings.h"
#include "pod_causes.h"
#include "rules.h"

namespace mk::doctor {
namespace {

api::IntOrString port_of(corev1::Probe probe) {
  return probe.http_get() ? probe.http_get().port() : probe.tcp_socket().port();
}

// Arguments and queries may hold a password.
std::string probe_text(corev1::Probe probe) {
  if (probe.exec()) return excerpt(probe.exec().command().front());
  if (probe.grpc()) return fmt::format("gRPC at port {}", probe.grpc().port());
  const auto port = port_of(probe);
  const std::string_view path = probe.http_get().path();
  return fmt::format("{} at port {}",
                     probe.http_get() ? "GET " + excerpt(path.substr(0, path.find('?'))) : "TCP",
                     port.integer() ? std::to_string(*port.integer()) : std::string(port.string()));
}

std::optional<Advice> allow_slow_start(const PodCase& pod, corev1::Probe liveness) {
  api::Json startup = liveness.as_value().parse();
  api::set(startup, "failureThreshold", 300 / std::clamp<std::int64_t>(liveness.period_seconds(), 1, 100));
  if (api::is_sidecar(pod.container())) return std::nullopt;
  std::size_t index = 0;
  for (const auto each : template_of(workload_of(pod.cluster, pod.object)).spec().containers()) {
    if (each.name() == pod.status.name() && !each.startup_probe())
      return add_to_pod_spec(pod.cluster, pod.object, fmt::format("/containers/{}/startupProbe", index),
                             std::move(startup),
                             conditional("if the program only starts slowly: gives it 5 minutes"));
    ++index;
  }
  return std::nullopt;
}

// Whether a Service sends the pod's clients to that port.
bool is_target_port(const PodCase& pod, std::int64_t port) {
  return std::ranges::any_of(pod.cluster.in_namespace("services", pod.object.ns()),
                             [&](corev1::Service service) {
                               return !service.spec().selector().empty() &&
                                      has_labels(pod.pod().metadata().labels(), service.spec().selector()) &&
                                      service.spec().ports().find_if(
                                          [port](auto each) { return each.target_port().integer() == port; });
                             });
}

void add_port_facts(const PodCase& pod, std::string_view type, corev1::Probe probe, Explanation& out) {
  std::int64_t port = port_of(probe).integer().value_or(0);
  std::set<std::int64_t> declared;
  for (const auto each : pod.container().ports()) {
    declared.insert(each.container_port());
    if (port == 0 && each.name() == port_of(probe).string()) port = each.container_port();
  }
  const Listeners listeners = listeners_of(pod.cluster, pod.pod()).value_or(Listeners());
  // The listeners of a pod with several containers may be another container's.
  const bool knows_listeners = !listeners.reachable.empty() && has_one_program(pod.pod());
  const auto& served = knows_listeners ? listeners.reachable : declared;
  if (listeners.loopback.contains(port)) {
    out.what += "; the program listens on that port only at 127.0.0.1, and must listen at 0.0.0.0";
  } else if (!served.empty() && !served.contains(port) && !declared.contains(port)) {
    out.what +=
        fmt::format("; the container {} {}", knows_listeners ? "listens on" : "declares", ports_text(served));
    // A program may open a port for metrics long before the one that it is probed on.
    const bool is_proven = knows_listeners && served == declared && !is_target_port(pod, port);
    if (served.size() == 1)
      out.advice =
          replace_value(
              pod.cluster, pod.object,
              {{"Probe/httpGet/port", "Probe/tcpSocket/port"}, port, *served.begin(), pod.status.name()},
              is_proven ? proven("probes that port")
                        : conditional("if that is the application's port: probes it"))
              .value_or(out.advice);
  } else if (type != "Readiness") {
    out.what +=
        fmt::format("; the probe gives the program about {} s to listen",
                    probe.initial_delay_seconds() + probe.period_seconds() * probe.failure_threshold());
    if (!pod.container().startup_probe()) out.advice = allow_slow_start(pod, probe).value_or(out.advice);
  }
}

// `type` is spelled as in the kubelet's events.
Explanation explain_probe(const PodCase& pod, std::string_view type, corev1::Probe probe) {
  const auto event =
      pod.warnings.newest(pod.object, "Unhealthy", fmt::format("{} probe", type), pod.status.name());
  const std::string_view error = between(event.message(), ": ", "\n");
  Explanation out{fmt::format("its {} probe ({}) fails", to_lower(type), probe_text(probe)),
                  describe(pod.object)};
  // The error of a command is its output.
  const bool may_be_secret = probe.exec() || contains(probe.http_get().path(), "?");
  if (!error.empty() && may_be_secret) out.output = "the probe says " + quoted_text(error);
  if (!error.empty() && !may_be_secret) out.what += ": " + quoted_text(error);
  const bool probes_pod = probe.http_get().host().empty() && probe.tcp_socket().host().empty();
  if (port_of(probe) && probes_pod && contains(to_lower(error), "refused"))
    add_port_facts(pod, type, probe, out);
  if (const Explanation log = quote_log(pod);
      out.advice.kind == Advice::Kind::kNextStep && !log.output.empty())
    out = {out.what + log.what, log.advice, out.output + (out.output.empty() ? "" : "; ") + log.output};
  return out;
}

}  // namespace

std::optional<Explanation> explain_probe_kill(const PodCase& pod, corev1::ContainerStateTerminated ended) {
  if (!pod.container().liveness_probe() && !pod.container().startup_probe()) return std::nullopt;
  const auto kill = pod.kills.newest(pod.object, "Killing", " probe", pod.status.name());
  // Events are rate-limited, so the last kill may have none. These codes follow SIGTERM and SIGKILL.
  const bool fits = ended.exit_code() == 0 || ended.exit_code() == 137 || ended.exit_code() == 143;
  if (!kill || (!fits && last_seen(kill) < ended.started_at())) return std::nullopt;
  Explanation out = contains(kill.message(), "startup probe")
                        ? explain_probe(pod, "Startup", pod.container().startup_probe())
                        : explain_probe(pod, "Liveness", pod.container().liveness_probe());
  out.what = pod.name() + " is killed and restarted, because " + out.what;
  return out;
}

Explanation explain_not_ready(const PodCase& pod) {
  const bool is_starting = pod.container().startup_probe() && !pod.status.started().is_true();
  const auto probe = is_starting ? pod.container().startup_probe() : pod.container().readiness_probe();
  if (!probe) return {pod.name() + " runs and is not ready", describe(pod.object)};
  Explanation out = explain_probe(pod, is_starting ? "Startup" : "Readiness", probe);
  out.what = pod.name() + " is not ready, because " + out.what;
  return out;
}

}  // namespace mk::doctor
