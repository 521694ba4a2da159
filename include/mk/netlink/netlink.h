#pragma once

#include <linux/netlink.h>
#include <linux/rtnetlink.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/c_string.h"
#include "mk/base/ip.h"
#include "mk/base/result.h"
#include "mk/base/unique_fd.h"

// What the kernel is asked with about devices, addresses and routes, and how its answers are read. Blocking.
namespace mk::netlink {

// One request. Attributes look the same in all of the kernel's protocols.
class NetlinkMessage {
 public:
  NetlinkMessage(int type, int flags);
  template <class T>
  NetlinkMessage& body(const T& value) {
    return append(&value, sizeof value);
  }
  NetlinkMessage& bytes(int type, std::string_view value);
  NetlinkMessage& text(int type, const std::string& value) {
    return bytes(type, {c_string(value), value.size() + 1});
  }
  NetlinkMessage& address(int type, const IpAddress& value) { return bytes(type, value.bytes()); }
  template <class T>
  NetlinkMessage& number(int type, T value) {
    return bytes(type, {reinterpret_cast<const char*>(&value), sizeof value});
  }
  // Attributes between these two are inside this one.
  std::size_t begin(int type);
  void end(std::size_t at);

 private:
  friend class NetlinkSocket;
  NetlinkMessage& append(const void* value, std::size_t size);
  nlmsghdr* header() { return reinterpret_cast<nlmsghdr*>(data_.data()); }
  std::string data_;
};

// Bound to the network namespace it was opened in.
class NetlinkSocket {
 public:
  static Result<NetlinkSocket> open(int protocol = NETLINK_ROUTE);
  // The kernel's errno; 0 is success. Answers other than the acknowledgement are appended to `answers`.
  int transact(NetlinkMessage& message, std::vector<std::string>* answers = nullptr);
  // `harmless`: an errno that is none here.
  Result<void> perform(NetlinkMessage& message, const std::string& what, int harmless = 0);
  // On a socket of NETLINK_GENERIC: the message type of that family; 0 if the kernel lacks it.
  int generic_family(const std::string& name);

 private:
  explicit NetlinkSocket(UniqueFd fd) : fd_(std::move(fd)) {}
  UniqueFd fd_;
  std::uint32_t sequence_ = 0;
};

// Appends the answers in one datagram that belong to request `sequence`, padded so that walk_answer() can
// read their header. Returns the kernel's errno if the datagram ends the request.
std::optional<int> split_netlink_answers(std::string_view datagram, std::uint32_t sequence,
                                         std::vector<std::string>* answers);

// Calls `take` with each attribute from `first` on.
template <class F>
void walk_attributes(const rtattr* first, int left, F take) {
  for (; RTA_OK(first, left); first = RTA_NEXT(first, left)) take(first);
}

// Those inside another one.
template <class F>
void walk_nested(const rtattr* outer, F take) {
  walk_attributes(static_cast<const rtattr*>(RTA_DATA(outer)), static_cast<int>(RTA_PAYLOAD(outer)), take);
}

// Those behind an answer's header of type Header, which is returned.
template <class Header, class F>
const Header* walk_answer(const std::string& answer, F take) {
  const auto* message = reinterpret_cast<const nlmsghdr*>(answer.data());
  const auto* header = static_cast<const Header*>(NLMSG_DATA(message));
  const auto* first =
      reinterpret_cast<const rtattr*>(reinterpret_cast<const char*>(header) + NLMSG_ALIGN(sizeof(Header)));
  walk_attributes(first, static_cast<int>(message->nlmsg_len - NLMSG_LENGTH(sizeof(Header))), take);
  return header;
}

template <class T>
T number_of(const rtattr* attribute) {
  T out{};
  std::memcpy(&out, RTA_DATA(attribute), std::min<std::size_t>(sizeof out, RTA_PAYLOAD(attribute)));
  return out;
}

inline std::string_view payload_of(const rtattr* attribute) {
  return {static_cast<const char*>(RTA_DATA(attribute)), RTA_PAYLOAD(attribute)};
}

}  // namespace mk::netlink
