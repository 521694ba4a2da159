#include <fmt/format.h>

#include <algorithm>
#include <ostream>

#include "cluster/pods.h"
#include "commands/commands.h"
#include "mk/base/ip.h"
#include "mk/base/strings.h"
#include "mk/net/datagram.h"
#include "mk/net/spdy.h"
#include "mk/rt/event.h"
#include "stream/spdy_channels.h"

namespace mk::kubectl {

using api::Json;

namespace {

constexpr std::size_t kForwardedAtOnce = 32 << 10;

struct PortPair {
  int local, remote;  // local 0: any that is free
};

Result<int> port_number(std::string_view text) {
  const auto number = parse_int(text);
  if (!number || *number < 0 || *number > 65535)
    return usage_error("error parsing local port \"{}\": invalid port", text);
  return static_cast<int>(*number);
}

Result<int> container_port(const Json& pod, std::string_view name) {
  for (const char* path : {"spec.containers", "spec.initContainers"}) {
    for (const auto& container : api::list(pod, path)) {
      for (const auto& port : api::list(container, "ports"))
        if (api::str(port, "name") == name) return static_cast<int>(api::num(port, "containerPort"));
    }
  }
  return usage_error("Pod '{}' does not have a named port '{}'", api::str(pod, "metadata.name"), name);
}

// The port of the pod behind a port of the service, given by its number or name.
Result<int> port_behind(const Json& service, const Json& pod, const std::string& wanted) {
  for (const auto& port : api::list(service, "spec.ports")) {
    const auto number = api::num(port, "port");
    if (wanted != std::to_string(number) && wanted != api::str(port, "name")) continue;
    if (api::str(port, "protocol", "TCP") != "TCP")
      return usage_error("{} protocol is not supported for {}", api::str(port, "protocol"), wanted);
    const Json* target = api::find(port, "targetPort");
    if (target != nullptr && target->is_string())
      return container_port(pod, std::string(target->get_string()));
    const auto given = api::num(port, "targetPort");
    return static_cast<int>(given == 0 || api::str(service, "spec.clusterIP") == "None" ? number : given);
  }
  return usage_error("Service {} does not have a service port {}", api::str(service, "metadata.name"),
                     wanted);
}

// "8080:80", "80", ":80"; a name may stand for the port of the pod.
Result<PortPair> port_pair(const std::string& word, const Json* service, const Json& pod) {
  const auto colon = word.find(':');
  const std::string remote = colon == std::string::npos ? word : word.substr(colon + 1);
  if (remote.empty()) return usage_error("remote port cannot be empty");
  PortPair out{0, 0};
  if (service != nullptr) {
    MK_ASSIGN(out.remote, port_behind(*service, pod, remote));
  } else if (parse_int(remote)) {
    MK_ASSIGN(out.remote, port_number(remote));
  } else {
    MK_ASSIGN(out.remote, container_port(pod, remote));
  }
  if (out.remote == 0) return usage_error("remote port must be > 0");
  if (colon != std::string::npos && colon > 0) {
    MK_ASSIGN(out.local, port_number(std::string_view(word).substr(0, colon)));
  } else if (colon == std::string::npos) {
    out.local = static_cast<int>(parse_int(remote).value_or(out.remote));
  }
  return out;
}

// One connection to the pod, which all connections to the local ports share.
class PortForwarder {
 public:
  PortForwarder(Session& session, Io& io) : session_(session), io_(io) {}

  // Ends with the connection, or when the pod takes none.
  rt::Task<Result<int>> run(std::string target, std::vector<std::string> addresses,
                            std::vector<PortPair> ports) {
    std::vector<std::string> protocols{"SPDY/3.1+portforward.k8s.io"};
    auto socket = co_await session_.http().websocket(session_.request("GET", target), std::move(protocols));
    if (socket.ok()) {
      connection_ = net::connect_spdy(net::tunnel_in(std::move(*socket)));
    } else {
      auto plain = co_await upgrade_to_spdy(session_, std::move(target), "portforward.k8s.io");
      if (!plain) co_return session_.explain(std::move(plain).error());
      connection_ = std::move(*plain);
    }
    auto listening = listen(addresses, ports);
    if (listening.ok()) {
      io_.out.flush();
      co_await rt::race(connection_->run(), refused_.wait());
    }
    for (const auto& listener : listeners_) co_await listener->stop();
    if (!listening.ok()) co_return std::move(listening).error();
    co_return usage_error("lost connection to pod");
  }

 private:
  Result<void> listen(const std::vector<std::string>& addresses, const std::vector<PortPair>& ports) {
    for (PortPair port : ports) {
      const std::size_t before = listeners_.size();
      for (const auto& address : addresses) {
        // Both families of localhost count as one: a machine may lack the second.
        if (address == "localhost") {
          listen_on("127.0.0.1", port, true);
          listen_on("::1", port, false);
        } else {
          listen_on(address, port, true);
        }
      }
      if (listeners_.size() == before)
        return usage_error("unable to listen on any of the requested ports: [{{{} {}}}]", port.local,
                           port.remote);
    }
    return ok();
  }

