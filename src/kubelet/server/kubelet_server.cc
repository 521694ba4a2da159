#include "server/kubelet_server.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/record.h"
#include "mk/base/c_string.h"
#include "mk/base/disk_space.h"
#include "mk/base/strings.h"
#include "mk/history/keeper.h"
#include "mk/history/report.h"
#include "mk/host/disk_use.h"
#include "mk/kubelet/prefetch.h"
#include "mk/net/account.h"
#include "mk/net/gzip.h"
#include "mk/restic/node_job.h"
#include "mk/rt/compute.h"
#include "server/configuration.h"
#include "server/diagnosis.h"
#include "server/image_files.h"
#include "server/log_stream.h"
#include "server/logged_attempt.h"
#include "server/port_forward.h"
#include "server/program_streams.h"
#include "server/stream_session.h"
#include "server/system_logs.h"
#include "status/container_status.h"
#include "volumes/mount_measures.h"

namespace mk::kubelet {

namespace {

constexpr char kSystemLogs[] = "/var/log";
// Whoever looks once a day finds the last hours each time.
constexpr rt::Duration kHistoryWanted = std::chrono::hours(25);

constexpr std::size_t kCompressedBytesMin = 1024;

void gzip_body(net::Response& response) {
  response.body = net::gzip({SharedBytes(std::move(response.body))});
  response.headers.set("Content-Encoding", "gzip");
  response.headers.set("Vary", "Accept-Encoding");
}

net::Response status_response(const Error& error) {
  const int code = http_code(error.reason());
  api::Draft<metav1::Status> status;
  status.kind().set("Status");
  status.api_version().set("v1");
  status.metadata().create();
  status.status().set("Failure");
  status.message().set(error.message());
  status.reason().set_text(to_string(error.reason()));
  status.code().set(code);
  return net::Response(code, "application/json", status.json());
}

Result<std::vector<std::string>> path_parts(std::string_view path) {
  std::vector<std::string> out;
  for (const auto part : split(path, '/')) {
    if (part.empty()) continue;
    auto decoded = url_decode(part, false);
    if (!decoded || has_nul(*decoded)) return Error(Reason::kBadRequest, "malformed path");
    out.push_back(std::move(*decoded));
  }
  return out;
}

Error not_there(std::string what) {
  return Error(Reason::kNotFound, std::move(what));
}

// The streams of all users come with the API server's certificate. Earlier releases do not name the user, and
// the pod's namespace is charged instead. Forwarded connections must not keep their user from a log or a
// shell.
Result<void> charge_request(net::Exchange& exchange, const std::vector<std::string>& parts) {
  constexpr std::size_t kPodStreamBytes = 128 << 10;
  constexpr std::string_view kOfPod[] = {"containerLogs", "exec", "attach", "portForward"};
  if (parts.size() > 1 && std::ranges::count(kOfPod, parts[0]) > 0) {
    const std::string_view user = exchange.request().headers.get("X-Remote-User");
    const std::string owner =
        user.empty() || !exchange.client_certificate() ? namespace_account(parts[1]) : user_account(user);
    return net::charge_to(exchange,
                          (parts[0] == "portForward" ? "the forwarded ports of " : "the streams of ") + owner,
                          kPodStreamBytes);
  }
  return net::charge_to(exchange,
                        exchange.client_certificate() ? net::account_of(exchange) : "the kubelet's clients");
}

rt::Task<Result<void>> serve_trash(Context& context, std::shared_ptr<net::Exchange> exchange,
                                   std::vector<std::string> parts) {
  if (parts.size() > 2 || exchange->request().method != (parts.size() == 1 ? "GET" : "DELETE"))
    co_return not_there("404 page not found");
  const net::Query query(exchange->request().query());
  const volumes::TrashQuery asked{std::string(query.get("id")), std::string(query.get("namespace")),
                                  std::string(query.get("claim")), std::string(query.get("after")),
                                  query.flag("brief")};
  auto work = [trash = trash_of(context.options), parts, asked]() -> Result<std::string> {
    if (parts.size() == 1) return trash.page(asked);
    MK_TRY(trash.purge(parts[1]));
    return std::string("{}");
  };
  MK_CO_ASSIGN(std::string body, co_await context.pool.run(std::move(work)));
  net::Response response(200, "application/json", std::move(body));
  (void)co_await exchange->respond(std::move(response));
  co_return ok();
}

// Sends log text as frames of a WebSocket, for clients that asked for one.
rt::Task<Result<void>> logs_to_socket(rt::BlockingPool& pool, rt::Clock& clock, std::string path,
                                      LogOptions options, std::function<bool()> running,
                                      std::shared_ptr<net::WebSocket> socket) {
  const bool base64 = socket->subprotocol() == "base64.binary.k8s.io";
  LogSink sink = [socket, base64](std::string chunk) -> rt::Task<Result<void>> {
    net::WebSocket::Message message(!base64, base64 ? base64_encode(chunk) : std::move(chunk));
    return socket->write(std::move(message));
  };
  auto copy = [](rt::BlockingPool& pool_, rt::Clock& clock_, std::string path_, LogOptions options_,
                 std::function<bool()> running_, LogSink sink_) -> rt::Task<> {
    (void)co_await stream_log(pool_, clock_, std::move(path_), std::move(options_), std::move(running_),
                              std::move(sink_));
  };
  const auto winner = co_await rt::race(
      copy(pool, clock, std::move(path), std::move(options), std::move(running), std::move(sink)),
      net::discard_messages(*socket));
  if (winner == 0) co_await socket->close(1000, "");
  co_return ok();
}

}  // namespace

KubeletServer::KubeletServer(Context& context, PodManager& pods)
    : context_(context),
      pods_(pods),
      access_(context.client, context.clock, context.options.node_name),
      tasks_(context.loop.executor()) {}

Result<void> KubeletServer::start() {
  const auto& options = context_.options;
  net::Handler handler = [this](std::shared_ptr<net::Exchange> exchange) {
    return handle(std::move(exchange));
  };
  MK_ASSIGN(server_, net::listen_http(context_.loop, context_.clock, options.bind_address, options.port,
                                      options.identity, context_.server_limits, std::move(handler)));
  return ok();
}

Result<UniqueFd> KubeletServer::connect_api_server() {
  if (!server_) return Error(Reason::kServiceUnavailable, "the kubelet has not started yet");
  pki::CertificateInfo client;
  client.common_name = kApiServerName;
  return server_->connect_in_process(std::move(client));
}

rt::Task<> KubeletServer::stop() {
  if (server_) co_await server_->stop();
  co_await tasks_.stop();
}

rt::Task<> KubeletServer::handle(std::shared_ptr<net::Exchange> exchange) {
  const net::Request& request = exchange->request();
  std::string authorization(request.headers.get("Authorization")), path(request.path());
  // The path that is authorized is the one that route() serves. route() refuses a malformed one.
  if (const auto parts = path_parts(path); parts.ok()) path = "/" + join(*parts, "/");
  Result<void> result = co_await access_.check(exchange->client_certificate(), std::move(authorization),
                                               request.method, std::move(path));
  if (result.ok()) result = co_await route(exchange);
  if (result.ok()) co_return;
  net::Response response = status_response(result.error());
  (void)co_await exchange->respond(std::move(response));
}

rt::Task<Result<void>> KubeletServer::route(std::shared_ptr<net::Exchange> exchange) {
  MK_CO_ASSIGN(const Parts parts, path_parts(exchange->request().path()));
  const std::string what = parts.empty() ? "" : parts[0];
  const net::Query query(exchange->request().query());
  MK_CO_TRY(charge_request(*exchange, parts));
  std::optional<net::Response> response;
  if (what == "containerLogs" && parts.size() == 4) co_return co_await serve_logs(exchange, parts);
  if ((what == "exec" || what == "attach") && parts.size() >= 4)
    co_return co_await serve_streams(exchange, parts, what == "attach");
  if (what == "portForward" && parts.size() >= 3) co_return co_await serve_ports(exchange, parts);
  if (what == "claimUsage" && parts.size() == 3) co_return co_await serve_claim_usage(exchange, parts);
  if (what == "disk" && parts.size() == 1) co_return co_await serve_disks(exchange);
  if ("/" + what == volumes::kTrashPath) co_return co_await serve_trash(context_, exchange, parts);
  // Only POST makes access require the verb create.
  if (exchange->request().path() == restic::kJobPath && exchange->request().method == "POST" &&
      serve_volume_job)
    co_return co_await serve_volume_job(exchange);
  if (exchange->request().path() == kPrefetchPath && exchange->request().method == "POST" && serve_prefetch)
    co_return co_await serve_prefetch(exchange);
  if (what == "v2")
    co_return co_await serve_image(context_.pool, exchange, *context_.runtime.images,
                                   {parts.begin() + 1, parts.end()});
  if (what == "logs" && query.has("query")) {
    if (!context_.system_log_query)
      co_return Error(Reason::kBadRequest,
                      "log queries need --kubelet-arg enable-system-log-query=true on this node");
    MK_CO_ASSIGN(LogQuery wanted, LogQuery::parse(query));
    co_return co_await serve_log_query(context_.pool, exchange, kSystemLogs, std::move(wanted));
  }
  if (what == "logs")
    co_return co_await serve_system_logs(context_.pool, exchange, kSystemLogs,
                                         join({parts.begin() + 1, parts.end()}, "/"));
  if (what == "healthz")
    response.emplace(200, "text/plain; charset=utf-8", "ok");
  else if (what == "configz")
    response.emplace(200, "application/json", api::to_json(configuration_of(context_.options)));
  else if (what == "diagnosis")
    response.emplace(200, "application/json", co_await diagnosis());
  else if (what == "history" && context_.options.history != nullptr)
    response.emplace(200, "application/json",
                     api::to_json(api::record::encode(history::Report{context_.options.history->entries()})));
  else if (what == "pods" || what == "runningpods")
    response.emplace(200, "application/json", pods_json());
  else if (what == "stats" && parts.size() == 2 && parts[1] == "summary")
    response.emplace(200, "application/json",
                     co_await stats_text(query.flag("only_cpu_and_memory") ? "short summary" : "summary"));
  else if (what == "metrics" && parts.size() == 2 && (parts[1] == "resource" || parts[1] == "cadvisor"))
    response.emplace(200, "text/plain; version=0.0.4; charset=utf-8", co_await stats_text(parts[1]));
  else if (what == "metrics" && parts.size() == 2 && parts[1] == "history")
    response.emplace(200, "application/json", history());
  else if (what == "metrics" && parts.size() == 2 && (parts[1] == "probes" || parts[1] == "slis"))
    response.emplace(200, "text/plain; version=0.0.4; charset=utf-8",
                     parts[1] == "probes" ? probe_metrics() : health_metrics());
  else if (what == "metrics" && parts.size() == 1)
    response.emplace(200, "text/plain; version=0.0.4; charset=utf-8",
                     metrics() + volume_counts() + co_await stats_text("volumes") +
                         (context_.options.metrics == nullptr ? "" : context_.options.metrics->text()));
  else
    co_return not_there("404 page not found");
  if (response->body.size() >= kCompressedBytesMin &&
      net::accepts_gzip(exchange->request().headers.get("Accept-Encoding")))
    co_await rt::compute(&context_.pool, [&response] { gzip_body(*response); });
  (void)co_await exchange->respond(std::move(*response));
  co_return ok();
}

// The result is nullptr for a pod that has ended.
Result<const PodWorker*> KubeletServer::owner_of_container(const Parts& parts) const {
  const api::Object ended = pods_.find_ended(parts[1], parts[2]);
  const PodWorker* worker = ended ? nullptr : pods_.find(parts[1], parts[2]);
  if (!ended && worker == nullptr)
    return not_there(fmt::format("pod \"{}/{}\" not found on this node", parts[1], parts[2]));
  if (!find_container_spec(ended ? ended : worker->pod(), parts.back()))
    return not_there(fmt::format("container {} not found in pod {}", parts.back(), parts[2]));
  return worker;
}

// The logs of a container outlive the runtime's record of it, which a reboot or the pod's end removes.
Result<ContainerStatus> KubeletServer::logged_container(const Parts& parts, bool previous) const {
  MK_ASSIGN(const PodWorker* worker, owner_of_container(parts));
  const std::string& name = parts.back();
  const api::Object pod = worker ? worker->pod() : pods_.find_ended(parts[1], parts[2]);
  const auto current = worker ? worker->current_status() : Owned(corev1::Pod(pod).status());
  MK_ASSIGN(const std::uint32_t attempt,
            logged_attempt(reported_status(current.view(), name), parts[2], previous));
  if (worker != nullptr && worker->snapshot())
    for (const auto& status : worker->snapshot()->containers)
      if (status.name == name && status.attempt == attempt) return status;
  ContainerStatus out;
  out.log_path = PodPaths(context_.options, pod).log(name, attempt);
  return out;
}

bool KubeletServer::is_running(const std::string& pod_uid, const std::string& id) const {
  const PodWorker* worker = pods_.find_by_uid(pod_uid);
  if (worker == nullptr || !worker->snapshot()) return false;
  for (const auto& status : worker->snapshot()->containers)
    if (status.id == id) return !ended(status);
  return false;
}

rt::Task<Result<void>> KubeletServer::serve_logs(std::shared_ptr<net::Exchange> exchange, Parts parts) {
  const net::Query query(exchange->request().query());
  MK_CO_ASSIGN(LogOptions options, parse_log_options(query, context_.clock.now()));
  MK_CO_ASSIGN(const ContainerStatus container, logged_container(parts, options.previous));
  std::function<bool()> running = [this, uid = container.pod_uid, id = container.id] {
    return is_running(uid, id);
  };
  if (exchange->wants_websocket()) {
    std::vector<std::string> protocols{"binary.k8s.io", "base64.binary.k8s.io", ""};
    auto socket = co_await exchange->accept_websocket(std::move(protocols));
    if (!socket.ok()) co_return ok();
    std::shared_ptr<net::WebSocket> shared = std::move(*socket);
    co_return co_await logs_to_socket(context_.pool, context_.clock, container.log_path, std::move(options),
                                      std::move(running), std::move(shared));
  }
  net::Headers headers;
  headers.set("Content-Type", "text/plain");
  auto started = co_await exchange->start(200, std::move(headers));
  if (!started.ok()) co_return ok();
  std::shared_ptr<net::BodyWriter> body = std::move(*started);
  LogSink sink = [body](std::string chunk) -> rt::Task<Result<void>> {
    std::vector<SharedBytes> chunks;
    chunks.emplace_back(std::move(chunk));
    return body->write(std::move(chunks));
  };
  auto copy = [](Context& context, std::string path, LogOptions wanted, std::function<bool()> alive,
                 LogSink to, std::shared_ptr<net::BodyWriter> writer) -> rt::Task<> {
    auto sent = co_await stream_log(context.pool, context.clock, std::move(path), std::move(wanted),
                                    std::move(alive), std::move(to));
    if (sent.ok()) (void)co_await writer->finish();
  };
  co_await rt::race(
      copy(context_, container.log_path, std::move(options), std::move(running), std::move(sink), body),
      exchange->client_gone());
  co_return ok();
}

Result<ContainerStatus> KubeletServer::running_container(const Parts& parts) const {
  MK_ASSIGN(const PodWorker* worker, owner_of_container(parts));
  const ContainerStatus* container =
      worker && worker->snapshot() ? latest(*worker->snapshot(), parts.back()) : nullptr;
  if (worker != nullptr && container == nullptr)
    return Error(Reason::kBadRequest,
                 fmt::format("container \"{}\" in pod \"{}\" is waiting to start: ContainerCreating",
                             parts.back(), parts[2]));
  if (container == nullptr || container->state != ContainerState::kRunning)
    return Error(Reason::kInternalError,
                 fmt::format("container not found (\"{}\"): it is not running", parts.back()));
  return *container;
}

// Does the container's input end with the first client that attaches to it?
bool KubeletServer::closes_input_once(const Parts& parts) const {
  const PodWorker* worker = pods_.find(parts[1], parts[2]);
  return worker != nullptr && find_container_spec(worker->pod(), parts.back()).stdin_once();
}

rt::Task<Result<void>> KubeletServer::serve_streams(std::shared_ptr<net::Exchange> exchange, Parts parts,
                                                    bool attach) {
  MK_CO_ASSIGN(const ContainerStatus container, running_container(parts));
  const net::Query query(exchange->request().query());
  ExecOptions options;
  options.argv = query.all("command");
  options.stdin = query.flag("input") && query.has("input");
  options.stdout = query.has("output") && query.flag("output");
  options.tty = query.has("tty") && query.flag("tty");
  options.stderr = !options.tty && query.has("error") && query.flag("error");
  if (!attach && options.argv.empty())
    co_return Error(Reason::kBadRequest, "you must specify at least 1 command for the container");
  if (!options.stdin && !options.stdout && !options.stderr)
    co_return Error(Reason::kBadRequest, "you must specify at least 1 of stdin, stdout, stderr");
  ProgramOpener open = [&runtime = *context_.runtime.containers, attach, id = container.id, options] {
    return attach ? runtime.attach(id, options) : runtime.exec(id, options);
  };
  const bool ends_with_input = attach && (options.tty || !closes_input_once(parts));
  co_return co_await serve_program(context_.clock, exchange, options, std::move(open), ends_with_input);
}

rt::Task<Result<void>> KubeletServer::serve_ports(std::shared_ptr<net::Exchange> exchange, Parts parts) {
  const PodWorker* worker = pods_.find(parts[1], parts[2]);
  if (worker == nullptr || !worker->snapshot() || !worker->snapshot()->sandbox.ready)
    co_return not_there(fmt::format("pod \"{}/{}\" does not run on this node", parts[1], parts[2]));
  const std::string sandbox = worker->snapshot()->sandbox.id;
  co_return co_await forward_ports(context_.loop, *context_.runtime.containers, std::move(exchange), sandbox);
}

std::string KubeletServer::pods_json() const {
  api::Draft<corev1::PodList> list;
  list.set_kind();
  list.metadata().create();
  list.items().clear();
  for (const PodWorker* worker : pods_.workers()) list.items().append().set(worker->pod());
  for (const api::Object& pod : pods_.all_ended()) list.items().append().set(pod);
  return list.json();
}

// As in Kubernetes, the statistics have the usage of a claim's whole file system. This counts its own files.
rt::Task<Result<void>> KubeletServer::serve_claim_usage(std::shared_ptr<net::Exchange> exchange,
                                                        Parts parts) {
  auto volumes = co_await pods_.volume_usage();
  std::string path;
  for (const PodWorker* worker : pods_.workers())
    for (const VolumeReport& each : volumes[std::string(worker->pod().uid())])
      if (worker->pod().ns() == parts[1] && each.claim == parts[2]) path = each.path;
  if (path.empty()) co_return not_there("no pod of this node has mounted that claim");
  auto count = [path] { return disk_use(path); };
  const DiskUse use = co_await context_.pool.run(std::move(count));
  net::Response response(200, "application/json", fmt::format(R"({{"usedBytes":{}}})", use.bytes));
  (void)co_await exchange->respond(std::move(response));
  co_return ok();
}

rt::Task<Result<void>> KubeletServer::serve_disks(std::shared_ptr<net::Exchange> exchange) {
  MK_CO_ASSIGN(const DiskReport report, co_await disk_meter_.measure(context_, pods_));
  net::Response response(200, "application/json", api::to_json(api::record::encode(report)));
  (void)co_await exchange->respond(std::move(response));
  co_return ok();
}

rt::Task<std::string> KubeletServer::diagnosis() {
  auto pods = co_await context_.runtime.containers->usage(UsageDetail::kNone);
  auto volumes = co_await pods_.volume_usage();
  auto describe = [pods = std::move(pods), volumes = std::move(volumes), dir = context_.options.data_dir,
                   has_policies = context_.options.admit_to_network != nullptr] {
    api::Json out = diagnosis_of(pods, volumes);
    out.as_object()["ignoresNetworkPolicies"] = !has_policies;
    const DiskSpace disk = disk_space(dir).value_or({});
    out.as_object()["disk"] = api::JsonObject{{"capacityBytes", disk.size},
                                              {"usedBytes", disk.used},
                                              {"availableBytes", disk.free},
                                              {"inodes", disk.inodes},
                                              {"freeInodes", std::min(disk.free_inodes, disk.inodes)}};
    return api::to_json(out);
  };
  co_return co_await context_.pool.run(std::move(describe));
}

rt::Task<std::string> KubeletServer::stats_text(std::string which) {
  Sample sample;
  if (which == "volumes") {
    sample.pods = co_await context_.runtime.containers->usage(UsageDetail::kNone);
    sample.volumes = co_await pods_.volume_usage();
    sample.at = context_.clock.now();
    co_return volume_metrics(sample);
  }
  sample.pods = co_await context_.runtime.containers->usage(which == "resource" ? UsageDetail::kCpuAndMemory
                                                                                : UsageDetail::kAll);
  auto look = [dir = context_.options.data_dir] { return read_node_usage(dir); };
  sample.node = co_await context_.pool.run(std::move(look));
  sample.at = context_.clock.now();
  rates_.add(sample);
  if (which == "summary") {
    sample.volumes = co_await pods_.volume_usage();
    sample.files = co_await container_files_.measure(context_.pool, context_.clock, sample.pods);
  }
  if (which == "resource") co_return resource_metrics(sample);
  for (const auto& image : context_.runtime.images->list())
    if (!image.names.empty()) sample.images[image.id] = image.names.front();
  if (which == "cadvisor")
    co_return cadvisor_metrics(sample, static_cast<int>(context_.allocatable.cpu_milli / 1000));
  api::Json summary = summary_of(sample, rates_, context_.options.node_name);
  if (which == "short summary") summary = only_cpu_and_memory(std::move(summary));
  co_return api::to_json(summary);
}

std::string KubeletServer::history() {
  history_asked_at_ = context_.clock.mono();
  if (!std::exchange(remembers_, true)) tasks_.spawn("remember what the node uses", remember_usage());
  return history_.json();
}

rt::Task<> KubeletServer::remember_usage() {
  while (context_.clock.mono() - history_asked_at_ < kHistoryWanted) {
    auto look = [dir = context_.options.data_dir] { return read_node_usage(dir); };
    const NodeUsage usage = co_await context_.pool.run(std::move(look));
    history_.add(context_.clock.now(), usage);
    co_await context_.clock.sleep_for(UsageHistory::kEvery);
  }
  history_.clear();
  remembers_ = false;
}

std::string KubeletServer::probe_metrics() const {
  static constexpr const char* kTypes[] = {"Startup", "Readiness", "Liveness"};
  std::string out = "# TYPE prober_probe_total counter\n";
  for (const PodWorker* worker : pods_.workers()) {
    const api::Object& pod = worker->pod();
    for (const auto& [probe, count] : worker->prober().counts()) {
      for (const auto& [result, number] :
           {std::pair("successful", count.successful), {"failed", count.failed}}) {
        if (number == 0) continue;
        out += fmt::format(
            "prober_probe_total{{container=\"{}\",namespace=\"{}\",pod=\"{}\",pod_uid=\"{}\",probe_type=\"{}"
            "\","
            "result=\"{}\"}} {}\n",
            probe.first, pod.ns(), pod.name(), pod.uid(), kTypes[static_cast<int>(probe.second)], result,
            number);
      }
    }
  }
  return out;
}

// Whoever can ask gets an answer: the one check there is.
std::string KubeletServer::health_metrics() {
  return "# TYPE kubernetes_healthcheck gauge\nkubernetes_healthcheck{name=\"ping\",type=\"healthz\"} 1\n";
}

std::string KubeletServer::volume_counts() const {
  constexpr Metric kVolumes{"volume_manager_total_volumes", "gauge", "Number of volumes in Volume Manager"};
  MetricSet out;
  for (const PodWorker* worker : pods_.workers()) {
    for (const auto volume : corev1::Pod(worker->pod()).spec().volumes()) {
      const std::string plugin = metric_label("plugin_name", volume_plugin(volume));
      out.add(kVolumes, plugin + ",state=\"desired_state_of_world\"");
      out.add(kVolumes, plugin + ",state=\"actual_state_of_world\"", worker->has_volumes() ? 1 : 0);
    }
  }
  return out.text();
}

std::string KubeletServer::metrics() const {
  std::size_t pods = 0, containers = 0;
  for (const PodWorker* worker : pods_.workers()) {
    if (!worker->snapshot() || !worker->snapshot()->sandbox.ready) continue;
    ++pods;
    for (const auto& status : worker->snapshot()->containers)
      containers += status.state == ContainerState::kRunning;
  }
  return fmt::format(
      "# HELP kubelet_running_pods Number of pods that have a running pod sandbox\n# TYPE "
      "kubelet_running_pods gauge\nkubelet_running_pods {}\n"
      "# HELP kubelet_running_containers Number of containers currently running\n# TYPE "
      "kubelet_running_containers gauge\n"
      "kubelet_running_containers{{container_state=\"running\"}} {}\n",
      pods, containers);
}

}  // namespace mk::kubelet
