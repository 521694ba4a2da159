#include "s3_xml.h"

#include <charconv>

#include "mk/base/strings.h"
#include "mk/base/utf8.h"

namespace mk::snapshots {
namespace {

std::vector<std::string> xml_elements(std::string_view xml, const std::string& name) {
  const std::string begin = "<" + name + ">", end = "</" + name + ">";
  std::vector<std::string> out;
  for (;;) {
    const auto from = xml.find(begin);
    const auto to = from == std::string_view::npos ? from : xml.find(end, from);
    if (to == std::string_view::npos) return out;
    out.emplace_back(xml.substr(from + begin.size(), to - from - begin.size()));
    xml.remove_prefix(to + end.size());
  }
}

// The character of a reference, given without "&" and ";"; 0 if it is none.
char32_t referenced_character(std::string_view name) {
  constexpr std::pair<std::string_view, char> kEntities[] = {
      {"lt", '<'}, {"gt", '>'}, {"quot", '"'}, {"apos", '\''}, {"amp", '&'}};
  for (const auto& [entity, character] : kEntities)
    if (name == entity) return static_cast<char32_t>(character);
  if (!name.starts_with('#')) return 0;
  const bool is_hex = name.starts_with("#x");
  name.remove_prefix(is_hex ? 2 : 1);
  std::uint32_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number, is_hex ? 16 : 10);
  const bool is_character = number <= 0x10FFFF && (number < 0xD800 || number > 0xDFFF);
  return error == std::errc() && end == name.data() + name.size() && is_character ? number : 0;
}

std::string unescape_xml(std::string_view text) {
  constexpr std::size_t kReferenceMax = 16;
  std::string out;
  while (!text.empty()) {
    const auto end = text.starts_with('&') ? text.substr(0, kReferenceMax).find(';') : std::string_view::npos;
    const char32_t character =
        end == std::string_view::npos ? 0 : referenced_character(text.substr(1, end - 1));
    if (character == 0)
      out += text.front();
    else
      append_utf8(out, character);
    text.remove_prefix(character == 0 ? 1 : end + 1);
  }
  return out;
}

}  // namespace

std::string xml_element(std::string_view xml, const std::string& name) {
  const auto found = xml_elements(xml, name);
  return found.empty() ? "" : unescape_xml(found.front());
}

std::vector<Bucket::Item> listed_items(std::string_view xml, const std::string& prefix) {
  std::vector<Bucket::Item> out;
  for (const auto& entry : xml_elements(xml, "Contents")) {
    const std::string key = xml_element(entry, "Key");
    if (!key.starts_with(prefix)) continue;
    Bucket::Item item;
    item.name = key.substr(prefix.size());
    item.size = static_cast<std::uint64_t>(parse_int(xml_element(entry, "Size")).value_or(0));
    item.modified = xml_element(entry, "LastModified");
    if (!item.name.empty() && item.name.find('/') == std::string::npos) out.push_back(std::move(item));
  }
  return out;
}

}  // namespace mk::snapshots