  void listen_on(const std::string& address, PortPair& port, bool tells) {
    const auto local = std::make_shared<int>(port.local);
    auto listener = net::listen_tcp(session_.loop(), address, port.local,
                                    [this, local, remote = port.remote](auto client, const net::Peer&) {
                                      return serve(std::move(client), *local, remote);
                                    });
    if (!listener) {
      if (tells)
        io_.err << fmt::format("Unable to listen on port {}: {}\n", port.local, listener.error().message());
      return;
    }
    port.local = *local = (*listener)->port();
    io_.out << fmt::format("Forwarding from {} -> {}\n", endpoint_text(address, port.local), port.remote);
    listeners_.push_back(std::move(*listener));
  }

  rt::Task<> serve(std::shared_ptr<net::RawStream> client, int local, int remote) {
    io_.out << fmt::format("Handling connection for {}\n", local) << std::flush;
    const std::string id = std::to_string(requests_++);
    const auto complaints = co_await open("error", remote, id);
    if (complaints) co_await complaints->finish();
    const auto data = complaints ? co_await open("data", remote, id) : nullptr;
    if (data) {
      co_await rt::race(to_pod(client, data), to_client(data, client));
      auto why = co_await complaints->read();
      if (why.ok() && !why->empty()) {
        io_.err << fmt::format("error: an error occurred forwarding {} -> {}: {}\n", local, remote, *why)
                << std::flush;
        refused_.notify_all();
      }
    }
    client->close();
  }

  rt::Task<std::shared_ptr<net::SpdyStream>> open(const char* type, int port, const std::string& id) {
    net::Headers headers;
    headers.add("streamtype", type);
    headers.add("port", std::to_string(port));
    headers.add("requestid", id);
    auto stream = co_await connection_->open(std::move(headers));
    co_return stream.ok() ? std::move(*stream) : nullptr;
  }

  // The client's end is passed on; the connection is over when the pod's end has come.
  static rt::Task<> to_pod(std::shared_ptr<net::RawStream> client, std::shared_ptr<net::SpdyStream> pod) {
    for (;;) {
      auto data = co_await client->read_some(kForwardedAtOnce);
      if (!data.ok() || data->empty() || !(co_await pod->write(std::move(*data))).ok()) break;
    }
    co_await pod->finish();
    rt::Event never;
    co_await never.wait();
  }

  static rt::Task<> to_client(std::shared_ptr<net::SpdyStream> pod, std::shared_ptr<net::RawStream> client) {
    for (;;) {
      auto data = co_await pod->read();
      if (!data.ok() || data->empty() || !(co_await client->write_all(std::move(*data))).ok()) co_return;
    }
  }

  Session& session_;
  Io& io_;
  std::unique_ptr<net::SpdySession> connection_;
  std::vector<std::unique_ptr<net::TcpListener>> listeners_;
  rt::Event refused_;
  int requests_ = 0;
};

}  // namespace

Result<int> run_port_forward(Invocation& call) {
  std::vector<std::string> addresses;
  std::string pod_timeout = "1m";
  call.flags.list("address", 0, addresses).text("pod-running-timeout", 0, pod_timeout);
  MK_TRY(call.parse());
  if (call.words.size() < 2)
    return usage_error(
        "TYPE/NAME and list of ports are required for port-forward\nSee 'kubectl port-forward -h' for help "
        "and "
        "examples");
  if (addresses.empty()) addresses = {"localhost"};
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(const Target target, resolve_one(*session, {call.words[0]}, "pods"));
  MK_TRY(await_pods(*session, target, pod_timeout));
  MK_ASSIGN(const auto pods, pods_behind(*session, target));
  if (pods.empty()) return usage_error("no pods found for {}", target.label());
  const Json& pod = pods[0];
  if (api::str(pod, "status.phase") != "Running")
    return usage_error("unable to forward port because pod is not running. Current status={}",
                       api::str(pod, "status.phase"));
  Json service;
  if (target.resource->kind == "Service") {
    MK_ASSIGN(service, session->get(target.path()));
  }
  std::vector<PortPair> ports;
  for (std::size_t i = 1; i < call.words.size(); ++i) {
    MK_ASSIGN(const PortPair port, port_pair(call.words[i], service.is_null() ? nullptr : &service, pod));
    ports.push_back(port);
  }
  const std::string path = "/api/v1/namespaces/" + url_encode(api::str(pod, "metadata.namespace")) +
                           "/pods/" + url_encode(api::str(pod, "metadata.name")) + "/portforward";
  PortForwarder forwarder(*session, call.io);
  return wait_for(session->loop(), forwarder.run(path, std::move(addresses), std::move(ports)));
}

}  // namespace mk::kubectl
