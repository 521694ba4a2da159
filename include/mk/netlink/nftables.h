#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mk/base/ip.h"
#include "mk/base/result.h"

// The kernel's packet filter (nftables), written over netlink: no program is needed.
namespace mk::netlink {

enum class PacketField { kSource, kDestination, kDestinationPort, kProtocol };
enum class FilterHook { kPrerouting, kInput, kForward, kOutput, kPostrouting };  // as the kernel numbers them

// Conditions in their order, and what happens to a packet that meets them all.
class FilterRule {
 public:
  explicit FilterRule(IpFamily family) : family_(family) {}  // that of the table

  FilterRule& established();  // of a connection that was let through before, or belonging to one
  FilterRule& new_connection();
  FilterRule& one_in(std::uint32_t packets);       // at random
  FilterRule& after_dnat();                        // of a connection whose destination was translated
  FilterRule& of_ordinary_user();                  // from a socket of neither root nor the kernel
  FilterRule& of_group(std::uint32_t group);       // from a socket that a process of this group has opened
  FilterRule& leaves_by(std::string_view device);  // A final "*" stands for any rest of the name.
  FilterRule& in_set(const std::vector<PacketField>& fields, const std::string& set);
  FilterRule& in_range(PacketField address, const IpRange& range, bool inside = true);
  FilterRule& protocol(int number);
  FilterRule& destination_ports(int first, int last);  // behind protocol()

  FilterRule& accept();  // in this hook's chain; those of other priorities still see the packet
  FilterRule& drop();
  FilterRule& reject();  // with "port unreachable"
  FilterRule& reset_tcp();
  FilterRule& set_mark(std::uint32_t bits);
  FilterRule& dnat_by(const std::vector<PacketField>& fields, const std::string& map);  // unless it misses
  FilterRule& jump(const std::string& chain);
  FilterRule& jump_by(PacketField field, const std::string& map);  // to the chain that the map has for it

  bool operator==(const FilterRule&) const = default;

 private:
  friend class FilterChanges;
  FilterRule& add(const char* expression, std::string_view attributes);
  FilterRule& load(PacketField field, int slot);
  void load_key(const std::vector<PacketField>& fields);
  FilterRule& change_bits(std::uint32_t mask, std::uint32_t flip);
  FilterRule& conntrack_has(std::uint32_t key, std::uint32_t any_of);
  FilterRule& compare(int how, std::string_view value);
  FilterRule& verdict(int code, const std::string& chain = "");

  IpFamily family_;
  std::string expressions_;  // as the kernel takes them
};

// What a set is asked for: the fields' bytes, as PacketField names them.
std::string filter_key(const IpAddress& address);
std::string filter_key(const IpAddress& address, const IpAddress& other);
std::string filter_key(const IpAddress& address, int port);
std::string protocol_key(int protocol);

// Changes to one table. They are made in this order, and all at once or not at all.
class FilterChanges {
 public:
  FilterChanges(IpFamily family, std::string table) : family_(family), table_(std::move(table)) {}

  // The changes start from an empty table, which replaces any existing one without a gap for packets.
  void replace_table() { replaces_table_ = true; }

  void add_set(const std::string& name, const std::vector<PacketField>& fields);
  void add_map(const std::string& name, PacketField field);  // to chains
  // Maps the fields to an address and a port.
  void add_destination_map(const std::string& name, const std::vector<PacketField>& fields);
  void add_destination(const std::string& map, const std::string& key, const IpAddress& address, int port);
  void remove_set(const std::string& name);
  void add_elements(const std::string& set, const std::vector<std::string>& keys);
  void add_element(const std::string& map, const std::string& key, const std::string& chain);
  void remove_elements(const std::string& set, const std::vector<std::string>& keys);

  void add_chain(const std::string& name);
  // Sees what this machine forwards; of several, the lower priority first.
  void add_forward_chain(const std::string& name, int priority) {
    add_hook_chain(name, "filter", FilterHook::kForward, priority);
  }
  void add_hook_chain(const std::string& name, std::string_view type, FilterHook at, int priority);
  void clear_chain(const std::string& name);
  void remove_chain(const std::string& name);  // empty, and nothing jumps to it
  void add_rule(const std::string& chain, const FilterRule& rule);

  int size() const { return static_cast<int>(messages_.size()); }
  Result<void> commit() const;  // blocking

 private:
  struct Message {
    int type, flags;
    std::string attributes;  // without the table's name
  };

  Result<void> commit_to(const std::string& table) const;
  void add(int type, int flags, std::string_view attributes);
  void change_elements(int type, const std::string& set, const std::vector<std::string>& keys);
  void add_elements_message(int type, const std::string& set, std::string_view list);

  IpFamily family_;
  std::string table_;
  std::vector<Message> messages_;
  int sets_ = 0;
  bool replaces_table_ = false;
};

// Blocking.
bool has_filter_table(IpFamily family, const std::string& name);
int count_filter_rules(IpFamily family, const std::string& table);
Result<void> remove_filter_table(IpFamily family, const std::string& name);  // a missing one is no error
// Returns when no packet can still be in the rules that preceded the last commit.
void wait_for_packets_in_flight();

}  // namespace mk::netlink
