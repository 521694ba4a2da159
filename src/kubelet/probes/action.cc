#include "probes/action.h"

#include <fmt/core.h>

#include "env/environment.h"
#include "mk/api/protobuf_wire.h"
#include "mk/base/ip.h"
#include "mk/base/strings.h"
#include "mk/base/url_parts.h"
#include "mk/base/version.h"
#include "mk/net/client.h"
#include "mk/net/grpc.h"

namespace mk::kubelet {

namespace {

using enum ActionOutcome;
enum class Purpose { kProbe, kHook };

// A probe's command may refer to those variables of the container that have a literal value.
Result<std::vector<std::string>> command_of(corev1::ExecAction exec, corev1::Container container,
                                            Purpose purpose) {
  Variables variables;
  for (const auto variable : container.env()) variables[std::string(variable.name())] = variable.value();
  ByteBudget budget("the probe's command", 8);
  std::vector<std::string> out;
  for (const auto word : exec.command()) {
    out.emplace_back(word);
    if (purpose == Purpose::kProbe) {
      MK_ASSIGN(out.back(), expand(word, variables, budget));
    }
  }
  return out;
}

rt::Task<ActionResult> run_exec(ActionEnvironment context, ActionTarget target, corev1::ExecAction exec,
                                rt::Duration timeout, Purpose purpose) {
  if (target.command && target.command->empty()) co_return ActionResult{kSuccess};
  auto argv = target.command ? *target.command : command_of(exec, target.container, purpose);
  if (!argv.ok()) co_return ActionResult{kError, argv.error().message()};
  auto result = co_await context.containers.exec_sync(target.container_id, std::move(*argv), timeout,
                                                      runtime::kExecOutputMax);
  if (!result.ok()) co_return ActionResult{kError, result.error().message()};
  if (result->timed_out)
    co_return ActionResult{kFailure,
                           fmt::format("command timed out after {}s",
                                       std::chrono::duration_cast<std::chrono::seconds>(timeout).count())};
  co_return ActionResult{result->exit_code == 0 ? kSuccess : kFailure, result->out + result->err};
}

const std::string kUserAgent = "kube-probe/" + std::string(kMajorMinor);
constexpr int kRedirectsMax = 10;
constexpr std::size_t kBodyMax = 10 << 10;  // of a redirect, for the event

net::Url first_url(corev1::HTTPGetAction get, const std::string& pod_ip, int port) {
  net::Url out;
  out.scheme = to_lower(get.scheme().value_or(corev1::URIScheme::kHttp).text());
  out.host = non_empty_or(get.host(), pod_ip);
  out.path = http_action_target(get.path());
  out.port = port;
  return out;
}

ActionResult invalid_port(api::IntOrString port) {
  const auto number = port.integer();
  return {kError, "invalid port " + (number ? std::to_string(*number) : std::string(port.string()))};
}

std::string origin(const net::Url& url) {
  return url.scheme + "://" + endpoint_text(url.host, url.port);
}

Result<net::Url> follow(const net::Url& from, const std::string& location) {
  if (!UrlParts(location).scheme.empty()) return net::parse_url(location);
  net::Url out = from;
  const std::string path = from.path.substr(0, from.path.find('?'));
  out.path = location.starts_with('/') ? location : path.substr(0, path.rfind('/') + 1) + location;
  return out;
}

struct HttpAnswer {
  int status = 0;
  std::string location, body;  // of redirects
};

rt::Task<Result<HttpAnswer>> ask_http(ActionEnvironment context, net::Url url, corev1::HTTPGetAction get,
                                      rt::Duration timeout, Purpose purpose) {
  net::ClientOptions options;
  options.base_url = origin(url);
  options.insecure = true;
  options.connect_timeout = options.request_timeout = timeout;
  MK_CO_ASSIGN(const auto client, net::make_http_client(context.loop, context.clock, options,
                                                        {limits::kNodeResponse, "probes"}));
  net::Request request("GET", url.path);
  const auto agent = purpose == Purpose::kProbe ? kUserAgent : "kube-lifecycle/" + std::string(kMajorMinor);
  for (auto& [name, value] : http_action_headers(get, agent))
    request.headers.add(std::move(name), std::move(value));
  // Only the head counts, but for what an event shows of a redirect.
  MK_CO_ASSIGN(const auto answer, co_await client->stream(std::move(request)));
  HttpAnswer out{answer->head().status, std::string(answer->head().headers.get("Location")), ""};
  while (out.status / 100 == 3 && out.body.size() < kBodyMax) {
    const auto part = co_await answer->read_some();
    if (!part.ok() || part->empty()) break;
    out.body += *part;
  }
  co_return out;
}

rt::Task<ActionResult> run_http(ActionEnvironment context, ActionTarget target, corev1::HTTPGetAction get,
                                rt::Duration timeout, Purpose purpose) {
  const int port = resolve_port(get.port(), target.container);
  if (port == 0) co_return invalid_port(get.port());
  net::Url url = first_url(get, target.pod_ip, port);
  for (int redirects = 0; redirects < kRedirectsMax; ++redirects) {
    const auto answer = co_await ask_http(context, url, get, timeout, purpose);
    if (!answer.ok())
      co_return ActionResult{
          kFailure, fmt::format("Get \"{}{}\": {}", origin(url), url.path, answer.error().message())};
    if (purpose == Purpose::kHook && answer->status / 100 != 3) co_return ActionResult{kSuccess};
    if (answer->status < 200 || answer->status >= 400)
      co_return ActionResult{kFailure, fmt::format("HTTP probe failed with statuscode: {}", answer->status)};
    if (answer->status < 300) co_return ActionResult{kSuccess, ""};
    auto next = follow(url, answer->location);
    if (answer->location.empty() || !next.ok() || next->host != url.host)
      co_return ActionResult{kSuccess, "", "Probe terminated redirects, Response body: " + answer->body};
    url = std::move(*next);
  }
  co_return ActionResult{kFailure, fmt::format("Get \"{}{}\": stopped after {} redirects", origin(url),
                                               url.path, kRedirectsMax)};
}

rt::Task<ActionResult> run_tcp(ActionEnvironment context, ActionTarget target, corev1::TCPSocketAction tcp,
                               rt::Duration timeout) {
  const int port = resolve_port(tcp.port(), target.container);
  if (port == 0) co_return invalid_port(tcp.port());
  std::string host(non_empty_or(tcp.host(), target.pod_ip));
  auto stream = co_await net::connect_tcp(context.clock, std::move(host), port, timeout);
  if (!stream.ok()) co_return ActionResult{kFailure, stream.error().message()};
  (*stream)->close();
  co_return ActionResult{kSuccess, ""};
}

// grpc.health.v1: a request is {1: service name}, an answer {1: status}, of which 1 is SERVING.
std::string health_request(std::string_view service) {
  api::protobuf::WireWriter out;
  if (!service.empty()) out.bytes(1, service);
  return out.take();
}

std::string_view health_name(const std::string& answer) {
  static constexpr std::string_view kNames[] = {"UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"};
  if (answer.empty()) return kNames[0];
  const auto status = answer.size() == 2 && answer[0] == 0x08 ? static_cast<unsigned char>(answer[1]) : 0u;
  return kNames[status < std::size(kNames) ? status : 0];
}

ActionResult health_result(const Result<net::GrpcAnswer>& answer, std::string_view service) {
  if (!answer.ok()) return {kFailure, "error: health rpc failed: " + answer.error().message()};
  constexpr int kUnimplemented = 12;
  if (answer->code == kUnimplemented)
    return {kFailure,
            "error: this server does not implement the grpc health protocol (grpc.health.v1.Health)"};
  if (answer->code != 0) return {kFailure, fmt::format("error: health rpc probe failed: {}", answer->text)};
  const auto name = health_name(answer->message);
  if (name == "SERVING") return {kSuccess, fmt::format("service healthy (service: \"{}\")", service)};
  return {kFailure, fmt::format("service unhealthy (responded with \"{}\")", name)};
}

rt::Task<ActionResult> run_grpc(ActionEnvironment context, ActionTarget target, corev1::GRPCAction grpc,
                                rt::Duration timeout) {
  const auto port = static_cast<int>(grpc.port());
  const auto service = grpc.service();
  const std::string service_at = endpoint_text(target.pod_ip, port);
  auto stream = co_await net::connect_tcp(context.clock, target.pod_ip, port, timeout);
  if (!stream.ok())
    co_return ActionResult{kFailure, fmt::format("timeout: failed to connect service \"{}\": {}", service_at,
                                                 stream.error().message())};
  net::GrpcCall call{service_at, "/grpc.health.v1.Health/Check", health_request(service), kUserAgent};
  const auto answer = co_await net::call_grpc(**stream, std::move(call));
  co_return health_result(answer, service);
}

rt::Task<> run_over_network(ActionEnvironment context, ActionTarget target, corev1::Probe probe,
                            rt::Duration timeout, ActionResult& out) {
  if (const auto http = probe.http_get())
    out = co_await run_http(context, target, http, timeout, Purpose::kProbe);
  else if (const auto tcp = probe.tcp_socket())
    out = co_await run_tcp(context, target, tcp, timeout);
  else if (const auto grpc = probe.grpc())
    out = co_await run_grpc(context, target, grpc, timeout);
  else
    out = ActionResult{kError, "the probe has none of exec, httpGet, tcpSocket and grpc"};
}

}  // namespace

rt::Task<ActionResult> run_probe(ActionEnvironment environment, ActionTarget target, corev1::Probe probe,
                                 rt::Duration timeout) {
  // The runtime keeps the time of a command, which begins when its process has started.
  if (const auto exec = probe.exec())
    co_return co_await run_exec(environment, std::move(target), exec, timeout, Purpose::kProbe);
  ActionResult result{kFailure, "timed out"};
  co_await rt::run_within(environment.clock, timeout,
                          run_over_network(environment, std::move(target), probe, timeout, result));
  co_return result;
}

rt::Task<ActionResult> run_lifecycle_hook(ActionEnvironment environment, ActionTarget target,
                                          corev1::LifecycleHandler hook) {
  const rt::Duration unlimited = bounded_seconds(INT32_MAX);
  if (const auto exec = hook.exec())
    co_return co_await run_exec(environment, std::move(target), exec, unlimited, Purpose::kHook);
  if (const auto http = hook.http_get())
    co_return co_await run_http(environment, std::move(target), http, unlimited, Purpose::kHook);
  if (const auto tcp = hook.tcp_socket())
    co_return co_await run_tcp(environment, std::move(target), tcp, unlimited);
  const auto sleep = hook.sleep();
  if (!sleep) co_return ActionResult{kError, "the hook has none of exec, httpGet and sleep"};
  co_await environment.clock.sleep_for(bounded_seconds(sleep.seconds()));
  co_return ActionResult{kSuccess};
}

std::vector<std::pair<std::string, std::string>> http_action_headers(corev1::HTTPGetAction get,
                                                                     std::string_view user_agent) {
  std::vector<std::pair<std::string, std::string>> out;
  std::map<std::string, std::string> defaults{{"accept", "*/*"}, {"user-agent", std::string(user_agent)}};
  for (const auto header : get.http_headers()) {
    const std::string name = to_lower(header.name());
    defaults.erase(name);
    // An empty value removes the headers that the kubelet would add, and leaves the usual Host.
    if (header.value().empty() && (name == "accept" || name == "user-agent" || name == "host")) continue;
    out.emplace_back(header.name(), header.value());
  }
  for (const auto& [name, value] : defaults)
    out.emplace_back(name == "accept" ? "Accept" : "User-Agent", value);
  return out;
}

std::string http_action_target(std::string_view path) {
  std::string out = path.starts_with('/') ? "" : "/";
  for (const char letter : path.substr(0, path.find('#'))) {
    const auto byte = static_cast<unsigned char>(letter);
    out += byte <= ' ' || byte >= 0x7f ? fmt::format("%{:02X}", byte) : std::string(1, letter);
  }
  return out;
}

int resolve_port(api::IntOrString port, corev1::Container container) {
  if (!port) return 0;
  if (const auto number = port.integer()) return static_cast<int>(*number);
  const auto name = port.string();
  for (const auto candidate : container.ports())
    if (candidate.name() == name) return static_cast<int>(candidate.container_port());
  const auto number = parse_int(name);
  return number && *number > 0 && *number < 65536 ? static_cast<int>(*number) : 0;
}

}  // namespace mk::kubelet
