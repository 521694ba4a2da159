#include "yaml/events.h"

#include <fmt/format.h>
#include <yaml.h>

#include <algorithm>
#include <optional>

#include "mk/base/assert.h"

namespace mk::api {
namespace {

// What all copies of one text may take, in addition to the size of the text.
constexpr std::size_t kCopiedBytesMax = 8 << 20;

std::string copy_of(const yaml_char_t* text) {
  return text == nullptr ? "" : reinterpret_cast<const char*>(text);
}

int line_of(const yaml_mark_t& mark) {
  return static_cast<int>(mark.line) + 1;
}

YamlEvent node_event(YamlEvent::Type type, const yaml_char_t* anchor, const yaml_char_t* tag) {
  constexpr std::string_view kStandard = "tag:yaml.org,2002:";
  YamlEvent out;
  out.type = type;
  out.anchor = copy_of(anchor);
  out.tag = copy_of(tag);
  if (out.tag.starts_with(kStandard)) out.tag.replace(0, kStandard.size(), "!!");
  return out;
}

// nullopt for the events that callers have no use for.
std::optional<YamlEvent> convert_event(const yaml_event_t& event) {
  using Type = YamlEvent::Type;
  using Style = YamlEvent::Style;
  const auto& data = event.data;
  YamlEvent out;
  if (event.type == YAML_STREAM_START_EVENT || event.type == YAML_DOCUMENT_END_EVENT) return std::nullopt;
  if (event.type == YAML_DOCUMENT_START_EVENT) out.type = Type::kDocument;
  if (event.type == YAML_SEQUENCE_END_EVENT || event.type == YAML_MAPPING_END_EVENT) out.type = Type::kEnd;
  if (event.type == YAML_ALIAS_EVENT) out = node_event(Type::kAlias, data.alias.anchor, nullptr);
  if (event.type == YAML_SEQUENCE_START_EVENT)
    out = node_event(Type::kList, data.sequence_start.anchor, data.sequence_start.tag);
  if (event.type == YAML_MAPPING_START_EVENT) {
    out = node_event(Type::kMap, data.mapping_start.anchor, data.mapping_start.tag);
    out.style = data.mapping_start.style == YAML_FLOW_MAPPING_STYLE ? Style::kFlow : Style::kBlock;
  }
  if (event.type == YAML_SCALAR_EVENT) {
    out = node_event(Type::kScalar, data.scalar.anchor, data.scalar.tag);
    out.text.assign(reinterpret_cast<const char*>(data.scalar.value), data.scalar.length);
    const auto style = data.scalar.style;
    if (style == YAML_SINGLE_QUOTED_SCALAR_STYLE || style == YAML_DOUBLE_QUOTED_SCALAR_STYLE)
      out.style = Style::kQuoted;
    if (style == YAML_LITERAL_SCALAR_STYLE || style == YAML_FOLDED_SCALAR_STYLE) out.style = Style::kBlock;
  }
  out.line = line_of(event.start_mark);
  out.last_line = line_of(event.end_mark);
  return out;
}

}  // namespace

YamlEvents::YamlEvents(const YamlSource& source)
    : source_(source),
      parser_(std::make_unique<yaml_parser_t>()),
      copy_budget_(kCopiedBytesMax + source.text().size()) {
  const int initialized = yaml_parser_initialize(parser_.get());
  MK_ASSERT(initialized == 1);
  yaml_parser_set_encoding(parser_.get(), YAML_UTF8_ENCODING);
  yaml_parser_set_input_string(parser_.get(), reinterpret_cast<const unsigned char*>(source.text().data()),
                               source.text().size());
}

YamlEvents::~YamlEvents() {
  yaml_parser_delete(parser_.get());
}

Result<YamlEvent> YamlEvents::next() {
  std::optional<YamlEvent> out;
  bool has_escapes = false;
  while (!out) {
    yaml_event_t event;
    if (yaml_parser_parse(parser_.get(), &event) != 1) return syntax_error();
    out = convert_event(event);
    has_escapes =
        event.type == YAML_SCALAR_EVENT && event.data.scalar.style == YAML_DOUBLE_QUOTED_SCALAR_STYLE;
    yaml_event_delete(&event);
  }
  if (out->type == YamlEvent::Type::kEnd) --depth_;
  if (out->type == YamlEvent::Type::kList || out->type == YamlEvent::Type::kMap) ++depth_;
  MK_TRY(check_depth(out->line, 0));
  MK_TRY(source_.restore(out->text, out->line, has_escapes));
  return std::move(*out);
}

Result<void> YamlEvents::charge_copy(int line, std::size_t bytes) {
  if (bytes > copy_budget_) return yaml_error(line, "document contains excessive aliasing");
  copy_budget_ -= bytes;
  return ok();
}

Result<void> YamlEvents::check_depth(int line, int levels) const {
  if (depth_ + levels <= kYamlDepthMax) return ok();
  return yaml_error(line, fmt::format("nested deeper than {} levels", kYamlDepthMax));
}

Error YamlEvents::syntax_error() const {
  const std::string_view problem = parser_->problem == nullptr ? "out of memory" : parser_->problem;
  if (parser_->error == YAML_READER_ERROR) {
    const auto before = std::string_view(source_.text()).substr(0, parser_->problem_offset);
    return yaml_error(1 + static_cast<int>(std::count(before.begin(), before.end(), '\n')), problem);
  }
  // These are noticed lines later than the quote, bracket or key that causes them.
  const bool is_unfinished =
      problem.starts_with("found unexpected end") || problem.starts_with("found unexpected document") ||
      problem.starts_with("could not find expected") || problem.starts_with("did not find expected ','");
  return yaml_error(line_of(is_unfinished ? parser_->context_mark : parser_->problem_mark), problem);
}

}  // namespace mk::api
