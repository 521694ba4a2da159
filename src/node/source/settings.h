#pragma once

#include <string>

#include "mk/api/object.h"
#include "mk/instance/options.h"
#include "mk/rt/clock.h"

namespace mk::node {

// Where and when a site gets its manifests.
struct SourceSettings {
  std::string url = {};         // It may have a password or a token.
  std::string folder = {};      // "" or "deploy/"
  std::string public_key = {};  // PEM; "": the source is not signed
  std::string registries_yaml = {};
  bool uses_default_registry = true;
  api::Json window = {};  // as in a Plan; null: always
  int poll_seconds = 0;

  static void fields(auto&& field) {
    field("url", &SourceSettings::url);
    field("folder", &SourceSettings::folder);
    field("publicKey", &SourceSettings::public_key);
    field("registries", &SourceSettings::registries_yaml);
    field("usesDefaultRegistry", &SourceSettings::uses_default_registry);
  }

  Result<bool> is_window_open(rt::WallTime now) const;
};

// Without a source the URL is "". An error is Failure::kBadSetting, and does not quote the URL.
Result<SourceSettings> read_source_settings(const instance::Options& options);

}  // namespace mk::node
