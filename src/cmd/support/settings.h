#pragma once

#include <set>
#include <string>
#include <string_view>

#include "mk/api/json.h"
#include "mk/api/settings_file.h"
#include "mk/cmd/flags.h"

namespace mk::cmd {

// Rewrites the files that configure mk without their secrets. Each file is parsed as mk reads it, and the
// flag table says which settings are secret. Comments are dropped, and a file that cannot be parsed is
// replaced by the error.
class SettingsRedactor {
 public:
  // `flags` must outlive the object. The secrets that they were given count as seen.
  explicit SettingsRedactor(const FlagSet& flags);

  std::string config(const std::string& path, std::string_view bytes);
  std::string registries(const std::string& path, std::string_view bytes);
  std::string arguments(std::string_view bytes);  // shell words
  std::string variables(std::string_view bytes);  // shell assignments

  // The secrets that were seen so far, which other texts may repeat.
  const std::set<std::string>& seen() const { return seen_; }

 private:
  using IsSecret = std::function<bool(std::string key)>;

  std::string yaml(const std::string& path, std::string_view bytes, const IsSecret& is_secret,
                   const IsSecret& is_unknown);
  void remember(const api::Setting& setting, bool secret, const IsSecret& is_secret);
  api::Json without_seen(const api::Setting& setting) const;
  std::string remove(std::string secret);

  const FlagSet& flags_;
  std::set<std::string> seen_;
};

}  // namespace mk::cmd
