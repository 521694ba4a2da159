#include "yaml/source.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "mk/api/encoding.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"

namespace mk::api {
namespace {

// Placeholders from the private use area. A byte that is not UTF-8 is harmless in a comment. Kubernetes'
// parser accepts two things that libyaml rejects: a colon before a flow indicator ("[fd00::, b]"), and the
// escape \' in double quotes.
constexpr std::string_view kInvalidByte = "\xF4\x8F\xBF\xBD", kHiddenColon = "\xF4\x8F\xBF\xBC",
                           kHiddenBackslash = "\xF4\x8F\xBF\xBB";

struct WideEncoding {
  std::size_t width;
  bool big_endian;
};

// By the byte order mark, or by the zero bytes of a first character that is ASCII (YAML 1.2.2, section 5.2).
std::optional<WideEncoding> wide_encoding(std::string_view bytes) {
  using namespace std::string_view_literals;
  if (bytes.size() >= 4 && bytes.starts_with("\0\0"sv)) return WideEncoding{4, true};
  if (bytes.size() >= 4 && bytes.substr(2, 2) == "\0\0"sv) return WideEncoding{4, false};
  if (bytes.size() < 2) return std::nullopt;
  if (bytes.starts_with("\xFE\xFF") || bytes[0] == '\0') return WideEncoding{2, true};
  if (bytes.starts_with("\xFF\xFE") || bytes[1] == '\0') return WideEncoding{2, false};
  return std::nullopt;
}

Result<std::string> wide_to_utf8(std::string_view bytes, WideEncoding encoding) {
  std::string out;
  const auto next_unit = [&]() -> std::uint32_t {
    if (bytes.size() < encoding.width) return UINT32_MAX;
    std::uint32_t unit = 0;
    for (std::size_t i = 0; i < encoding.width; ++i)
      unit = unit << 8 | static_cast<unsigned char>(bytes[encoding.big_endian ? i : encoding.width - 1 - i]);
    bytes.remove_prefix(encoding.width);
    return unit;
  };
  while (!bytes.empty()) {
    std::uint32_t point = next_unit();
    if (point >> 10 == 0xd800 >> 10) {
      const std::uint32_t low = next_unit();
      if (low >> 10 == 0xdc00 >> 10) point = 0x10000 + ((point & 0x3ff) << 10 | (low & 0x3ff));
    }
    if (point > 0x10ffff || (point >= 0xd800 && point <= 0xdfff)) {
      int line = 1;
      for (std::size_t at = 0; at < out.size(); ++at)
        line += out[at] == '\n' || (out[at] == '\r' && out[at + 1] != '\n');
      return yaml_error(line, fmt::format("invalid UTF-{}", 8 * encoding.width));
    }
    append_utf8(out, point);
  }
  return out;
}

// The length of the white space at the start of a line that has tabs, but cannot be meant as indentation.
std::size_t harmless_tabs(std::string_view line, YamlSource::Kind kind) {
  const bool is_settings = kind == YamlSource::Kind::kSettings;
  if (!is_settings && !line.starts_with('\t')) return 0;  // the line may belong to a block scalar
  const std::size_t text = std::min(line.find_first_not_of(" \t"), line.size());
  if (text == line.size() || line[text] == '#') return text;
  const bool is_lone_value = line.starts_with('\t') && line[text] != '-' &&
                             line.find(": ") == std::string_view::npos && !trim(line).ends_with(':');
  if (is_settings && is_lone_value) return text;
  const bool is_item = is_settings && line.find('\t') == text + 1 && line[text] == '-';
  return is_item ? std::min(line.find_first_not_of(" \t", text + 1), line.size()) : 0;
}

bool is_document_start(std::string_view line) {
  return line.starts_with("---") && trim(line.substr(3)).empty();
}

}  // namespace

Error yaml_error(int line, std::string_view what) {
  return Error(Reason::kBadRequest, fmt::format("yaml: line {}: {}", line, what));
}

std::size_t utf8_character_size(std::string_view text) {
  const auto first = static_cast<unsigned char>(text.front());
  const auto character = text.substr(0, first < 0x80 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4);
  return is_valid_utf8(character) ? character.size() : 0;
}

Result<std::string> file_to_utf8(std::string_view bytes) {
  const auto encoding = wide_encoding(bytes);
  MK_ASSIGN(std::string text,
            encoding ? wide_to_utf8(bytes, *encoding) : Result<std::string>(std::string(bytes)));
  if (text.starts_with(kByteOrderMark)) text.erase(0, kByteOrderMark.size());
  return text;
}

Result<YamlSource> YamlSource::decode(std::string_view bytes, Kind kind) {
  std::string converted;
  if (const auto encoding = wide_encoding(bytes)) {
    MK_ASSIGN(converted, wide_to_utf8(bytes, *encoding));
    bytes = converted;
  }
  if (bytes.ends_with('\x1a')) bytes.remove_suffix(1);  // the end of a DOS file
  YamlSource out(kind);
  out.text_.reserve(bytes.size() + 1);
  out.may_hide_ = bytes.find(kHiddenColon) == std::string_view::npos &&
                  bytes.find(kHiddenBackslash) == std::string_view::npos &&
                  bytes.find("\\U0010") == std::string_view::npos;
  bool starts_document = true;
  for (int number = 1; !bytes.empty(); ++number) {
    // Each document may have a mark, because people concatenate files.
    while (starts_document && bytes.starts_with(kByteOrderMark)) bytes.remove_prefix(kByteOrderMark.size());
    const auto end = std::find_if(bytes.begin(), bytes.end(), [](char c) { return c == '\n' || c == '\r'; });
    const std::string_view line(bytes.begin(), end);
    MK_TRY(out.add_line(line, number));
    starts_document = is_document_start(line);
    bytes.remove_prefix(line.size());
    if (!bytes.empty() || kind != Kind::kBody) out.text_ += '\n';
    bytes.remove_prefix(bytes.starts_with("\r\n") ? 2 : std::min<std::size_t>(1, bytes.size()));
  }
  return out;
}

Result<void> YamlSource::add_line(std::string_view line, int number) {
  // libyaml compares each directive with all earlier ones and copies its prefix into every tag.
  if (line.starts_with("%TAG")) return yaml_error(number, "%TAG directives are not supported");
  const std::size_t blank = harmless_tabs(line, kind_);
  for (const char c : line.substr(0, blank)) text_ += c == '\t' ? ' ' : c;
  for (std::size_t at = blank; at < line.size(); ++at) {
    const auto byte = static_cast<unsigned char>(line[at]);
    const bool precedes_indicator = byte == ':' && at > 0 && at + 1 < line.size() &&
                                    std::string_view(",?[]{}").find(line[at + 1]) != std::string_view::npos;
    if (precedes_indicator && may_hide_ &&
        std::string_view("\"' \t").find(line[at - 1]) == std::string_view::npos) {
      text_ += kHiddenColon;
      has_hidden_ = true;
    } else if (byte == '\\' && line.substr(at, 2) == "\\\\") {
      text_ += line.substr(at++, 2);
    } else if (byte == '\\' && may_hide_ && line.substr(at, 2) == "\\'") {
      text_ += kHiddenBackslash;
      has_hidden_ = true;
    } else if (byte < 0x80) {
      text_ += line[at];
    } else if (const std::size_t size = utf8_character_size(line.substr(at)); size > 0) {
      text_ += line.substr(at, size);
      at += size - 1;
    } else {
      text_ += kInvalidByte;
      has_invalid_bytes_ = true;
    }
  }
  return ok();
}

Result<void> YamlSource::restore(std::string& scalar, int line, bool has_escapes) const {
  const auto replace = [&scalar](std::string_view placeholder, std::string_view with) {
    std::string out;
    std::size_t done = 0;
    for (std::size_t at = 0; (at = scalar.find(placeholder, done)) != std::string::npos;
         done = at + placeholder.size())
      out.append(scalar, done, at - done).append(with);
    if (done > 0) scalar = std::move(out.append(scalar, done));
  };
  if (has_hidden_) {
    replace(kHiddenColon, ":");
    replace(kHiddenBackslash, has_escapes ? "" : "\\");
  }
  if (!has_invalid_bytes_ || scalar.find(kInvalidByte) == std::string::npos) return ok();
  if (kind_ != Kind::kManifest) return yaml_error(line, "invalid UTF-8");
  replace(kInvalidByte, kReplacementCharacter);
  return ok();
}

}  // namespace mk::api
