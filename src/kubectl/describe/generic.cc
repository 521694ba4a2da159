#include <fmt/format.h>

#include "describe/describe.h"
#include "print/jsonpath.h"

namespace mk::kubectl {

using api::Json;

namespace {

// "minReadySeconds" becomes "Min Ready Seconds".
std::string title(std::string_view key) {
  if (key == "uid") return "UID";
  if (key.find_first_of("./") != std::string_view::npos) return std::string(key);  // a label, not a field
  std::string out;
  for (std::size_t i = 0; i < key.size(); ++i) {
    const auto c = static_cast<unsigned char>(key[i]);
    const bool upper = std::isupper(c) != 0;
    if (i > 0 && upper && std::islower(static_cast<unsigned char>(key[i - 1]))) out += ' ';
    out += static_cast<char>(i == 0 ? std::toupper(c) : c);
  }
  return out;
}

}  // namespace

void Page::tree(int depth, const Json& value) {
  if (const auto* array = value.if_array()) {
    for (const auto& item : *array) {
      if (item.is_structured())
        tree(depth, item);
      else
        line(depth, plain_text(item));
    }
  } else if (const auto* object = value.if_object()) {
    for (const auto& member : *object) entry(depth, title(member.key()), member.value());
  }
}

void Page::entry(int depth, std::string_view name, const Json& value) {
  if (!value.is_structured()) return line(depth, fmt::format("{}:\t{}", name, plain_text(value)));
  line(depth, fmt::format("{}:", name));
  tree(depth + 1, value);
}

void Page::present(int depth, const Json& object,
                   std::initializer_list<std::pair<const char*, const char*>> fields) {
  for (const auto& [name, path] : fields)
    if (const Json* value = api::find(object, path)) entry(depth, name, *value);
}

void describe_generic(Page& page, const Json& object) {
  page.head(object, true);
  page.field(0, "API Version", api::str(object, "apiVersion"));
  page.field(0, "Kind", api::str(object, "kind"));
  Json rest = object;
  for (const char* shown : {"apiVersion", "kind", "metadata.name", "metadata.namespace", "metadata.labels",
                            "metadata.annotations", "metadata.managedFields"})
    api::erase(rest, shown);
  page.tree(0, rest);
}

}  // namespace mk::kubectl
