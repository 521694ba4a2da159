#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "mk/api/yaml_file.h"
#include "mk/api/yaml_tree.h"
#include "yaml/events.h"

namespace mk::api {
namespace {

struct TreeSize {
  std::size_t bytes = 0;
  int depth = 0;
};

TreeSize size_of_tree(const YamlNode& node) {
  TreeSize out{sizeof node + node.key.size() + node.text.size() + node.tag.size()};
  for (const YamlNode& child : node.children) {
    const TreeSize inner = size_of_tree(child);
    out.bytes += inner.bytes;
    out.depth = std::max(out.depth, inner.depth + 1);
  }
  return out;
}

class YamlTreeBuilder {
 public:
  explicit YamlTreeBuilder(const YamlSource& source) : events_(source) {}

  Result<std::vector<YamlNode>> documents() {
    std::vector<YamlNode> out;
    for (;;) {
      MK_ASSIGN(const YamlEvent start, events_.next());
      if (start.type == Type::kStreamEnd) return out;
      MK_ASSIGN(const YamlEvent first, events_.next());
      MK_ASSIGN(out.emplace_back(), node(first));
    }
  }

 private:
  using Type = YamlEvent::Type;
  using Kind = YamlNode::Kind;

  Result<YamlNode> node(const YamlEvent& event) {
    if (event.type == Type::kAlias) {
      const auto found = anchors_.find(event.anchor);
      if (found == anchors_.end()) return yaml_error(event.line, "unknown anchor referenced");
      MK_TRY(charge(event.line, found->second));
      return found->second;
    }
    YamlNode out{Kind::kScalar, event.is_untyped(), event.line, "", event.text, event.tag, {}};
    if (event.type == Type::kList) MK_TRY(read_list(out));
    if (event.type == Type::kMap) MK_TRY(read_map(out));
    if (!event.anchor.empty()) {
      MK_TRY(charge(event.line, out));
      anchors_[event.anchor] = out;
    }
    return out;
  }

  Result<void> charge(int line, const YamlNode& copied) {
    const TreeSize size = size_of_tree(copied);
    MK_TRY(events_.charge_copy(line, size.bytes));
    return events_.check_depth(line, size.depth);
  }

  Result<void> read_list(YamlNode& list) {
    list.kind = Kind::kList;
    for (;;) {
      MK_ASSIGN(const YamlEvent event, events_.next());
      if (event.type == Type::kEnd) return ok();
      MK_ASSIGN(list.children.emplace_back(), node(event));
    }
  }

  Result<void> read_map(YamlNode& map) {
    map.kind = Kind::kMap;
    std::set<std::string> keys;
    YamlNode merged;
    for (;;) {
      MK_ASSIGN(const YamlEvent event, events_.next());
      if (event.type == Type::kEnd) return merge(std::move(merged), keys, map);
      MK_ASSIGN(YamlNode key, node(event));
      if (key.kind != Kind::kScalar) return yaml_error(event.line, "a map key must be a scalar");
      if (!keys.insert(key.text).second)
        return yaml_error(event.line, fmt::format("key {} already set in map", to_json(text(key.text))));
      MK_ASSIGN(const YamlEvent first, events_.next());
      MK_ASSIGN(YamlNode value, node(first));
      value.key = std::move(key.text);
      value.line = event.line;
      if (!event.is_merge_key())
        map.children.push_back(std::move(value));
      else if (value.kind == Kind::kList)
        merged = std::move(value);
      else
        merged.children.push_back(std::move(value));
    }
  }

  // The first map of the list wins.
  Result<void> merge(YamlNode maps, std::set<std::string>& keys, YamlNode& into) {
    for (YamlNode& from : maps.children) {
      if (from.kind != Kind::kMap)
        return yaml_error(from.line, "map merge requires map or sequence of maps as the value");
      // Nested merges move the same entries once for each level.
      MK_TRY(events_.charge_copy(from.line, sizeof from * from.children.size()));
      for (YamlNode& entry : from.children)
        if (keys.insert(entry.key).second) into.children.push_back(std::move(entry));
    }
    return ok();
  }

  YamlEvents events_;
  std::map<std::string, YamlNode> anchors_;
};

}  // namespace

Result<std::vector<YamlNode>> parse_yaml_trees(std::string_view text) {
  // That parser names tabs, no-break spaces and code fences.
  MK_TRY(parse_manifest_file(text));
  MK_ASSIGN(const YamlSource source, YamlSource::decode(text, YamlSource::Kind::kSettings));
  return YamlTreeBuilder(source).documents();
}

}  // namespace mk::api
