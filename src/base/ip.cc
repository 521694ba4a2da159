#include "mk/base/ip.h"

#include <arpa/inet.h>
#include <sys/socket.h>

#include <algorithm>

#include "mk/base/strings.h"
#include "mk/base/sys.h"

namespace mk {
namespace {

bool has_bit(const IpAddress& address, int bit) {
  const auto byte = static_cast<unsigned char>(address.bytes()[static_cast<std::size_t>(bit / 8)]);
  return (byte & 0x80U >> bit % 8) != 0;
}

}  // namespace

const FamilyWords& words_of(IpFamily family) {
  static constexpr FamilyWords kWords[] = {{"IPv4", 32, "0.0.0.0", "127.0.0.0/8", "224.0.0.0/4", AF_INET},
                                           {"IPv6", 128, "::", "::1/128", "ff00::/8", AF_INET6}};
  return kWords[static_cast<std::size_t>(family)];
}

IpFamily family_of(std::string_view address) {
  return address.find(':') == std::string_view::npos ? IpFamily::kV4 : IpFamily::kV6;
}

bool is_of(IpFamily family, std::string_view text) {
  const auto address = IpAddress::parse(text);
  return address && address->family() == family;
}

std::optional<IpAddress> IpAddress::parse(std::string_view text) {
  const std::string whole(text);
  IpAddress out;
  const bool v4 = family_of(text) == IpFamily::kV4;
  out.size_ = v4 ? 4 : 16;
  if (sys::inet_pton(v4 ? AF_INET : AF_INET6, whole, out.bytes_.data()) != 1) return std::nullopt;
  return out;
}

std::optional<IpAddress> IpAddress::from_bytes(std::string_view bytes) {
  if (bytes.size() != 4 && bytes.size() != 16) return std::nullopt;
  IpAddress out;
  out.size_ = static_cast<std::uint8_t>(bytes.size());
  std::copy(bytes.begin(), bytes.end(), out.bytes_.begin());
  return out;
}

bool IpAddress::is_loopback() const {
  return is_v4() ? bytes_[0] == 127 : bytes() == std::string(15, '\0') + '\1';
}

bool IpAddress::names_one_machine() const {
  if (is_v4())
    return bytes_[0] != 0 && bytes_[0] != 127 && bytes_[0] < 224 && !(bytes_[0] == 169 && bytes_[1] == 254);
  constexpr std::string_view kIpv4Inside("\0\0\0\0\0\0\0\0\0\0\xff\xff", 12);
  if (bytes().starts_with(kIpv4Inside)) {
    IpAddress inner;
    std::copy(bytes_.begin() + kIpv4Inside.size(), bytes_.end(), inner.bytes_.begin());
    return inner.names_one_machine();
  }
  const bool link_local = bytes_[0] == 0xfe && (bytes_[1] & 0xc0) == 0x80, multicast = bytes_[0] == 0xff;
  return bytes() != std::string(16, '\0') && !is_loopback() && !link_local && !multicast;
}

std::string IpAddress::str() const {
  std::array<char, INET6_ADDRSTRLEN> out{};
  ::inet_ntop(is_v4() ? AF_INET : AF_INET6, bytes_.data(), out.data(), out.size());
  return out.data();
}

IpAddress IpAddress::plus(std::uint64_t count, int shift) const {
  IpAddress out = *this;
  std::uint64_t carry = 0;
  for (int at = size_ - 1, low = -shift; at >= 0; --at, low += 8) {  // low: the bit of `count` that is here
    if (low > -8 && low < 64) carry += (low < 0 ? count << -low : count >> low) & 0xffU;
    auto& byte = out.bytes_[static_cast<std::size_t>(at)];
    carry += byte;
    byte = static_cast<std::uint8_t>(carry);
    carry >>= 8;
  }
  return out;
}

IpAddress IpAddress::first_of(int prefix) const {
  IpAddress out = *this;
  for (auto& byte : out.bytes_) {
    byte = static_cast<std::uint8_t>(byte & 0xff00U >> std::clamp(prefix, 0, 8));
    prefix -= 8;
  }
  return out;
}

std::optional<IpRange> IpRange::parse(std::string_view text) {
  const auto slash = text.find('/');
  if (slash == std::string_view::npos) return std::nullopt;
  const auto address = IpAddress::parse(text.substr(0, slash));
  const auto prefix = parse_int(text.substr(slash + 1));
  if (!address || !prefix || *prefix < 0 || *prefix > static_cast<int>(8 * address->bytes().size()))
    return std::nullopt;
  return IpRange{*address, static_cast<int>(*prefix)};
}

bool IpRange::contains(const IpAddress& other) const {
  const auto wanted = address.bytes(), given = other.bytes();
  if (wanted.size() != given.size()) return false;
  int left = prefix;
  for (std::size_t i = 0; left > 0; ++i, left -= 8) {
    const unsigned mask = 0xff00U >> std::min(left, 8) & 0xffU;
    if (((static_cast<unsigned char>(wanted[i]) ^ static_cast<unsigned char>(given[i])) & mask) != 0)
      return false;
  }
  return true;
}

bool IpRange::overlaps(const IpRange& other) const {
  return contains(other.address) || other.contains(address);
}

std::uint64_t IpRange::size() const {
  return std::uint64_t{1} << std::min(words_of(family()).bits - prefix, 63);
}

IpRange IpRange::piece(std::uint64_t number, int piece_prefix) const {
  return {network().address.plus(number, words_of(family()).bits - piece_prefix), piece_prefix};
}

std::uint64_t IpRange::piece_of(const IpAddress& inside, int piece_prefix) const {
  std::uint64_t number = 0;
  for (int bit = prefix; bit < piece_prefix; ++bit) number = number << 1 | (has_bit(inside, bit) ? 1 : 0);
  return number;
}

std::vector<IpRange> ip_ranges(std::string_view text) {
  std::vector<IpRange> out;
  for (const auto part : split(text, ',')) {
    const auto range = IpRange::parse(trim(part));
    if (!range) return {};
    out.push_back(*range);
  }
  return out;
}

std::string ranges_text(const std::vector<IpRange>& ranges) {
  std::string out;
  for (const auto& range : ranges) out += (out.empty() ? "" : ",") + range.str();
  return out;
}

std::string endpoint_text(std::string_view address, std::int64_t port) {
  const std::string host(address.empty() ? "0.0.0.0" : address);
  return (family_of(host) == IpFamily::kV4 ? host : "[" + host + "]") + ":" + std::to_string(port);
}

std::string host_of(std::string_view endpoint) {
  endpoint = endpoint.substr(0, endpoint.rfind(':'));
  if (endpoint.starts_with('[') && endpoint.ends_with(']'))
    endpoint = endpoint.substr(1, endpoint.size() - 2);
  return std::string(endpoint);
}

}  // namespace mk
