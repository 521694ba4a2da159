#pragma once

#include <string_view>

namespace mk {

// What everything that names a version gets it from: the Kubernetes release whose API this is, and the number
// of mk's own release for it, to be raised with every release.
inline constexpr std::string_view kVersion = "v1.37.3+mk.6";

inline constexpr std::string_view kKubernetesVersion = kVersion.substr(0, kVersion.find('+'));  // "v1.37.3"
inline constexpr std::string_view kMajorMinor =
    kVersion.substr(1, kVersion.find('.', kVersion.find('.') + 1) - 1);                    // "1.37"
inline constexpr std::string_view kMajor = kMajorMinor.substr(0, kMajorMinor.find('.'));   // "1"
inline constexpr std::string_view kMinor = kMajorMinor.substr(kMajorMinor.find('.') + 1);  // "37"

// What a program was built from, in the words of Kubernetes' /version.
struct Commit {
  std::string_view id = {};                        // "": unknown, as in a source archive
  std::string_view tree_state = "archive";         // "clean"; "dirty": with changes that are in no commit
  std::string_view date = "1970-01-01T00:00:00Z";  // the commit's, so that builds are reproducible
};

// Known to the mk program alone (scripts/cmake/commit.cmake), so that a new commit links nothing else anew.
Commit commit();

}  // namespace mk
