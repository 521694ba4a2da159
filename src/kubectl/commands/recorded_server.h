#pragma once

#include <fmt/format.h>

#include <map>
#include <mutex>
#include <sstream>
#include <thread>

#include "commands/command.h"
#include "mk/net/server.h"

// For tests of commands.
namespace mk::kubectl {

using ExchangePtr = std::shared_ptr<net::Exchange>;

inline const char* const kCore =
    R"({"kind":"APIGroupDiscoveryList","apiVersion":"apidiscovery.k8s.io/v2","items":[{"metadata":{},"versions":[{"version":"v1","resources":[
 {"resource":"pods","singularResource":"pod","scope":"Namespaced","shortNames":["po"],"categories":["all"],"verbs":["get","list"],"responseKind":{"group":"","version":"v1","kind":"Pod"}},
 {"resource":"services","singularResource":"service","scope":"Namespaced","shortNames":["svc"],"categories":["all"],"verbs":["get","list"],"responseKind":{"group":"","version":"v1","kind":"Service"}},
 {"resource":"nodes","singularResource":"node","scope":"Cluster","shortNames":["no"],"verbs":["get"],"responseKind":{"group":"","version":"v1","kind":"Node"}},
 {"resource":"configmaps","singularResource":"configmap","scope":"Namespaced","shortNames":["cm"],"verbs":["get"],"responseKind":{"group":"","version":"v1","kind":"ConfigMap"}}]}]}]})";
inline const char* const kGroups =
    R"({"kind":"APIGroupDiscoveryList","apiVersion":"apidiscovery.k8s.io/v2","items":[{"metadata":{"name":"apps"},"versions":[{"version":"v1","resources":[
 {"resource":"deployments","singularResource":"deployment","scope":"Namespaced","shortNames":["deploy"],"categories":["all"],"verbs":["get","list"],
  "responseKind":{"group":"apps","version":"v1","kind":"Deployment"},"subresources":[{"subresource":"scale","responseKind":{"group":"autoscaling","version":"v1","kind":"Scale"},"verbs":["get"]}]}]}]}]})";
// Answers recorded documents on a thread of its own and remembers what was asked.
class RecordedServer {
 public:
  RecordedServer() {
    answers["GET /api"] = {200, kCore};
    answers["GET /apis"] = {200, kGroups};
    server_ = net::listen_http(loop_, *clock_, "127.0.0.1", 0, {}, {}, [this](ExchangePtr exchange) {
                return answer(std::move(exchange));
              }).value();
    thread_ = std::thread([this] { loop_.run(); });
  }
  ~RecordedServer() {
    loop_.post([this] { loop_.stop(); });
    thread_.join();
    rt::run_until_done(loop_, server_->stop());
  }

  // Runs kubectl against it.
  int run(std::vector<std::string> arguments, std::string input = "") {
    arguments.insert(arguments.begin(), fmt::format("--server=http://127.0.0.1:{}", server_->port()));
    std::istringstream in(input);
    std::ostringstream out_stream, err_stream;
    Io io{in, out_stream, err_stream};
    const int code = kubectl::run(io, std::move(arguments));
    out = out_stream.str();
    err = err_stream.str();
    return code;
  }

  std::string requests() {
    const std::lock_guard lock(mutex_);
    return log_;
  }

  std::map<std::string, std::pair<int, std::string>> answers;
  std::string out, err;
  std::string warning;           // a header of every answer
  std::string authorization;     // of the last request
  bool nothing_happens = false;  // watches go on with bookmarks alone

 private:
  rt::Task<> answer(ExchangePtr exchange) {
    const auto& request = exchange->request();
    std::string key = request.method + " " + request.target;
    if (key.ends_with("limit=500")) key.resize(key.find_last_of("?&"));  // every list has one page
    {
      const std::lock_guard lock(mutex_);
      authorization = request.headers.get("Authorization");
      if (request.target != "/api" && request.target != "/apis")
        log_ += key + (request.body.empty() ? "" : " " + request.body) + "\n";
    }
    auto found = answers.find(key);
    if (found == answers.end()) found = answers.find(request.method + " " + std::string(request.path()));
    if (found == answers.end() && exchange->wants_websocket()) {
      co_await answer_exec(exchange);
      co_return;
    }
    if (nothing_happens && request.target.find("watch=true") != std::string::npos) {
      co_await rt::race(bookmarks(exchange), exchange->client_gone());
      co_return;
    }
    net::Response response(
        404, "application/json",
        R"({"kind":"Status","status":"Failure","reason":"NotFound","code":404,"message":"pods \"x\" not found"})");
    if (found != answers.end())
      response = net::Response(found->second.first, "application/json", found->second.second);
    if (!warning.empty()) response.headers.add("Warning", warning);
    (void)co_await exchange->respond(std::move(response));
  }

  // A watch in which nothing happens.
  rt::Task<> bookmarks(ExchangePtr exchange) {
    net::Headers headers;
    headers.set("Content-Type", "application/json");
    auto body = (co_await exchange->start(200, std::move(headers))).value();
    for (bool heard = true; heard;) {
      std::vector<SharedBytes> line;
      line.emplace_back(std::string(R"({"type":"BOOKMARK","object":{"metadata":{"resourceVersion":"9"}}})") +
                        "\n");
      heard = (co_await body->write(std::move(line))).ok();
      co_await clock_->sleep_for(std::chrono::milliseconds(20));
    }
  }

  // A command that says something on both outputs and ends with 3.
  static rt::Task<> answer_exec(ExchangePtr exchange) {
    std::vector<std::string> protocols{"v5.channel.k8s.io"};
    auto socket = (co_await exchange->accept_websocket(std::move(protocols))).value();
    const std::string status =
        R"({"status":"Failure","reason":"NonZeroExitCode","details":{"causes":[{"reason":"ExitCode","message":"3"}]}})";
    for (const auto& frame : {std::string("\x01hello\n"), std::string("\x02oops\n"), "\x03" + status}) {
      net::WebSocket::Message message(true, frame);
      (void)co_await socket->write(std::move(message));
    }
    (void)co_await socket->read();
  }

  rt::Loop loop_;
  std::unique_ptr<rt::Clock> clock_ = rt::make_real_clock();
  std::unique_ptr<net::HttpServer> server_;
  std::thread thread_;
  std::mutex mutex_;
  std::string log_;
};

}  // namespace mk::kubectl
