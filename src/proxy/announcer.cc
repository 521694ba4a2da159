#include "announcer.h"

#include <algorithm>
#include <tuple>

#include "mk/api/node_ready.h"
#include "mk/api/pods.h"
#include "mk/api/resource.h"
#include "mk/base/hash.h"
#include "mk/base/log.h"

namespace mk::proxy {

namespace {

constexpr Log kLog("proxy");

}  // namespace

int turn_of(const std::string& node, const IpAddress& address, const std::vector<api::Object>& nodes) {
  std::vector<std::tuple<bool, bool, std::uint64_t, std::string>> order;
  order.reserve(nodes.size());
  const std::uint64_t seed = hash64(address.bytes(), 0);
  for (const api::Object& each : nodes) {
    const auto name = each.name();
    order.emplace_back(!api::is_ready_node(each), api::corev1::Node(each).spec().unschedulable(),
                       hash64(name, seed), name);
  }
  std::sort(order.begin(), order.end());
  const auto found =
      std::find_if(order.begin(), order.end(), [&](const auto& each) { return std::get<3>(each) == node; });
  return found == order.end() ? Claims::kNever : static_cast<int>(found - order.begin());
}

Announcer::Announcer(rt::Loop& loop, rt::Clock& clock, rt::Random& random, client::Client& client,
                     std::string node_name, std::optional<IpAddress> virtual_ip)
    : client_(client),
      clock_(clock),
      node_name_(std::move(node_name)),
      virtual_ip_(virtual_ip),
      nodes_(client, clock, random, api::resources::kNodes, "", {}),
      group_(loop.executor()) {
  nodes_.on_change([this](const api::Object&, const api::Object&) { take_turns(); });
}

void Announcer::see(const api::Key& key, const api::Object& service, const api::Objects& slices) {
  std::vector<IpAddress> addresses;
  if (service)
    for (const auto& text : api::pool_addresses(service))
      if (const auto address = IpAddress::parse(text); address && address->names_one_machine())
        addresses.push_back(*address);
  if (addresses.empty())
    services_.erase(key);
  else
    services_[key] = {std::move(addresses), api::WantedNodes(service, slices),
                      client::EventRecorder::reference(service)};
}

void Announcer::before_rules() {
  ruled_ = false;
  if (!claims_ && (!looked_ || !services_.empty())) begin();
  looked_ = true;
  std::set<IpAddress> wanted;
  for (const auto& [key, service] : services_)
    wanted.insert(service.addresses.begin(), service.addresses.end());
  if (claims_) claims_->keep_only(wanted);
}

// Also for what an earlier process has left.
void Announcer::begin() {
  lan_ = make_lan([this](const IpAddress& address) { return address != virtual_ip_; });
  if (services_.empty() && lan_->held().empty()) return lan_.reset();
  claims_ = std::make_unique<Claims>(
      *lan_, clock_.mono(),
      [this](const IpAddress& address, bool bad, const std::string& what) { tell(address, bad, what); });
  events_ = std::make_unique<client::EventRecorder>(client_, clock_, group_, "kube-proxy", node_name_);
  nodes_.start(group_);
  group_.spawn("load balancers' addresses", run());
}

void Announcer::after_rules() {
  ruled_ = true;
  take_turns();
}

void Announcer::take_turns() {
  if (!claims_ || !ruled_ || !nodes_.synced()) return;
  const auto nodes = api::balancing_nodes(nodes_.all());
  Claims::Turns turns;
  for (const auto& [key, service] : services_) {
    auto wanted = nodes;
    std::erase_if(wanted, [&which = service.nodes](const api::Object& node) { return !which.has(node); });
    for (const auto& address : service.addresses) turns[address] = turn_of(node_name_, address, wanted);
  }
  claims_->set(turns, clock_.mono());
}

void Announcer::tell(const IpAddress& address, bool bad, const std::string& what) {
  const std::string text = address.str();
  if (bad)
    kLog.warn("cannot announce the address of a load balancer", "address", text, "why", what);
  else
    kLog.info("this node announces the address of a load balancer", "address", text);
  for (const auto& [key, service] : services_)
    if (std::find(service.addresses.begin(), service.addresses.end(), address) != service.addresses.end())
      events_->record(service.reference, bad ? "Warning" : "Normal", bad ? "AddressFailed" : "NodeAssigned",
                      bad ? "node " + node_name_ + " cannot announce " + text + ": " + what
                          : "node " + node_name_ + " announces " + text);
}

rt::Task<> Announcer::run() {
  co_await nodes_.wait_synced();
  take_turns();
  for (;;) {
    co_await clock_.sleep_for(Claims::kEvery);
    if (!claims_->empty()) claims_->look(clock_.mono());
  }
}

rt::Task<> Announcer::stop() {
  co_await group_.stop();
}

}  // namespace mk::proxy
