#include "strategies/ip_fields.h"

#include <fmt/format.h>

#include "mk/base/strings.h"

namespace mk::apiserver {

namespace {

// Removes the leading zeros of a group of digits that is longer than `width`.
std::string_view without_zeros(std::string_view digits, std::size_t width, bool& removed) {
  while (digits.size() > width && digits.front() == '0') {
    digits.remove_prefix(1);
    removed = true;
  }
  return digits;
}

}  // namespace

std::optional<WrittenIp> parse_written_ip(std::string_view text) {
  WrittenIp ip;
  std::vector<std::string> groups;
  for (const auto group : split(text, ':')) {
    const auto octets = split(group, '.');
    std::vector<std::string> plain;
    plain.reserve(octets.size());
    for (const auto octet : octets)
      plain.emplace_back(without_zeros(octet, octets.size() > 1 ? 1 : 4, ip.leading_zeros));
    groups.push_back(join(plain, "."));
  }
  if (text.find('\0') != std::string_view::npos) return std::nullopt;
  auto address = IpAddress::parse(join(groups, ":"));
  if (!address) return std::nullopt;
  constexpr std::string_view mapped_prefix("\0\0\0\0\0\0\0\0\0\0\xff\xff", 12);
  ip.mapped = address->bytes().starts_with(mapped_prefix);
  ip.address = ip.mapped ? IpAddress::from_bytes(address->bytes().substr(12)).value_or(*address) : *address;
  return ip;
}

std::optional<WrittenIp> parse_written_cidr(std::string_view text) {
  const auto slash = text.find('/');
  if (slash == std::string_view::npos) return std::nullopt;
  auto range = parse_written_ip(text.substr(0, slash));
  if (!range) return std::nullopt;
  const auto digits = without_zeros(text.substr(slash + 1), 1, range->leading_zeros);
  const auto bits = parse_int(digits);
  if (!bits || digits.starts_with('-') || *bits > (range->address.is_v4() && !range->mapped ? 32 : 128))
    return std::nullopt;
  range->prefix = std::max(static_cast<int>(*bits) - (range->mapped ? 96 : 0), 0);
  return range;
}

api::Mistakes check_strict_ip(std::string_view text) {
  const auto ip = parse_written_ip(text);
  if (!ip) return {"must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"};
  if (ip->leading_zeros) return {"must not have leading 0s"};
  if (ip->mapped) return {"must not be an IPv4-mapped IPv6 address"};
  return {};
}

api::Mistakes check_canonical_ip(std::string_view text) {
  const auto ip = parse_written_ip(text);
  if (!ip || ip->leading_zeros || ip->mapped) return check_strict_ip(text);
  if (ip->address.str() == text) return {};
  return {fmt::format("must be in canonical form (\"{}\")", ip->address.str())};
}

api::Mistakes check_routable_ip(std::string_view text) {
  const auto ip = parse_written_ip(text);
  if (!ip) return {"must be a valid IP address"};
  const auto bytes = ip->address.bytes();
  const auto byte = [&](std::size_t i) { return static_cast<unsigned char>(bytes[i]); };
  const bool v4 = ip->address.is_v4();
  if (bytes.find_first_not_of('\0') == std::string_view::npos)
    return {fmt::format("may not be unspecified ({})", text)};
  if (ip->address.is_loopback()) return {"may not be in the loopback range (127.0.0.0/8, ::1/128)"};
  if (v4 ? byte(0) == 169 && byte(1) == 254 : byte(0) == 0xfe && (byte(1) & 0xc0) == 0x80)
    return {"may not be in the link-local range (169.254.0.0/16, fe80::/10)"};
  if (v4 ? byte(0) == 224 && byte(1) == 0 && byte(2) == 0 : byte(0) == 0xff && (byte(1) & 0x0f) == 2)
    return {"may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)"};
  return {};
}

bool is_dual_stack(const std::vector<std::string_view>& texts) {
  if (texts.size() != 2) return false;
  const auto address = [](std::string_view text) { return parse_written_ip(text.substr(0, text.find('/'))); };
  const auto first = address(texts[0]), second = address(texts[1]);
  return first && second && first->address.family() != second->address.family();
}

void warn_of_ip(std::string_view text, const std::string& at, std::vector<std::string>& warnings) {
  const auto ip = parse_written_ip(text);
  if (!ip) return;
  const auto canonical = ip->address.str();
  if (ip->leading_zeros || ip->mapped) {
    warnings.push_back(
        fmt::format(R"({}: non-standard IP address "{}" is invalid: use "{}")", at, text, canonical));
  } else if (canonical != text) {
    warnings.push_back(fmt::format(R"({}: IPv6 address "{}" should be in RFC 5952 canonical format ("{}"))",
                                   at, text, canonical));
  }
}

void warn_of_cidr(std::string_view text, const std::string& at, std::vector<std::string>& warnings) {
  const auto range = parse_written_cidr(text);
  if (!range) return;
  const IpRange network = IpRange{range->address, range->prefix}.network();
  const bool ambiguous = network.address != range->address;
  if (ambiguous) {
    warnings.push_back(
        fmt::format(R"({}: CIDR value "{}" is ambiguous in this context (should be "{}" or "{}/{}"?))", at,
                    text, network.str(), range->address.str(), words_of(network.family()).bits));
  }
  if (range->leading_zeros || range->mapped) {
    warnings.push_back(
        fmt::format(R"({}: non-standard CIDR value "{}" is invalid: use "{}")", at, text, network.str()));
  } else if (!ambiguous && network.str() != text) {
    warnings.push_back(
        fmt::format(R"({}: IPv6 CIDR value "{}" should be in RFC 5952 canonical format ("{}"))", at, text,
                    network.str()));
  }
}

}  // namespace mk::apiserver
