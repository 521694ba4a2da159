// Commits changes to the kernel's tables, and queries those tables.
#include <linux/membarrier.h>
#include <linux/netfilter/nf_tables.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "mk/netlink/nftables.h"
#include "netfilter.h"

namespace mk::netlink {
namespace {

constexpr int type_of(int message) {
  return NFNL_SUBSYS_NFTABLES << 8 | message;
}

std::string standby_name(const std::string& table) {
  return table + "-standby";
}

std::string table_message(IpFamily family, const std::string& table, int type, int flags = 0,
                          std::string_view attributes = {}) {
  return netfilter_message(type_of(type), flags, words_of(family).number,
                           Attributes().text(NFTA_TABLE_NAME, table).raw(attributes));
}

Result<void> send_batch(const std::string& messages) {
  if (messages.empty()) return ok();
  const auto bound = [](int type) { return netfilter_message(type, 0, AF_UNSPEC, {}, NFNL_SUBSYS_NFTABLES); };
  const std::string batch = bound(NFNL_MSG_BATCH_BEGIN) + messages + bound(NFNL_MSG_BATCH_END);
  NetfilterSocket netlink;
  // The kernel takes a batch in one piece, and has answered when send() returns: with what failed, or
  // nothing.
  const int room = static_cast<int>(std::min<std::size_t>(2 * batch.size() + (1 << 16), 1 << 30));
  if (netlink.ready()) ::setsockopt(netlink.fd(), SOL_SOCKET, SO_SNDBUFFORCE, &room, sizeof room);
  int code = 0;
  if (!netlink.ready() || !netlink.send(batch)) code = errno;
  if (code == 0) code = netlink.first_error();
  if (code == 0) return ok();
  const std::string hint = code == EOPNOTSUPP || code == EPROTONOSUPPORT || code == EINVAL
                               ? " (this kernel may lack nftables: modprobe nf_tables must work)"
                               : "";
  return Error(Reason::kInternalError, "change nftables: " + std::string(std::strerror(code)) + hint);
}

Result<void> remove_if_present(IpFamily family, const std::string& table) {
  if (!has_filter_table(family, table)) return ok();
  return send_batch(table_message(family, table, NFT_MSG_DELTABLE));
}

}  // namespace

Result<void> FilterChanges::commit_to(const std::string& table) const {
  std::string batch;
  if (replaces_table_) {
    const std::string create = table_message(family_, table, NFT_MSG_NEWTABLE, NLM_F_CREATE);
    batch = create + table_message(family_, table, NFT_MSG_DELTABLE) + create;
  }
  for (const Message& message : messages_)
    batch += table_message(family_, table, message.type, message.flags, message.attributes);
  MK_TRY(send_batch(batch));
  if (replaces_table_) wait_for_packets_in_flight();
  return ok();
}

// The module's README explains why a replacement needs the standby table.
Result<void> FilterChanges::commit() const {
  if (!replaces_table_) return commit_to(table_);
  const std::string standby = standby_name(table_);
  if (has_filter_table(family_, table_)) MK_TRY(commit_to(standby));
  const auto replaced = commit_to(table_);
  const auto removed = remove_if_present(family_, standby);
  return replaced.ok() ? removed : replaced;
}

Result<void> remove_filter_table(IpFamily family, const std::string& name) {
  MK_TRY(remove_if_present(family, standby_name(name)));
  return remove_if_present(family, name);
}

// Packets pass a hook under the RCU read lock, and this barrier waits for an RCU grace period. The kernel
// skips the barrier on one processor and refuses it with nohz_full, so a pause has to suffice there.
void wait_for_packets_in_flight() {
  constexpr useconds_t kPause = 20'000;
  if (::syscall(SYS_membarrier, MEMBARRIER_CMD_GLOBAL, 0, 0) != 0 || ::sysconf(_SC_NPROCESSORS_ONLN) == 1)
    ::usleep(kPause);
}

bool has_filter_table(IpFamily family, const std::string& name) {
  NetfilterSocket netlink;
  bool found = false;
  if (!netlink.ready() || !netlink.send(table_message(family, name, NFT_MSG_GETTABLE))) return false;
  netlink.receive([&](int type, std::string_view) {
    found = type == type_of(NFT_MSG_NEWTABLE);
    return false;
  });
  return found;
}

int count_filter_rules(IpFamily family, const std::string& table) {
  NetfilterSocket netlink;
  int rules = 0;
  if (!netlink.ready() || !netlink.send(table_message(family, table, NFT_MSG_GETRULE, NLM_F_DUMP))) return 0;
  netlink.receive([&rules](int type, std::string_view) {
    if (type == type_of(NFT_MSG_NEWRULE)) ++rules;
    return type == type_of(NFT_MSG_NEWRULE);
  });
  return rules;
}

}  // namespace mk::netlink
