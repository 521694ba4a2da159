#include <fmt/format.h>
#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/exceptions.h>
#include <yaml-cpp/mark.h>
#include <yaml-cpp/parser.h>

#include <sstream>

#include "mk/api/schema.h"
#include "mk/base/strings.h"
#include "text/utf8.h"
#include "yaml/scalar.h"

namespace mk::api {
namespace {

// A short text must not become a large object. Anchors and aliases copy their values, and all copies of one
// text together may take this much memory in addition to the size of the text.
constexpr std::size_t kCopiedBytesMax = 8 << 20;
constexpr std::size_t kNodeBytes = 48;  // a value with its entry in a map
constexpr std::size_t kDepthMax = 400;

// Thrown through the parser's callbacks and caught in this file: the library has no other way to stop.
struct Refused {
  int line;
  std::string what;
};

std::size_t bytes_of(const Json& value) {
  std::size_t bytes = kNodeBytes;
  if (const auto* fields = value.if_object()) {
    for (const auto& field : *fields) bytes += field.key().size() + bytes_of(field.value());
  } else if (const auto* elements = value.if_array()) {
    for (const auto& element : *elements) bytes += bytes_of(element);
  } else if (const auto* text = value.if_string()) {
    bytes += text->size();
  }
  return bytes;
}

Json tagged_scalar(const std::string& tag, const std::string& text) {
  if (tag == "?" || tag.empty()) return resolve_plain(text);
  const auto colon = tag.rfind(':');
  const auto kind = colon == std::string::npos ? std::string_view() : std::string_view(tag).substr(colon + 1);
  if (kind == "int" || kind == "float" || kind == "bool" || kind == "null") return resolve_plain(text);
  return Json(text);  // "!" (quoted), !!str, !!binary, !!timestamp
}

// Builds one document's Json from parser events.
class Builder final : public YAML::EventHandler {
 public:
  Builder(FieldProblems& repeated, std::size_t text_size)
      : repeated_(repeated), copy_budget_(kCopiedBytesMax + text_size) {}

  // Empties the builder for the next document.
  Json take() {
    anchors_.clear();
    return std::exchange(root_, Json());
  }

  // The library leaves a stray "," or "]" where it is and would make documents of it forever.
  void OnDocumentStart(const YAML::Mark& mark) override {
    if (mark.pos <= start_) throw Refused{mark.line, "did not find expected node content"};
    start_ = mark.pos;
  }
  void OnDocumentEnd() override {}

  void OnNull(const YAML::Mark& mark, YAML::anchor_t anchor) override { put(mark.line, Json(), anchor); }

  void OnScalar(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                const std::string& text) override {
    if (!valid_utf8(text)) throw Refused{mark.line, "invalid UTF-8"};
    const bool merge_key = tag == "?" && text == "<<" && expects_key();
    if (merge_key) {
      open_.back().merging = open_.back().has_key = true;
      return;
    }
    if (tag == "!") quoted_ = mark;
    Json value = tagged_scalar(tag, text);
    if (value.is_bool() && expects_key()) value = text;  // "on:" is called so
    put(mark.line, std::move(value), anchor);
  }

  // The library takes the end of the text for the end of a quoted scalar. There can be only one such: the
  // last.
  void check_quotes(std::string_view source) const {
    const bool bytes_are_characters = source.find('\0') == std::string_view::npos;  // no UTF-16
    if (quoted_.is_null() || !bytes_are_characters) return;
    const char quote = source[static_cast<std::size_t>(quoted_.pos)];
    if (quote != '"' && quote != '\'') return;
    for (auto at = static_cast<std::size_t>(quoted_.pos) + 1; at < source.size(); ++at) {
      if (source[at] == '\\' && quote == '"')
        ++at;
      else if (source[at] == quote && quote == '\'' && at + 1 < source.size() && source[at + 1] == quote)
        ++at;
      else if (source[at] == quote)
        return;
    }
    throw Refused{quoted_.line, "found unexpected end of stream"};
  }

  void OnAlias(const YAML::Mark& mark, YAML::anchor_t anchor) override {
    const auto found = anchors_.find(anchor);
    if (found == anchors_.end()) throw Refused{mark.line, "an alias inside its own anchor"};
    charge_copy(mark.line, found->second.bytes);
    put(mark.line, found->second.value, YAML::NullAnchor);
  }

  void OnSequenceStart(const YAML::Mark& mark, const std::string&, YAML::anchor_t anchor,
                       YAML::EmitterStyle::value) override {
    push(mark, Json(JsonArray()), anchor);
  }
  void OnMapStart(const YAML::Mark& mark, const std::string&, YAML::anchor_t anchor,
                  YAML::EmitterStyle::value) override {
    push(mark, Json(JsonObject()), anchor);
  }
  void OnSequenceEnd() override { pop(); }
  void OnMapEnd() override { pop(); }

 private:
  struct Open {
    Json value;
    YAML::anchor_t anchor;
    int line;
    std::string key = {};
    bool has_key = false;    // a map's next node is a value
    bool merging = false;    // ... of the key "<<"
    JsonObject merged = {};  // what "<<" brought; keys of the map itself win, wherever they stand
  };
  struct Anchored {
    Json value;
    std::size_t bytes;
  };

  bool expects_key() const {
    return !open_.empty() && open_.back().value.is_object() && !open_.back().has_key;
  }

