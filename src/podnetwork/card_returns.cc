#include <arpa/inet.h>
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <linux/tc_act/tc_mirred.h>

#include "mk/podnetwork/netlink.h"

namespace mk::podnetwork {
namespace {

// Each family has one priority among the device's egress filters.
tcmsg egress_filter(int index, IpFamily family) {
  const bool is_v4 = family == IpFamily::kV4;
  tcmsg out{};
  out.tcm_ifindex = index;
  out.tcm_parent = TC_H_MAKE(TC_H_CLSACT, TC_H_MIN_EGRESS);
  out.tcm_info = TC_H_MAKE((is_v4 ? 1U : 2U) << 16U, htons(is_v4 ? ETH_P_IP : ETH_P_IPV6));
  return out;
}

// Like `u32 match u32 0 0 indev CARD action mirred ingress redirect dev CARD` of tc.
void add_redirection(netlink::NetlinkMessage& message, const std::string& card, int index) {
  tc_u32_sel everything{};
  everything.flags = TC_U32_TERMINAL;
  tc_mirred redirection{};
  redirection.action = TC_ACT_STOLEN;
  redirection.eaction = TCA_INGRESS_REDIR;
  redirection.ifindex = static_cast<std::uint32_t>(index);
  message.text(TCA_KIND, "u32");
  const auto options = message.begin(TCA_OPTIONS);
  message.number(TCA_U32_SEL, everything).text(TCA_U32_INDEV, card);
  const auto actions = message.begin(TCA_U32_ACT);
  const auto first = message.begin(1);
  message.text(TCA_ACT_KIND, "mirred");
  const auto parameters = message.begin(TCA_ACT_OPTIONS);
  message.number(TCA_MIRRED_PARMS, redirection);
  for (const std::size_t each : {parameters, first, actions, options}) message.end(each);
}

}  // namespace

Result<void> Netlink::set_card_returns(int index, IpFamily family, const std::map<std::string, int>& cards) {
  Message removal(RTM_DELTFILTER, 0);
  (void)transact(removal.body(egress_filter(index, family)));  // The device may have no filters.
  if (cards.empty()) return ok();
  tcmsg hook{};
  hook.tcm_ifindex = index;
  hook.tcm_handle = TC_H_MAKE(TC_H_CLSACT, 0);
  hook.tcm_parent = TC_H_CLSACT;
  Message queue(RTM_NEWQDISC, NLM_F_CREATE | NLM_F_EXCL);
  MK_TRY(perform(queue.body(hook).text(TCA_KIND, "clsact"), "add the qdisc clsact", EEXIST));
  for (const auto& [card, card_index] : cards) {
    Message filter(RTM_NEWTFILTER, NLM_F_CREATE | NLM_F_EXCL);
    add_redirection(filter.body(egress_filter(index, family)), card, card_index);
    MK_TRY(perform(filter, "add a tc filter for " + card));
  }
  return ok();
}

}  // namespace mk::podnetwork
