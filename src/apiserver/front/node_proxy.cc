#include "front/node_proxy.h"

#include "cacher/cached_object.h"

#include "auth/removed_nodes.h"
#include "backends/addresses.h"
#include "cacher/cached_object.h"
#include "errors/errors.h"
#include "http/relay.h"
#include "mk/api/nodes.h"
#include "mk/api/resource.h"
#include "mk/base/ip.h"
#include "mk/base/strings.h"

namespace mk::apiserver {

using api::Json;
using api::Object;

namespace {

constexpr rt::Duration kReachable = std::chrono::seconds(3);

// The options of pods/log as the kubelet names them, which are the same.
constexpr std::string_view kLogOptions[] = {"follow",     "previous",   "sinceSeconds",
                                            "sinceTime",  "timestamps", "tailLines",
                                            "limitBytes", "stream",     "insecureSkipTLSVerifyBackend"};

std::string with_query(std::string path, const std::vector<std::pair<std::string, std::string>>& fields) {
  char separator = '?';
  for (const auto& [name, value] : fields) {
    path.push_back(separator);
    path.append(url_encode(name)).append("=").append(url_encode(value));
    separator = '&';
  }
  return path;
}

std::vector<std::string> container_names(const Object& pod) {
  std::vector<std::string> names;
  for (const char* list : {"spec.initContainers", "spec.containers", "spec.ephemeralContainers"}) {
    for (const auto& container : api::list(pod.json(), list)) names.emplace_back(api::str(container, "name"));
  }
  return names;
}

// The container asked for, or the pod's only one.
Result<std::string> choose_container(const Object& pod, std::string_view asked) {
  const auto names = container_names(pod);
  const std::string about = "pod " + std::string(pod.name());
  if (!asked.empty()) {
    if (std::find(names.begin(), names.end(), asked) != names.end()) return std::string(asked);
    return Error(Reason::kBadRequest, "container " + std::string(asked) + " is not valid for " + about);
  }
  const auto& containers = api::list(pod.json(), "spec.containers");
  if (containers.size() == 1) return std::string(api::str(containers[0], "name"));
  return Error(Reason::kBadRequest, "a container name must be specified for " + about + ", choose one of: [" +
                                        join(names, " ") + "]");
}

std::int64_t kubelet_port(const Object& node) {
  return api::num(node.json(), "status.daemonEndpoints.kubeletEndpoint.Port", 10250);
}

}  // namespace

NodeProxy::NodeProxy(rt::Loop& loop, rt::Clock& clock, Cacher& cacher, const Certificates& certificates)
    : loop_(loop),
      clock_(clock),
      cacher_(cacher),
      client_(certificates.kubelet_client),
      ca_pem_(certificates.trusted()),
      endpoints_(loop, clock, cacher),
      tunnels_(clock) {}
NodeProxy::~NodeProxy() = default;

void NodeProxy::set_certificates(const Certificates& certificates) {
  client_ = certificates.kubelet_client;
  ca_pem_ = certificates.trusted();
  for (const auto& [url, kubelet] : kubelets_) kubelet->set_credentials(client_, "", ca_pem_);
}

bool NodeProxy::handles(const RequestInfo& info) {
  if (!info.group.empty()) return false;
  if (EndpointProxy::handles(info)) return true;
  const auto& sub = info.subresource;
  if (info.resource == "pods")
    return sub == "log" || sub == "exec" || sub == "attach" || sub == "portforward";
  return info.resource == "nodes" && sub == "proxy";
}

Result<net::HttpClient*> NodeProxy::kubelet_of(const std::string& node) {
  if (tunnels_.has(node))
    return make_client(node, "https://" + node, [this, node] { return tunnels_.connect(node); });
  return direct_client(node);
}

Result<net::HttpClient*> NodeProxy::direct_client(const std::string& node) {
  const Object object = cacher_.get(api::resources::kNodes, api::Key("", node));
  if (!object) return not_found(api::resources::kNodes, node);
  if (api::str(object.json(), "status.nodeInfo.containerRuntimeVersion") == "simulated://")
    return Error(Reason::kBadRequest, "node " + node + " is simulated, and runs no containers");
  if (node == own_node_) return make_client(node, "http://" + node, dial_own_);
  if (avoids_until_) {
    const Object lease = cacher_.get(api::resources::kLeases, api::Key("kube-node-lease", node));
    if (!lease || revision_of(lease) <= *avoids_until_)
      return Error(Reason::kServiceUnavailable, "node " + node + " has not joined this trial cluster");
  }
  const std::string address(api::node_address(object.json(), "InternalIP"));
  if (address.empty())
    return Error(Reason::kServiceUnavailable, "node " + node + " has not reported an address yet");
  return make_client(node, "https://" + endpoint_text(address, kubelet_port(object)), nullptr);
}

Result<net::HttpClient*> NodeProxy::make_client(const std::string& node, const std::string& url,
                                                net::Dial dial) {
  auto& client = kubelets_[node + " " + url];
  if (!client) {
    net::ClientOptions options;
    options.base_url = url;
    options.server_name = node;  // which its certificate has in any case; its address may be newer than that
    options.ca_pem = ca_pem_;
    options.client_certificate = client_;
    options.dial = std::move(dial);
    MK_ASSIGN(client, net::make_http_client(loop_, clock_, std::move(options),
                                            {limits::kNodeResponse, "node " + node}));
  }
  return client.get();
}

// Another machine may answer at the address of a node behind NAT: its certificate tells.
rt::Task<bool> NodeProxy::reaches(std::string node) {
  const auto kubelet = direct_client(node);
  if (!kubelet.ok()) co_return false;
  net::Request question("GET", "/healthz");
  auto answer = co_await rt::with_timeout(clock_, kReachable, (*kubelet)->request(std::move(question)));
  co_return answer && answer->ok();
}

rt::Task<> NodeProxy::accept_tunnel(Call& call) {
  const std::string node = node_of(cacher_, call.exchange->client_certificate());
  if (node.empty()) {
    co_await answer_error(call,
                          Error(Reason::kUnauthorized, "a tunnel requires a node's client certificate"));
    co_return;
  }
  if (!cacher_.get(api::resources::kNodes, api::Key("", node))) {
    co_await answer_error(call, not_found(api::resources::kNodes, node));
    co_return;
  }
  if (!tunnels_.is_intact(node) && co_await reaches(node)) {
    tunnels_.forget(node);
    co_await answer_error(call, Error(Reason::kConflict, "this server reaches node " + node + " without"));
    co_return;
  }
  auto stream = co_await call.exchange->upgrade("mk-tunnel", net::Headers());
  if (!stream.ok()) co_return;
  call.status = 101;
  co_await tunnels_.keep(node, std::move(stream).value());
}

Result<std::string> NodeProxy::pod_path(const Call& call, const Object& pod) const {
  const std::string name = std::string(pod.ns()) + "/" + std::string(pod.name());
  std::vector<std::pair<std::string, std::string>> fields;
  if (call.info.subresource == "portforward") {
    for (const auto& ports : call.query.all("ports")) fields.emplace_back("port", ports);
    return with_query("/portForward/" + name, fields);
  }
  MK_ASSIGN(const std::string container, choose_container(pod, call.query.get("container")));
  if (call.info.subresource == "log") {
    for (const auto option : kLogOptions) {
      if (call.query.has(option)) fields.emplace_back(option, call.query.get(option));
    }
    return with_query("/containerLogs/" + name + "/" + container, fields);
  }
  for (const auto& word : call.query.all("command")) fields.emplace_back("command", word);
  // The API says stdin, the kubelet input: its own old names.
  const std::pair<std::string_view, std::string_view> kFlags[] = {
      {"stdin", "input"}, {"stdout", "output"}, {"stderr", "error"}, {"tty", "tty"}};
  for (const auto& [ours, theirs] : kFlags) {
    if (call.query.flag(ours)) fields.emplace_back(theirs, "1");
  }
  return with_query("/" + call.info.subresource + "/" + name + "/" + container, fields);
}

Result<NodeProxy::Target> NodeProxy::target(const Call& call) {
  Target out;
  if (call.info.resource == "nodes") {
    MK_ASSIGN(const ProxyName name, parse_proxy_name(call.info.name));
    MK_ASSIGN(out.kubelet, kubelet_of(name.name));
    out.prefix = proxy_prefix(call.info);
    out.path = proxied_target(call.info);
    return out;
  }
  const Object pod = cacher_.get(api::resources::kPods, api::Key(call.info.ns, call.info.name));
  if (!pod) return not_found(api::resources::kPods, call.info.name);
  const std::string node(api::str(pod.json(), "spec.nodeName"));
  if (node.empty())
    return Error(Reason::kBadRequest, "pod " + call.info.name + " does not have a host assigned");
  MK_ASSIGN(out.kubelet, kubelet_of(node));
  MK_ASSIGN(out.path, pod_path(call, pod));
  return out;
}

// A node without a port, or with its kubelet's, is the kubelet; any other port is whatever listens there.
bool NodeProxy::means_endpoint(const RequestInfo& info) const {
  if (EndpointProxy::handles(info)) return true;
  const auto name = parse_proxy_name(info.name);
  if (info.resource != "nodes" || !name.ok() || name->port.empty()) return false;
  const Object node = cacher_.get(api::resources::kNodes, api::Key("", name->name));
  return node && parse_int(name->port) != kubelet_port(node);
}

rt::Task<> NodeProxy::handle(Call& call) {
  if (means_endpoint(call.info)) {
    co_await endpoints_.handle(call);
    co_return;
  }
  auto found = target(call);
  if (!found.ok()) {
    co_await answer_error(call, std::move(found).error());
    co_return;
  }
  Relay relay(*found->kubelet, std::move(found->path), std::move(found->prefix));
  relay.identity.set("X-Remote-User", call.user.name);  // the kubelet charges its buffers to this user
  const bool upgrade = call.exchange->request().headers.has("Upgrade");
  if (upgrade) {
    co_await relay_upgrade(call, std::move(relay));
  } else if (call.info.subresource == "exec" || call.info.subresource == "attach" ||
             call.info.subresource == "portforward") {
    co_await answer_error(call, Error(Reason::kBadRequest, "Upgrade request required"));
  } else {
    co_await relay_request(call, std::move(relay));
  }
}

}  // namespace mk::apiserver
