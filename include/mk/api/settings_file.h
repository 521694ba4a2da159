#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mk/base/result.h"

namespace mk::api {

// A node of a configuration file. Scalars stay the text that was typed: "0123" and "yes" are not converted.
struct Setting {
  enum class Kind { kText, kList, kMap };

  Kind kind = Kind::kText;
  std::string key;                // in its map
  std::string name;               // for messages: the key, without any part that may be a secret
  int line = 1;                   // of the key, or of the element in its list
  std::string text;               // of a scalar
  bool is_null = false;           // no value, "~" or "null"
  std::vector<Setting> children;  // in the order of the file; a map may repeat a key

  bool is_empty() const { return is_null || (text.empty() && children.empty()); }
};

// The one reader of the YAML files that configure mk. Errors (kInvalid) and warnings begin with "FILE:LINE: "
// and never contain a value.
class SettingsFile {
 public:
  // `bytes` hold a map or nothing, in one document, in UTF-8, UTF-16 or UTF-32 and with any line ending.
  static Result<SettingsFile> parse(std::string path, std::string_view bytes);

  const Setting& root() const { return root_; }

  // The entries of a map, where the last of a repeated key counts and the others get a warning. An empty
  // value has none.
  Result<std::vector<const Setting*>> entries(const Setting& setting);
  Result<std::string> text(const Setting& setting) const;                // "" for null
  Result<std::vector<std::string>> texts(const Setting& setting) const;  // of a list, or of a single value
  Result<bool> flag(const Setting& setting) const;  // also "yes", "on", "1"; false for null

  // "FILE:LINE: NAME"
  std::string place(const Setting& setting) const;
  // `what` continues the sentence that place() begins: "must be a list".
  Error error(const Setting& setting, std::string_view what) const;
  void warn(const Setting& setting, std::string_view what);
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  std::string path_;
  Setting root_;
  std::vector<std::string> warnings_;
};

}  // namespace mk::api
