#include "server_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <memory>
#include <utility>

#include "mk/api/editors/authorizationv1.h"
#include "mk/api/node_ready.h"
#include "mk/api/resource.h"
#include "mk/history/node_record.h"
#include "mk/rt/all.h"

namespace mk::node {
namespace {

constexpr std::size_t kHistoryBytesMax = 4 << 20, kHistoryNodesMax = 64, kHistoryNodesAtOnce = 16;
constexpr std::size_t kHistoryRequestsMax = 8, kHistoryRequestsOfUserMax = 2;
constexpr auto kHistoryPatience = std::chrono::seconds(5);

}  // namespace

rt::Task<Result<bool>> ServerHistory::may(const apiserver::OperationCall& call, const char* verb,
                                          const char* resource, const char* subresource, std::string ns) {
  using api::authorizationv1::SubjectAccessReview;
  static const api::Gvr kReviews{"authorization.k8s.io", "v1", "subjectaccessreviews"};
  api::Draft<SubjectAccessReview> review;
  review.set_kind();
  review.spec().user().set(call.user);
  for (const std::string& group : call.groups) review.spec().groups().append().set(group);
  for (const auto& [key, values] : call.extra)
    for (const std::string& value : values) review.spec().extra()[key].append().set(value);
  const auto attributes = review.spec().resource_attributes();
  attributes.verb().set(verb);
  attributes.version().set("v1");
  attributes.resource().set(resource);
  attributes.subresource().set(subresource);
  attributes.ns().set(ns);
  MK_CO_ASSIGN(const api::Object answer,
               co_await admin_.create(kReviews, "", review.finish(), client::WriteOptions()));
  co_return SubjectAccessReview(answer).status().allowed();
}

rt::Task<Result<history::Reader>> ServerHistory::reader_of(const apiserver::OperationCall& call) {
  history::Reader out;
  out.ns = net::Query(call.exchange->request().query()).get("namespace");
  MK_CO_ASSIGN(const bool may_list, co_await may(call, "list", "pods", "", out.ns));
  if (!may_list)
    co_return Error(Reason::kForbidden, fmt::format("the history needs the right to list the pods of {}",
                                                    out.ns.empty() ? "all namespaces" : "that namespace"));
  MK_CO_ASSIGN(out.may_read_logs, co_await may(call, "get", "pods", "log", out.ns));
  MK_CO_ASSIGN(out.may_read_machines, co_await may(call, "get", "nodes", "proxy", ""));
  if (out.ns.empty()) co_return out;
  MK_CO_ASSIGN(const bool lists_all, co_await may(call, "list", "pods", "", ""));
  MK_CO_ASSIGN(const bool reads_all, co_await may(call, "get", "pods", "log", ""));
  if (lists_all && reads_all == out.may_read_logs) co_return out;
  out.owners.emplace();
  using namespace api::resources;
  for (const api::Gvr& resource : {kPods, kReplicaSets, kStatefulSets, kDaemonSets, kJobs}) {
    MK_CO_ASSIGN(const client::ObjectList all, co_await admin_.list(resource, out.ns, client::ListOptions()));
    for (const api::Object& each : all.items)
      out.owners->emplace(resource == kPods ? history::owner_of(each) : each.uid());
  }
  co_return out;
}

rt::Task<Result<history::Entries>> ServerHistory::ask_node(api::Object node, const history::Reader& reader) {
  if (!api::is_ready_node(node)) co_return Error(Reason::kServiceUnavailable, "it is not Ready");
  const std::string name(node.name());
  const Error silent(Reason::kServiceUnavailable, "it does not answer");
  const auto kubelet = api_.kubelet_of(name);
  if (!kubelet.ok()) co_return silent;
  const auto answer = co_await rt::with_timeout(clock_, kHistoryPatience,
                                                (*kubelet)->request(net::Request("GET", "/history")));
  if (!answer || !answer->ok()) co_return silent;
  if ((*answer)->status == 404) co_return Error(Reason::kNotFound, "it runs an earlier release");
  if ((*answer)->status != 200) co_return silent;
  co_return history::entries_for(reader, name, (*answer)->body);
}

rt::Task<> ServerHistory::add_node(api::Object node, const history::Reader& reader, std::size_t bytes_max,
                                   history::Report& report) {
  auto entries = co_await ask_node(node, reader);
  if (!entries.ok()) {
    report.unchecked.push_back(reader.may_read_machines
                                   ? fmt::format("node {} ({})", node.name(), entries.error().message())
                                   : "a node that does not answer");
    co_return;
  }
  history::fit(*entries, bytes_max);
  std::ranges::move(*entries, std::back_inserter(report.items));
}

rt::Task<Result<api::Json>> ServerHistory::operate(apiserver::OperationCall call) {
  if (call.method != "GET" || !call.rest.empty())
    co_return Error(Reason::kMethodNotAllowed, "the history is read with GET /mk/v1/history");
  MK_CO_ASSIGN(const history::Reader reader, co_await reader_of(call));
  if (asking_.size() >= kHistoryRequestsMax || asking_.count(call.user) >= kHistoryRequestsOfUserMax)
    co_return Error(Reason::kTooManyRequests, "too many requests for the history are open");
  const auto leave = [this, own = asking_.insert(call.user)](ServerHistory* /*self*/) { asking_.erase(own); };
  const std::unique_ptr<ServerHistory, decltype(leave)> place(this, leave);
  MK_CO_ASSIGN(client::ObjectList nodes,
               co_await admin_.list(api::resources::kNodes, "", client::ListOptions()));
  history::Report report{.hides_output = !reader.may_read_logs};
  if (nodes.items.size() > kHistoryNodesMax) {
    nodes.items.resize(kHistoryNodesMax);
    report.unchecked.push_back(fmt::format("the nodes after the first {}", kHistoryNodesMax));
  }
  std::vector<rt::Task<>> asks;
  for (const api::Object& node : nodes.items) {
    asks.push_back(add_node(node, reader, kHistoryBytesMax / nodes.items.size(), report));
    if (asks.size() == kHistoryNodesAtOnce) co_await rt::all(std::exchange(asks, {}));
  }
  co_await rt::all(std::move(asks));
  co_return api::record::encode(report);
}

}  // namespace mk::node
