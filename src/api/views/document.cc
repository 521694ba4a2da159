#include "mk/api/document.h"

#include <algorithm>
#include <cstring>

#include "mk/api/json.h"

namespace mk::api {
namespace {

constexpr std::size_t kBytesPerToken = 28;  // of a typical pod

class Indexer {
 public:
  Indexer(std::string_view text, std::vector<Token>& tokens, std::vector<char>& unescaped)
      : at_(text.data()), end_(text.data() + text.size()), tokens_(tokens), unescaped_(unescaped) {
    next_escape_ = find('\\', at_);
  }

  void run() {
    while (at_ != end_ && (tokens_.empty() || open_ != kNone)) {
      switch (*at_) {
        case '{':
          if (at_field_set())
            take_opaque();
          else
            open(Token::Kind::kObject);
          break;
        case '[':
          open(Token::Kind::kArray);
          break;
        case '}':
        case ']':
          ++at_;
          close();
          break;
        case '"':
          take_string();
          break;
        default:
          if (is_separator(*at_))
            ++at_;
          else
            take_word();
      }
    }
    while (open_ != kNone) close();
    if (tokens_.empty()) tokens_.emplace_back();
  }

 private:
  static constexpr std::uint32_t kNone = UINT32_MAX;

  static bool is_separator(char c) { return c == ',' || c == ':' || static_cast<unsigned char>(c) <= ' '; }

  static bool is_escaped(const char* begin, const char* at) {
    const char* escapes = at;
    while (escapes != begin && escapes[-1] == '\\') --escapes;
    return (at - escapes) % 2 != 0;
  }

  const char* find(char wanted, const char* from) const {
    const void* found =
        from == end_ ? nullptr : std::memchr(from, wanted, static_cast<std::size_t>(end_ - from));
    return found == nullptr ? end_ : static_cast<const char*>(found);
  }

  Token& add(Token::Kind kind, std::string_view text) {
    wants_key_ = in_object_;
    return tokens_.emplace_back(Token{key_.data(), text.data(), static_cast<std::uint32_t>(key_.size()),
                                      static_cast<std::uint32_t>(text.size()), 1, kind});
  }

  // While a container is open, its `span` holds the index of its parent.
  void open(Token::Kind kind) {
    const std::uint32_t parent = std::exchange(open_, static_cast<std::uint32_t>(tokens_.size()));
    add(kind, {at_++, 1}).span = parent;
    enter();
  }

  void close() {
    if (open_ == kNone) return;
    Token& token = tokens_[open_];
    token.size = static_cast<std::uint32_t>(at_ - token.data);
    open_ = std::exchange(token.span, static_cast<std::uint32_t>(tokens_.size()) - open_);
    enter();
  }

  void enter() {
    wants_key_ = in_object_ = open_ != kNone && tokens_[open_].kind == Token::Kind::kObject;
    key_ = {};
  }

  bool at_field_set() const {
    if (key_ != "fieldsV1") return false;
    const std::uint32_t list = tokens_[open_].span;
    // The schema of a CRD may have an object of that name, whose members are read.
    return list != kNone && tokens_[list].kind == Token::Kind::kArray &&
           tokens_[list].key() == "managedFields";
  }

  void take_opaque() {
    const char* begin = at_;
    std::size_t depth = 0;
    do {
      const char c = *at_++;
      if (c == '"') {
        while (at_ != end_ && *at_ != '"') at_ += *at_ == '\\' && at_ + 1 != end_ ? 2 : 1;
        if (at_ != end_) ++at_;
      } else if (c == '{') {
        ++depth;
      } else if (c == '}') {
        --depth;
      }
    } while (depth != 0 && at_ != end_);
    if (next_escape_ < at_) next_escape_ = find('\\', at_);
    add(Token::Kind::kOpaque, {begin, at_});
  }

  void take_word() {
    const char* begin = at_;
    while (at_ != end_ && !is_separator(*at_) && *at_ != '}' && *at_ != ']') ++at_;
    const Token::Kind kind = *begin == 'n'   ? Token::Kind::kNull
                             : *begin == 't' ? Token::Kind::kTrue
                             : *begin == 'f' ? Token::Kind::kFalse
                                             : Token::Kind::kNumber;
    add(kind, {begin, at_});
  }

  void take_string() {
    const char* begin = at_ + 1;
    const char* quote = find('"', begin);
    std::string_view text(begin, quote);
    if (next_escape_ < quote) {
      while (quote != end_ && is_escaped(begin, quote)) quote = find('"', quote + 1);
      text = unescape({begin, quote});
      next_escape_ = find('\\', quote);
    }
    at_ = quote == end_ ? end_ : quote + 1;
    if (std::exchange(wants_key_, false))
      key_ = text;
    else
      add(Token::Kind::kString, text);
  }

  // No string grows, so the first reservation is enough and earlier strings stay in place.
  std::string_view unescape(std::string_view text) {
    if (unescaped_.capacity() == 0) unescaped_.reserve(static_cast<std::size_t>(end_ - text.data()));
    const std::size_t begin = unescaped_.size();
    constexpr std::string_view kLetters = "bfnrt", kControls = "\b\f\n\r\t";
    for (std::string_view rest = text; !rest.empty();) {
      const std::string_view plain = rest.substr(0, rest.find('\\'));
      unescaped_.insert(unescaped_.end(), plain.begin(), plain.end());
      if (plain.size() + 1 >= rest.size()) break;
      const char c = rest[plain.size() + 1];
      if (c == 'u') return parse_string(text, begin);
      const std::size_t letter = kLetters.find(c);
      unescaped_.push_back(letter == std::string_view::npos ? c : kControls[letter]);
      rest.remove_prefix(plain.size() + 2);
    }
    return {unescaped_.data() + begin, unescaped_.size() - begin};
  }

  std::string_view parse_string(std::string_view text, std::size_t begin) {
    const Json parsed = parse_json('"' + std::string(text) + '"', charged_data()).value_or(Json(""));
    const std::string_view characters = std::string_view(parsed.get_string()).substr(0, text.size());
    unescaped_.resize(begin);
    unescaped_.insert(unescaped_.end(), characters.begin(), characters.end());
    return {unescaped_.data() + begin, characters.size()};
  }

  const char* at_;
  const char* const end_;
  const char* next_escape_ = nullptr;
  std::vector<Token>& tokens_;
  std::vector<char>& unescaped_;
  std::uint32_t open_ = kNone;  // the index of the innermost open container
  bool in_object_ = false, wants_key_ = false;
  std::string_view key_;
};

}  // namespace

Document::Document(SharedBytes text) : text_(std::move(text)) {
  constexpr std::size_t kReservedMax = 1024;  // a large text may be one string
  tokens_.reserve(std::min(text_.size() / kBytesPerToken + 4, kReservedMax));
  Indexer(text_.view(), tokens_, unescaped_).run();
}

}  // namespace mk::api
