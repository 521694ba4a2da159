#include "mk/netlink/nftables.h"

#include <arpa/inet.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_tables.h>
#include <netinet/in.h>

#include <algorithm>

#include "netfilter.h"

namespace mk::netlink {
namespace {

// As the program `nft` numbers them; the kernel only keeps them for it.
constexpr std::uint32_t kAddressType[] = {7, 8}, kProtocolType = 12, kPortType = 13, kTypeBits = 6;

constexpr int kFirstSlot = NFT_REG32_00;  // registers of 4 bytes; a key lies in several, one behind the other

struct Place {
  std::uint32_t base, offset, size, type;
};

Place place_of(IpFamily family, PacketField field) {
  if (field == PacketField::kDestinationPort) return {NFT_PAYLOAD_TRANSPORT_HEADER, 2, 2, kPortType};
  if (field == PacketField::kProtocol) return {0, 0, 1, kProtocolType};  // not read from the payload
  // The destination lies behind the source.
  const std::uint32_t source = family == IpFamily::kV4 ? 12 : 8, size = family == IpFamily::kV4 ? 4 : 16;
  return {NFT_PAYLOAD_NETWORK_HEADER, source + (field == PacketField::kDestination ? size : 0), size,
          kAddressType[static_cast<std::size_t>(family)]};
}

// The type and size of concatenated fields.
Place key_of(IpFamily family, const std::vector<PacketField>& fields) {
  Place key{};
  for (const auto field : fields) {
    const Place place = place_of(family, field);
    key.type = key.type << kTypeBits | place.type;
    key.size += NLA_ALIGN(place.size);
  }
  return key;
}

std::string host_bytes(std::uint32_t number) {
  return {reinterpret_cast<const char*>(&number), sizeof number};
}

std::string port_bytes(int port) {
  return {static_cast<char>(port >> 8), static_cast<char>(port)};
}

Attributes value_of(std::string_view bytes) {
  return Attributes().bytes(NFTA_DATA_VALUE, bytes);
}

Attributes verdict_of(int code, const std::string& chain) {
  Attributes out;
  out.number(NFTA_VERDICT_CODE, static_cast<std::uint32_t>(code));
  if (!chain.empty()) out.text(NFTA_VERDICT_CHAIN, chain);
  return Attributes().nested(NFTA_DATA_VERDICT, out);
}

std::string prefix_mask(std::size_t size, int prefix) {
  std::string out(size, '\0');
  for (auto& byte : out) {
    byte = static_cast<char>(0xff00U >> std::clamp(prefix, 0, 8));
    prefix -= 8;
  }
  return out;
}

}  // namespace

FilterRule& FilterRule::add(const char* expression, std::string_view attributes) {
  const Attributes whole =
      Attributes().text(NFTA_EXPR_NAME, expression).bytes(NFTA_EXPR_DATA | NLA_F_NESTED, attributes);
  expressions_ += Attributes().nested(NFTA_LIST_ELEM, whole).data();
  return *this;
}

FilterRule& FilterRule::load(PacketField field, int slot) {
  if (field == PacketField::kProtocol)
    return add("meta", Attributes()
                           .number(NFTA_META_DREG, static_cast<std::uint32_t>(slot))
                           .number(NFTA_META_KEY, NFT_META_L4PROTO)
                           .data());
  const Place place = place_of(family_, field);
  return add("payload", Attributes()
                            .number(NFTA_PAYLOAD_DREG, static_cast<std::uint32_t>(slot))
                            .number(NFTA_PAYLOAD_BASE, place.base)
                            .number(NFTA_PAYLOAD_OFFSET, place.offset)
                            .number(NFTA_PAYLOAD_LEN, place.size)
                            .data());
}

FilterRule& FilterRule::compare(int how, std::string_view value) {
  return add("cmp", Attributes()
                        .number(NFTA_CMP_SREG, kFirstSlot)
                        .number(NFTA_CMP_OP, static_cast<std::uint32_t>(how))
                        .nested(NFTA_CMP_DATA, value_of(value))
                        .data());
}

FilterRule& FilterRule::change_bits(std::uint32_t mask, std::uint32_t flip) {
  return add("bitwise", Attributes()
                            .number(NFTA_BITWISE_SREG, kFirstSlot)
                            .number(NFTA_BITWISE_DREG, kFirstSlot)
                            .number(NFTA_BITWISE_LEN, sizeof mask)
                            .nested(NFTA_BITWISE_MASK, value_of(host_bytes(mask)))
                            .nested(NFTA_BITWISE_XOR, value_of(host_bytes(flip)))
                            .data());
}

FilterRule& FilterRule::conntrack_has(std::uint32_t key, std::uint32_t any_of) {
  add("ct", Attributes().number(NFTA_CT_DREG, kFirstSlot).number(NFTA_CT_KEY, key).data());
  return change_bits(any_of, 0).compare(NFT_CMP_NEQ, host_bytes(0));
}

FilterRule& FilterRule::established() {
  return conntrack_has(NFT_CT_STATE, 1U << 1 | 1U << 2);  // established and related
}

FilterRule& FilterRule::new_connection() {
  return conntrack_has(NFT_CT_STATE, 1U << 3);
}

FilterRule& FilterRule::after_dnat() {
  return conntrack_has(NFT_CT_STATUS, IPS_DST_NAT);
}

// A socket of the kernel has no file, and the rule then ends without a match.
FilterRule& FilterRule::of_ordinary_user() {
  add("meta", Attributes().number(NFTA_META_DREG, kFirstSlot).number(NFTA_META_KEY, NFT_META_SKUID).data());
  return compare(NFT_CMP_NEQ, host_bytes(0));
}

FilterRule& FilterRule::leaves_by(std::string_view device) {
  add("meta", Attributes().number(NFTA_META_DREG, kFirstSlot).number(NFTA_META_KEY, NFT_META_OIFNAME).data());
  if (device.ends_with('*')) return compare(NFT_CMP_EQ, device.substr(0, device.size() - 1));
  return compare(NFT_CMP_EQ, std::string(device) + '\0');
}

FilterRule& FilterRule::of_group(std::uint32_t group) {
  add("meta", Attributes().number(NFTA_META_DREG, kFirstSlot).number(NFTA_META_KEY, NFT_META_SKGID).data());
  return compare(NFT_CMP_EQ, host_bytes(group));
}

FilterRule& FilterRule::set_mark(std::uint32_t bits) {
  add("meta", Attributes().number(NFTA_META_DREG, kFirstSlot).number(NFTA_META_KEY, NFT_META_MARK).data());
  change_bits(~bits, bits);
  return add("meta",
             Attributes().number(NFTA_META_SREG, kFirstSlot).number(NFTA_META_KEY, NFT_META_MARK).data());
}

FilterRule& FilterRule::reject() {
  const std::string_view port_unreachable = family_ == IpFamily::kV4 ? "\3" : "\4";
  return add("reject", Attributes()
                           .number(NFTA_REJECT_TYPE, NFT_REJECT_ICMP_UNREACH)
                           .bytes(NFTA_REJECT_ICMP_CODE, port_unreachable)
                           .data());
}

FilterRule& FilterRule::reset_tcp() {
  return protocol(IPPROTO_TCP)
      .add("reject", Attributes().number(NFTA_REJECT_TYPE, NFT_REJECT_TCP_RST).data());
}

FilterRule& FilterRule::one_in(std::uint32_t packets) {
  add("numgen", Attributes()
                    .number(NFTA_NG_DREG, kFirstSlot)
                    .number(NFTA_NG_MODULUS, packets)
                    .number(NFTA_NG_TYPE, NFT_NG_RANDOM)
                    .data());
  return compare(NFT_CMP_EQ, host_bytes(0));
}

FilterRule& FilterRule::dnat_by(const std::vector<PacketField>& fields, const std::string& map) {
  load_key(fields);
  add("lookup", Attributes()
                    .text(NFTA_LOOKUP_SET, map)
                    .number(NFTA_LOOKUP_SREG, kFirstSlot)
                    .number(NFTA_LOOKUP_DREG, kFirstSlot)
                    .data());
  const std::uint32_t port_slot = kFirstSlot + place_of(family_, PacketField::kDestination).size / 4;
  return add("nat", Attributes()
                        .number(NFTA_NAT_TYPE, NFT_NAT_DNAT)
                        .number(NFTA_NAT_FAMILY, static_cast<std::uint32_t>(words_of(family_).number))
                        .number(NFTA_NAT_REG_ADDR_MIN, kFirstSlot)
                        .number(NFTA_NAT_REG_PROTO_MIN, port_slot)
                        .data());
}

void FilterRule::load_key(const std::vector<PacketField>& fields) {
  int slot = kFirstSlot;
  for (const auto field : fields) {
    load(field, slot);
    slot += static_cast<int>(NLA_ALIGN(place_of(family_, field).size) / 4);
  }
}

FilterRule& FilterRule::in_set(const std::vector<PacketField>& fields, const std::string& set) {
  load_key(fields);
  return add("lookup", Attributes().text(NFTA_LOOKUP_SET, set).number(NFTA_LOOKUP_SREG, kFirstSlot).data());
}

FilterRule& FilterRule::in_range(PacketField address, const IpRange& range, bool inside) {
  std::string base(range.address.bytes());
  const std::string mask = prefix_mask(base.size(), range.prefix);
  for (std::size_t i = 0; i < base.size(); ++i) base[i] = static_cast<char>(base[i] & mask[i]);
  load(address, kFirstSlot);
  add("bitwise", Attributes()
                     .number(NFTA_BITWISE_SREG, kFirstSlot)
                     .number(NFTA_BITWISE_DREG, kFirstSlot)
                     .number(NFTA_BITWISE_LEN, static_cast<std::uint32_t>(mask.size()))
                     .nested(NFTA_BITWISE_MASK, value_of(mask))
                     .nested(NFTA_BITWISE_XOR, value_of(std::string(mask.size(), '\0')))
                     .data());
  return compare(inside ? NFT_CMP_EQ : NFT_CMP_NEQ, base);
}

FilterRule& FilterRule::protocol(int number) {
  load(PacketField::kProtocol, kFirstSlot);
  return compare(NFT_CMP_EQ, std::string(1, static_cast<char>(number)));
}

FilterRule& FilterRule::destination_ports(int first, int last) {
  load(PacketField::kDestinationPort, kFirstSlot);
  if (first == last) return compare(NFT_CMP_EQ, port_bytes(first));
  return compare(NFT_CMP_GTE, port_bytes(first)).compare(NFT_CMP_LTE, port_bytes(last));
}

FilterRule& FilterRule::verdict(int code, const std::string& chain) {
  return add("immediate", Attributes()
                              .number(NFTA_IMMEDIATE_DREG, NFT_REG_VERDICT)
                              .nested(NFTA_IMMEDIATE_DATA, verdict_of(code, chain))
                              .data());
}

FilterRule& FilterRule::accept() {
  return verdict(NF_ACCEPT);
}
FilterRule& FilterRule::drop() {
  return verdict(NF_DROP);
}
FilterRule& FilterRule::jump(const std::string& chain) {
  return verdict(NFT_JUMP, chain);
}

FilterRule& FilterRule::jump_by(PacketField field, const std::string& map) {
  load(field, kFirstSlot);
  return add("lookup", Attributes()
                           .text(NFTA_LOOKUP_SET, map)
                           .number(NFTA_LOOKUP_SREG, kFirstSlot)
                           .number(NFTA_LOOKUP_DREG, NFT_REG_VERDICT)
                           .data());
}

std::string filter_key(const IpAddress& address) {
  return std::string(address.bytes());
}
std::string filter_key(const IpAddress& address, const IpAddress& other) {
  return filter_key(address) + filter_key(other);
}
std::string filter_key(const IpAddress& address, int port) {
  return filter_key(address) + port_bytes(port) + std::string(2, '\0');  // a whole register
}
std::string protocol_key(int protocol) {
  return {static_cast<char>(protocol), '\0', '\0', '\0'};
}

void FilterChanges::add(int type, int flags, std::string_view attributes) {
  messages_.push_back({type, flags, std::string(attributes)});
}

void FilterChanges::add_set(const std::string& name, const std::vector<PacketField>& fields) {
  const Place key = key_of(family_, fields);
  Attributes set;
  set.text(NFTA_SET_NAME, name).number(NFTA_SET_KEY_TYPE, key.type).number(NFTA_SET_KEY_LEN, key.size);
  set.number(NFTA_SET_ID, static_cast<std::uint32_t>(++sets_));
  add(NFT_MSG_NEWSET, NLM_F_CREATE, set.data());
}

void FilterChanges::add_map(const std::string& name, PacketField field) {
  Attributes map;
  map.text(NFTA_SET_NAME, name).number(NFTA_SET_FLAGS, NFT_SET_MAP);
  const Place place = place_of(family_, field);
  map.number(NFTA_SET_KEY_TYPE, place.type).number(NFTA_SET_KEY_LEN, place.size);
  map.number(NFTA_SET_DATA_TYPE, NFT_DATA_VERDICT).number(NFTA_SET_ID, static_cast<std::uint32_t>(++sets_));
  add(NFT_MSG_NEWSET, NLM_F_CREATE, map.data());
}

void FilterChanges::add_destination_map(const std::string& name, const std::vector<PacketField>& fields) {
  const Place key = key_of(family_, fields);
  const Place data = key_of(family_, {PacketField::kDestination, PacketField::kDestinationPort});
  Attributes map;
  map.text(NFTA_SET_NAME, name).number(NFTA_SET_FLAGS, NFT_SET_MAP);
  map.number(NFTA_SET_KEY_TYPE, key.type).number(NFTA_SET_KEY_LEN, key.size);
  map.number(NFTA_SET_DATA_TYPE, data.type).number(NFTA_SET_DATA_LEN, data.size);
  add(NFT_MSG_NEWSET, NLM_F_CREATE, map.number(NFTA_SET_ID, static_cast<std::uint32_t>(++sets_)).data());
}

void FilterChanges::add_destination(const std::string& map, const std::string& key, const IpAddress& address,
                                    int port) {
  const Attributes element = Attributes()
                                 .nested(NFTA_SET_ELEM_KEY, value_of(key))
                                 .nested(NFTA_SET_ELEM_DATA, value_of(filter_key(address, port)));
  add_elements_message(NFT_MSG_NEWSETELEM, map, Attributes().nested(NFTA_LIST_ELEM, element).data());
}

void FilterChanges::remove_set(const std::string& name) {
  add(NFT_MSG_DELSET, 0, Attributes().text(NFTA_SET_NAME, name).data());
}

void FilterChanges::change_elements(int type, const std::string& set, const std::vector<std::string>& keys) {
  constexpr std::size_t kMost = 1000;  // a message's list has room for 64 KiB
  for (std::size_t at = 0; at < keys.size(); at += kMost) {
    Attributes list;
    for (std::size_t i = at; i < std::min(keys.size(), at + kMost); ++i)
      list.nested(NFTA_LIST_ELEM, Attributes().nested(NFTA_SET_ELEM_KEY, value_of(keys[i])));
    add_elements_message(type, set, list.data());
  }
}

void FilterChanges::add_elements_message(int type, const std::string& set, std::string_view list) {
  add(type, type == NFT_MSG_NEWSETELEM ? NLM_F_CREATE : 0,
      Attributes()
          .text(NFTA_SET_ELEM_LIST_SET, set)
          .bytes(NFTA_SET_ELEM_LIST_ELEMENTS | NLA_F_NESTED, list)
          .data());
}

void FilterChanges::add_elements(const std::string& set, const std::vector<std::string>& keys) {
  change_elements(NFT_MSG_NEWSETELEM, set, keys);
}
void FilterChanges::remove_elements(const std::string& set, const std::vector<std::string>& keys) {
  change_elements(NFT_MSG_DELSETELEM, set, keys);
}

void FilterChanges::add_element(const std::string& map, const std::string& key, const std::string& chain) {
  const Attributes element = Attributes()
                                 .nested(NFTA_SET_ELEM_KEY, value_of(key))
                                 .nested(NFTA_SET_ELEM_DATA, verdict_of(NFT_JUMP, chain));
  add_elements_message(NFT_MSG_NEWSETELEM, map, Attributes().nested(NFTA_LIST_ELEM, element).data());
}

void FilterChanges::add_chain(const std::string& name) {
  add(NFT_MSG_NEWCHAIN, NLM_F_CREATE, Attributes().text(NFTA_CHAIN_NAME, name).data());
}

void FilterChanges::add_hook_chain(const std::string& name, std::string_view type, FilterHook at,
                                   int priority) {
  const Attributes hook = Attributes()
                              .number(NFTA_HOOK_HOOKNUM, static_cast<std::uint32_t>(at))
                              .number(NFTA_HOOK_PRIORITY, static_cast<std::uint32_t>(priority));
  add(NFT_MSG_NEWCHAIN, NLM_F_CREATE,
      Attributes()
          .text(NFTA_CHAIN_NAME, name)
          .nested(NFTA_CHAIN_HOOK, hook)
          .number(NFTA_CHAIN_POLICY, NF_ACCEPT)
          .text(NFTA_CHAIN_TYPE, type)
          .data());
}

void FilterChanges::clear_chain(const std::string& name) {
  add(NFT_MSG_DELRULE, 0, Attributes().text(NFTA_RULE_CHAIN, name).data());
}

void FilterChanges::remove_chain(const std::string& name) {
  add(NFT_MSG_DELCHAIN, 0, Attributes().text(NFTA_CHAIN_NAME, name).data());
}

void FilterChanges::add_rule(const std::string& chain, const FilterRule& rule) {
  add(NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND,
      Attributes()
          .text(NFTA_RULE_CHAIN, chain)
          .bytes(NFTA_RULE_EXPRESSIONS | NLA_F_NESTED, rule.expressions_)
          .data());
}

}  // namespace mk::netlink
