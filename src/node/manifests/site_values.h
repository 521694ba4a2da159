#pragma once

#include <map>
#include <string>

#include "mk/api/json.h"

namespace mk::node {

// The values and secrets of this site, which manifests use as $(mk.site.NAME).
struct SiteValues {
  std::map<std::string, std::string, std::less<>> values = {};
  std::string path = {};
  std::string problem = {};   // It fails only the manifests that use a value.
  std::int64_t modified = 0;  // Unix time

  static SiteValues read(const std::string& path);  // Blocking. A missing file has no values.
  static Result<SiteValues> parse(std::string_view text);
  std::string digest() const;

  // Replaces the variables in the strings of a parsed document, so a value cannot change its structure.
  Result<void> substitute(api::Json& document) const;
  // An error may quote a value, and it goes into the log and into alerts.
  std::string redact(std::string text) const;
};

}  // namespace mk::node
