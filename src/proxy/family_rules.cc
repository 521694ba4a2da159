#include "family_rules.h"

#include <algorithm>

#include "kernel_settings.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/firewall/iptables.h"
#include "mk/firewall/order.h"

namespace mk::proxy {

namespace {

constexpr Log kLog("proxy");
constexpr const char* kRedirectKey = "";  // before every Service's key, and so in front in the chains

void append(ServiceRules& all, ServiceRules more) {
  for (auto& [chain, lines] : more.shared) {
    auto& present = all.shared[chain];
    present.insert(present.end(), lines.begin(), lines.end());
  }
  all.own.merge(more.own);
}

}  // namespace

FamilyRules::FamilyRules(IpFamily family, rt::BlockingPool& pool, const ProxyOptions& options,
                         std::function<void(const std::string&)> read_again)
    : family_(family),
      serves_(options.serves),
      published_(options.published),
      node_port_addresses_(options.node_port_addresses),
      routed_networks_(IpSet(options.routed_networks).ranges(family)),
      pool_(pool),
      read_again_(std::move(read_again)) {
  if (const auto* range = of_family(options.service_cidr, family)) service_cidr_ = range->network().str();
  for (const auto& redirect : options.local_redirects)
    if (is_of(family, redirect.local_address)) redirects_.push_back(redirect);
  if (const auto* range = of_family(options.cluster_cidr, family)) {
    cluster_cidr_ = range->str();
    if (serves_ && nat_chains_coexist()) maps_.emplace(*range, routed_networks_);
  }
}

rt::Task<Result<void>> FamilyRules::start() {
  const auto find = [family = family_] { return firewall::find_iptables(family); };
  MK_CO_ASSIGN(const auto features, co_await pool_.run(find));
  Facts facts;
  facts.family = family_;
  facts.cluster_cidr = cluster_cidr_;
  facts.service_cidr = service_cidr_;
  facts.routed_networks = routed_networks_;
  facts.random_fully = features.random_fully;
  facts.has_connmark = co_await pool_.run(std::bind_front(firewall::has_connmark, family_));
  facts.serves = serves_;
  facts.published = published_;
  facts.node_port_addresses = node_port_addresses_;
  facts.drop_invalid = !conntrack_is_liberal();
  if (family_ == IpFamily::kV6) {
    std::set<std::string> own;
    for (const auto& redirect : redirects_) own.insert(redirect.local_address + "/128");
    facts.closed.assign(own.begin(), own.end());
  }
  book_.set_facts(std::move(facts));
  put_address_redirects();
  co_return ok();
}

void FamilyRules::put_address_redirects() {
  ServiceRules all;
  for (const auto& item : redirects_) {
    const auto replaces = [&item](const auto& entry) { return entry.second == item.cluster_ip; };
    if (item.service.empty() && std::none_of(replacements_.begin(), replacements_.end(), replaces))
      append(all, make_redirect({item.cluster_ip, item.port, to_lower(item.protocol), item.local_address,
                                 item.local_port, "answered on this node"},
                                book_.facts()));
  }
  book_.set(kRedirectKey, std::move(all));
}

// Users of other namespaces can choose a free cluster IP, and must not get the cluster's DNS queries by that.
void FamilyRules::note_replacement(const std::string& key, const std::vector<ServicePort>& ports) {
  if (!key.starts_with("kube-system/")) return;
  const auto before = replacements_;
  replacements_.erase(key);
  for (const auto& item : redirects_) {
    const auto is_other_server = [&item](const Endpoint& each) { return each.port != item.local_port; };
    for (const auto& port : ports)
      if (port.cluster_ip == item.cluster_ip && port.port == item.port &&
          std::any_of(port.endpoints.begin(), port.endpoints.end(), is_other_server))
        replacements_[key] = item.cluster_ip;
  }
  if (replacements_ != before) put_address_redirects();
}

std::vector<Frontend> FamilyRules::put(const std::string& key, std::vector<ServicePort> ports) {
  if (!serves_) {
    book_.set(key, make_guards(ports, book_.facts()));
    return {};
  }
  note_replacement(key, ports);
  const auto is_sctp = [](const ServicePort& port) { return port.protocol == "sctp"; };
  if (std::any_of(ports.begin(), ports.end(), is_sctp))
    sctp_services_.insert(key);
  else
    sctp_services_.erase(key);
  ServiceRules guards = make_guards(ports, book_.facts());
  if (!sctp_) std::erase_if(ports, is_sctp);
  ServiceRules rules = redirects_of(key, ports);
  UdpView after = udp_view(ports);
  if (maps_) maps_->take(key, ports);
  ServiceRules served = make_rules(ports, book_.facts());
  std::vector<Frontend> frontends = std::move(served.frontends);
  append(rules, std::move(served));
  append(rules, std::move(guards));
  book_.set(key, std::move(rules));

  const auto old = udp_.find(key);
  StaleFlows stale(old == udp_.end() ? UdpView() : old->second, after);
  if (stale.possible()) stale_.push_back(std::move(stale));
  if (after == UdpView())
    udp_.erase(key);
  else
    udp_[key] = std::move(after);
  return frontends;
}

// Redirects that name this Service; their lines stand before the Service's own.
ServiceRules FamilyRules::redirects_of(const std::string& key, const std::vector<ServicePort>& ports) const {
  ServiceRules all;
  for (const auto& item : redirects_) {
    if (item.service != key) continue;
    for (const auto& port : ports) {
      if (port.port != item.port || port.protocol != to_lower(item.protocol)) continue;
      if (item.only_endpoint && port.endpoints.size() > 1) continue;
      append(all, make_redirect({port.cluster_ip, port.port, port.protocol, item.local_address,
                                 item.local_port, port.name + " answered on this node"},
                                book_.facts()));
    }
  }
  return all;
}

// A port that moves between the maps and iptables is added to one before it is removed from the other.
rt::Task<Result<void>> FamilyRules::apply() {
  bool everything = std::exchange(everything_, false);
  const bool had_maps = maps_.has_value();
  if (maps_) co_await update_maps(everything);
  std::string text = everything ? "" : book_.changes();
  const bool changes_iptables = everything || !text.empty();
  if (!text.empty()) {
    const auto done = co_await restore(std::move(text));
    if (!done.ok())
      kLog.warn("an incremental change failed; writing all rules", "error", done.error().message());
    everything = !done.ok();
  }
  if (everything) {
    auto done = co_await apply_everything();
    if (!done.ok()) done = co_await apply_without_sctp(std::move(done).error());
    everything_ = everything_ || !done.ok();
    MK_CO_TRY(std::move(done));
  }
  if (maps_) {
    auto removals = maps_->removals();
    // A packet that has passed the old iptables rules must still find its port in the maps.
    if (changes_iptables && removals.size() > 0) co_await pool_.run(netlink::wait_for_packets_in_flight);
    const auto removed = co_await commit(std::move(removals));
    if (!removed.ok()) everything_ = true;
  } else if (had_maps || everything) {
    const auto removed = co_await remove_maps();
    if (!removed.ok()) kLog.warn("cannot remove the unused Service maps", "error", removed.error().message());
  }
  co_await forget_stale();
  co_return ok();
}

rt::Task<Result<void>> FamilyRules::commit(netlink::FilterChanges changes) {
  if (changes.size() == 0) co_return ok();
  auto work = [changes = std::move(changes)] { return changes.commit(); };
  co_return co_await pool_.run(std::move(work));
}

rt::Task<> FamilyRules::update_maps(bool everything) {
  if (!everything) {
    const auto done = co_await commit(maps_->updates());
    if (done.ok()) co_return;
    kLog.warn("a change of the Service maps failed; writing all of them", "error", done.error().message());
  }
  const auto done = co_await commit(maps_->everything());
  if (done.ok()) co_return;
  kLog.warn("the kernel refuses nftables maps; all Services use iptables, which is slower with many of them",
            "error", done.error().message());
  const auto services = maps_->services();
  maps_.reset();
  for (const auto& key : services) read_again_(key);
}

rt::Task<Result<void>> FamilyRules::remove_maps() {
  const auto work = [family = family_] { return netlink::remove_filter_table(family, ServiceMaps::kTable); };
  co_return co_await pool_.run(work);
}

rt::Task<Result<Present>> FamilyRules::present() {
  const auto work = [family = family_]() -> Result<Present> {
    MK_ASSIGN(const std::string saved, firewall::save_rules(family));
    return read_present(saved);
  };
  co_return co_await pool_.run(work);
}

rt::Task<Result<void>> FamilyRules::restore(std::string text) {
  auto work = [family = family_, text = std::move(text)] { return firewall::restore_rules(family, text); };
  co_return co_await pool_.run(std::move(work));
}

rt::Task<Result<void>> FamilyRules::apply_everything() {
  MK_CO_ASSIGN(const Present found, co_await present());
  if (!found.lacks_jumps) co_return co_await restore(book_.everything(found));
  auto work = [family = family_, text = book_.everything(found)] {
    return firewall::put_rules(family, text, firewall::Owner::kServices);
  };
  co_return co_await pool_.run(std::move(work));
}

// SCTP is the one protocol a kernel may lack, and one refused rule would keep out all others.
rt::Task<Result<void>> FamilyRules::apply_without_sctp(Error why) {
  if (!sctp_ || sctp_services_.empty()) co_return why;
  const auto services = sctp_services_;
  sctp_ = false;
  for (const auto& key : services) read_again_(key);
  auto done = co_await apply_everything();
  if (done.ok()) {
    kLog.error("this kernel refuses SCTP rules; Services' SCTP ports are left out", "error", why.message());
    co_return ok();
  }
  sctp_ = true;  // it was something else
  for (const auto& key : services) read_again_(key);
  co_return why;
}

rt::Task<> FamilyRules::forget_stale() {
  if (stale_.empty()) co_return;
  const auto forget = [family = family_, stale = std::exchange(stale_, {})] {
    return forget_flows(family, stale);
  };
  const auto count = co_await pool_.run(forget);
  if (!count.ok())
    kLog.warn("UDP flows to former endpoints may persist for a while", "error", count.error().message());
  else if (*count > 0)
    kLog.debug("deleted UDP conntrack entries", "count", *count);
}

rt::Task<bool> FamilyRules::check() {
  const auto found = co_await present();
  const bool lost_maps =
      maps_ && netlink::count_filter_rules(family_, ServiceMaps::kTable) < ServiceMaps::kFixedRules;
  if (!lost_maps && (!found.ok() || !found->lacks_jumps)) co_return true;
  kLog.warn("Service rules were removed by another program, writing them again");
  everything_ = true;
  co_return false;
}

rt::Task<Result<void>> FamilyRules::tear_down() {
  MK_CO_TRY(co_await remove_maps());
  MK_CO_ASSIGN(const Present found, co_await present());
  everything_ = true;
  std::string text = remove_all(found);
  if (!text.empty()) MK_CO_TRY(co_await restore(std::move(text)));
  co_return co_await pool_.run(std::bind_front(firewall::remove_unused_hold, family_));
}

}  // namespace mk::proxy
