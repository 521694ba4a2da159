#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/result.h"

// YAML with its lines and tags, for formats whose messages name a line. Scalars stay text.
namespace mk::api {

struct YamlNode {
  enum class Kind : std::uint8_t { kScalar, kList, kMap };

  Kind kind = Kind::kScalar;
  bool is_plain = false;  // The scalar has no quotes, so it may mean a number, a boolean or null.
  int line = 0;           // from 1; in a map, the line of the key
  std::string key;        // only in a map
  std::string text, tag;
  std::vector<YamlNode> children;
};

// Returns a node for each document. Aliases are copies, and a map's own keys override those of "<<", as in
// YAML 1.2. A repeated key is an error. Errors have a line, and name the mistakes of pasted text.
Result<std::vector<YamlNode>> parse_yaml_trees(std::string_view text);

}  // namespace mk::api