  void push(const YAML::Mark& mark, Json value, YAML::anchor_t anchor) {
    if (open_.size() >= kDepthMax)
      throw Refused{mark.line, fmt::format("nested deeper than {} levels", kDepthMax)};
    if (expects_key()) throw Refused{mark.line, "a map key must be a scalar"};
    open_.push_back(Open{std::move(value), anchor, mark.line});
  }

  void pop() {
    auto done = std::move(open_.back());
    open_.pop_back();
    if (auto* fields = done.value.if_object()) {
      for (auto& field : done.merged) fields->emplace(field.key(), std::move(field.value()));
    }
    put(done.line, std::move(done.value), done.anchor);
  }

  void charge_copy(int line, std::size_t bytes) {
    if (bytes > copy_budget_) throw Refused{line, "document contains excessive aliasing"};
    copy_budget_ -= bytes;
  }

  void put(int line, Json value, YAML::anchor_t anchor) {
    if (anchor != YAML::NullAnchor) {
      const std::size_t bytes = bytes_of(value);
      charge_copy(line, bytes);
      anchors_[anchor] = {value, bytes};
    }
    if (open_.empty()) {
      root_ = std::move(value);
      return;
    }
    auto& parent = open_.back();
    if (auto* elements = parent.value.if_array()) {
      elements->push_back(std::move(value));
    } else if (!parent.has_key) {
      parent.key = key_text(line, value);
      parent.has_key = true;
      if (parent.value.get_object().contains(parent.key))
        repeated_.push_back(
            fmt::format("line {}: key {} already set in map", line + 1, to_json(text(parent.key))));
    } else {
      parent.has_key = false;
      if (std::exchange(parent.merging, false)) {
        merge(line, parent, value);
      } else {
        parent.value.get_object()[parent.key] = std::move(value);
      }
    }
  }

  static std::string key_text(int line, const Json& key) {
    if (const auto* text = key.if_string()) return std::string(*text);
    if (key.is_object() || key.is_array()) throw Refused{line, "a map key must be a scalar"};
    return to_json(key);
  }

  static void merge(int line, Open& parent, Json& value) {
    const auto take = [&](Json& from) {
      auto* fields = from.if_object();
      if (!fields) throw Refused{line, "map merge requires map or sequence of maps as the value"};
      for (auto& field : *fields) parent.merged.emplace(field.key(), std::move(field.value()));
    };
    if (auto* elements = value.if_array()) {
      for (auto& element : *elements) take(element);
    } else {
      take(value);
    }
  }

  FieldProblems& repeated_;
  int start_ = -1;                               // of the document; the next one starts behind it
  YAML::Mark quoted_ = YAML::Mark::null_mark();  // where the last quoted scalar starts
  Json root_;
  std::vector<Open> open_;
  std::map<YAML::anchor_t, Anchored> anchors_;
  std::size_t copy_budget_;
};

Error yaml_error(int line, std::string_view what) {
  return Error(Reason::kBadRequest, fmt::format("yaml: line {}: {}", line + 1, what));
}

// Each document may begin with a byte-order mark: files are joined that had one.
std::string without_marks(std::string_view text) {
  constexpr std::string_view kMark = "\xEF\xBB\xBF", kBetween = "---";
  std::string out;
  for (bool starts = true; !text.empty();) {
    if (starts && text.starts_with(kMark)) text.remove_prefix(kMark.size());
    const auto line = text.substr(0, text.find('\n') + 1);
    starts = line.starts_with(kBetween) && trim(line.substr(kBetween.size())).empty();
    out += line.empty() ? text : line;
    text.remove_prefix(line.empty() ? text.size() : line.size());
  }
  return out;
}

// Old Macs ended lines with a carriage return alone, and so may a text that went through many hands.
std::string with_line_feeds(std::string text) {
  const bool bytes_are_characters = text.find('\0') == std::string::npos;  // no UTF-16
  for (std::size_t at = 0; bytes_are_characters && (at = text.find('\r', at)) != std::string::npos; ++at)
    if (at + 1 == text.size() || text[at + 1] != '\n') text[at] = '\n';
  return text;
}

Result<std::vector<Json>> read_documents(std::string_view text, FieldProblems& repeated) {
  std::vector<Json> documents;
  try {
    const std::string source = without_marks(with_line_feeds(std::string(text)));
    std::istringstream stream{source};
    YAML::Parser parser(stream);
    Builder builder(repeated, source.size());
    while (parser.HandleNextDocument(builder)) documents.push_back(builder.take());
    builder.check_quotes(source);
  } catch (const YAML::Exception& error) {
    return yaml_error(error.mark.line, error.msg);
  } catch (const Refused& refused) {
    return yaml_error(refused.line, refused.what);
  }
  std::erase_if(documents, [](const Json& document) { return document.is_null(); });
  return documents;
}

}  // namespace

Result<std::vector<Json>> parse_yaml_documents(std::string_view text) {
  FieldProblems repeated;
  return read_documents(text, repeated);
}

Result<Json> parse_yaml(std::string_view text) {
  FieldProblems repeated;
  return parse_yaml(text, repeated);
}

Result<Json> parse_yaml(std::string_view text, FieldProblems& repeated) {
  MK_ASSIGN(auto documents, read_documents(text, repeated));
  if (documents.empty()) return Json();
  if (documents.size() > 1) return Error(Reason::kBadRequest, "yaml: expected one document, found several");
  return std::move(documents.front());
}

}  // namespace mk::api
