#pragma once

#include <memory>
#include <string>

#include "yaml/source.h"

struct yaml_parser_s;

namespace mk::api {

inline constexpr int kYamlDepthMax = 400;

struct YamlEvent {
  enum class Type { kDocument, kScalar, kAlias, kList, kMap, kEnd, kStreamEnd };
  enum class Style { kPlain, kQuoted, kBlock, kFlow };

  Type type = Type::kStreamEnd;
  Style style = Style::kPlain;
  int line = 0, last_line = 0;  // from 1
  std::string text;             // of a scalar
  std::string anchor;           // that the node defines, or that an alias refers to
  std::string tag;              // "!!str" for the standard ones

  bool is_untyped() const { return type == Type::kScalar && style == Style::kPlain && tag.empty(); }
  bool is_merge_key() const { return text == "<<" && (is_untyped() || tag == "!!merge"); }
};

// The events of a YAML text. They come from libyaml, of which Kubernetes' parser is a port, so both agree on
// the syntax. Errors have a line and never quote the text.
class YamlEvents {
 public:
  // `source` must outlive the object.
  explicit YamlEvents(const YamlSource& source);
  ~YamlEvents();
  YamlEvents(const YamlEvents&) = delete;
  YamlEvents& operator=(const YamlEvents&) = delete;

  // kDocument is followed by one node. kEnd ends a list or a map. Nesting is limited, so callers may recurse.
  Result<YamlEvent> next();

  // Called before an anchor or an alias copies a value: a short text must not become a large object.
  Result<void> charge_copy(int line, std::size_t bytes);
  // Fails if a value with `levels` of its own would be nested too deeply at the current position.
  Result<void> check_depth(int line, int levels) const;

 private:
  Error syntax_error() const;

  const YamlSource& source_;
  std::unique_ptr<yaml_parser_s> parser_;
  int depth_ = 0;
  std::size_t copy_budget_;
};

}  // namespace mk::api
