#pragma once

#include <string>
#include <string_view>

#include "mk/base/result.h"

namespace mk::api {

inline constexpr std::string_view kReplacementCharacter = "\xEF\xBF\xBD";

// kBadRequest. `line` counts from 1.
Error yaml_error(int line, std::string_view what);

// The bytes of the character that `text` begins with; 0 if they are not UTF-8.
std::size_t utf8_character_size(std::string_view text);

// YAML text in the form that libyaml reads: UTF-8 with line feeds and without byte order marks.
class YamlSource {
 public:
  enum class Kind {
    kBody,      // a request body or an argument
    kManifest,  // a file as kubectl reads it: the last line is ended, and bytes that are not UTF-8 become
                // U+FFFD
    kSettings,  // a configuration file: the last line is ended, and tabs that cannot be indentation are
                // spaces
  };

  // Takes UTF-8, UTF-16 and UTF-32, with any line ending.
  static Result<YamlSource> decode(std::string_view bytes, Kind kind);

  const std::string& text() const { return text_; }
  // The value of a scalar that libyaml found in text(), without the placeholders that decode() put there.
  Result<void> restore(std::string& scalar, int line, bool has_escapes) const;

 private:
  explicit YamlSource(Kind kind) : kind_(kind) {}
  Result<void> add_line(std::string_view line, int number);

  Kind kind_;
  std::string text_;
  bool may_hide_ = false, has_hidden_ = false, has_invalid_bytes_ = false;
};

}  // namespace mk::api
