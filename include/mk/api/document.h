#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "mk/base/bytes.h"

namespace mk::api {

// One JSON value of a Document. Its members or elements follow it directly. The field sets of managedFields
// are kOpaque and have no members: they are half of an object's values, and no view reads them.
struct Token {
  enum class Kind : std::uint8_t { kNull, kFalse, kTrue, kNumber, kString, kArray, kObject, kOpaque };

  const char* key_data = nullptr;  // of a member, without escapes
  const char* data = nullptr;      // a string's characters without escapes, or any other value's JSON text
  std::uint32_t key_size = 0, size = 0;
  std::uint32_t span = 1;  // the number of tokens of this value, so `this + span` is its next sibling
  Kind kind = Kind::kNull;

  std::string_view key() const { return {key_data, key_size}; }
  std::string_view text() const { return {data, size}; }
};

// JSON text with an index of all its values. It is immutable, so threads read it without a lock.
class Document {
 public:
  // `text` must be valid JSON. Other text gives arbitrary tokens, but none that leads outside the text.
  explicit Document(SharedBytes text);
  Document(const Document&) = delete;
  Document& operator=(const Document&) = delete;
  ~Document() = default;

  const Token& root() const { return tokens_.front(); }
  // The bytes that it keeps allocated, with the text.
  std::size_t size() const { return text_.size() + tokens_.capacity() * sizeof(Token) + unescaped_.size(); }

 private:
  const SharedBytes text_;
  std::vector<Token> tokens_;
  std::vector<char> unescaped_;  // the strings that have escapes
};

}  // namespace mk::api
