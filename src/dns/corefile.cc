#include "corefile.h"

#include <fmt/format.h>

#include <algorithm>

#include "message.h"
#include "mk/base/ip.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"

namespace mk::dns {
namespace {

class CorefileParser {
 public:
  explicit CorefileParser(std::string_view text) : rest_(text) {}

  Result<std::vector<Directive>> block(int depth) {
    constexpr int kDepthMax = 8;
    std::vector<Directive> out;
    for (bool continues = false;;) {
      // A list of zones continues on the next line after a comma.
      if (skip_space() && continues) continues = depth == 0 && out.back().words.back().ends_with(',');
      if (rest_.empty()) break;
      const bool quoted = rest_.front() == '"';
      MK_ASSIGN(std::string word, quoted ? quoted_word() : plain_word());
      if (!quoted && word == "}") {
        if (depth == 0) return error("this closing brace has no opening one");
        return out;
      }
      if (!quoted && word == "{") {
        if (out.empty() || !out.back().block.empty() || depth == kDepthMax)
          return error("no block can begin here");
        MK_ASSIGN(out.back().block, block(depth + 1));
        continues = false;
        continue;
      }
      if (!std::exchange(continues, true)) out.push_back({line_, {}, {}});
      out.back().words.push_back(std::move(word));
    }
    if (depth > 0) return error("a closing brace is missing");
    return out;
  }

 private:
  Error error(std::string_view what) const {
    return Error(Reason::kInvalid, fmt::format("{}: {}", line_, what));
  }

  std::string_view take_until(std::size_t end) {
    const std::string_view taken = rest_.substr(0, end);
    rest_.remove_prefix(taken.size());
    line_ += static_cast<std::size_t>(std::count(taken.begin(), taken.end(), '\n'));
    return taken;
  }

  // Skips comments too. Returns whether a line has ended.
  bool skip_space() {
    const std::size_t before = line_;
    for (;;) {
      take_until(rest_.find_first_not_of(" \t\r\n"));
      if (!rest_.starts_with('#')) return line_ != before;
      take_until(rest_.find('\n'));
    }
  }

  Result<std::string> plain_word() { return std::string(take_until(rest_.find_first_of(" \t\r\n#"))); }

  // A backslash escapes only a quote, so regular expressions need no second one.
  Result<std::string> quoted_word() {
    std::string word;
    for (std::size_t at = 1; at < rest_.size(); ++at) {
      if (rest_[at] == '"') {
        take_until(at + 1);
        return word;
      }
      if (rest_[at] == '\\' && at + 1 < rest_.size()) {
        ++at;
        if (rest_[at] != '"') word += '\\';
      }
      word += rest_[at];
    }
    return error("a closing quote is missing");
  }

  std::string_view rest_;
  std::size_t line_ = 1;
};

// A label stands for 8 bits of IPv4 or 4 of IPv6, so a prefix between two labels needs several zones.
void add_reverse_zones(const IpRange& range, std::vector<std::string>& out) {
  const bool v4 = range.address.is_v4();
  const int step = v4 ? 8 : 4, labels = (range.prefix + step - 1) / step;
  for (unsigned each = 0; each < 1U << (labels * step - range.prefix); ++each) {
    const IpAddress first = range.network().address;
    const IpAddress address =
        each == 0 ? first : first.plus(each, words_of(range.family()).bits - labels * step);
    const std::string digits = hex(address.bytes());
    std::string zone;
    for (auto label = static_cast<std::size_t>(labels); label-- > 0;)
      zone +=
          (v4 ? std::to_string(static_cast<std::uint8_t>(address.bytes()[label])) : digits.substr(label, 1)) +
          ".";
    out.push_back(zone + (v4 ? "in-addr.arpa." : "ip6.arpa."));
  }
}

}  // namespace

Result<std::vector<Directive>> parse_corefile(std::string_view text) {
  constexpr std::string_view kNoBreakSpace = "\xC2\xA0";
  text = without_byte_order_mark(text);
  if (text.find('\0') != std::string_view::npos) return Error(Reason::kInvalid, "1: the text is not UTF-8");
  std::string plain = replace_all(std::string(text), kNoBreakSpace, "  ");
  if (plain.find('\n') == std::string::npos) std::replace(plain.begin(), plain.end(), '\r', '\n');
  return CorefileParser(plain).block(0);
}

std::string fqdn(std::string_view name) {
  return to_lower(name) + (name.ends_with('.') ? "" : ".");
}

bool is_subdomain(std::string_view name, std::string_view zone) {
  if (zone == "." || name == zone) return true;
  return name.ends_with(zone) && name[name.size() - zone.size() - 1] == '.';
}

Result<Zones> Zones::read(const std::vector<std::string>& words, std::size_t first, const Zones& otherwise) {
  if (first >= words.size()) return otherwise;
  Zones out;
  for (std::size_t at = first; at < words.size(); ++at) {
    std::string_view word = words[at];
    if (word.starts_with("dns://")) word.remove_prefix(6);
    if (word.ends_with(',')) word.remove_suffix(1);
    if (word.ends_with(":53")) word.remove_suffix(3);
    if (const auto range = IpRange::parse(word)) {
      add_reverse_zones(*range, out.names_);
    } else if (word.find_first_of(":({") == std::string_view::npos && name_from_text(word)) {
      out.names_.push_back(fqdn(word));
    } else {
      return Error(Reason::kInvalid, fmt::format("\"{}\" is not a DNS zone on port 53", words[at]));
    }
  }
  return out;
}

Zones Zones::root() {
  Zones out;
  out.names_ = {"."};
  return out;
}

std::string_view Zones::match(std::string_view name) const {
  std::string_view longest;
  for (const std::string& zone : names_)
    if (zone.size() > longest.size() && is_subdomain(name, zone)) longest = zone;
  return longest;
}

Error unsupported(std::string_view what, std::string_view word) {
  return Error(Reason::kInvalid, fmt::format("mk does not support the {} \"{}\"", what, word));
}

}  // namespace mk::dns
