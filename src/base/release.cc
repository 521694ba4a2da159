#include "mk/base/release.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <limits>
#include <optional>

namespace mk {
namespace {

using ReleaseNumbers = std::array<std::uint32_t, 5>;

// packaging/publish.py orders releases in the same way.
std::optional<ReleaseNumbers> release_numbers(std::string_view text) {
  constexpr std::array<std::string_view, 5> kPrefixes{"v", ".", ".", "+mk.", "-rc."};
  ReleaseNumbers numbers{};
  numbers.back() = std::numeric_limits<std::uint32_t>::max();  // a release follows its pre-releases
  for (std::size_t i = 0; i < kPrefixes.size(); ++i) {
    if (text.empty() && i + 1 == kPrefixes.size()) break;
    if (!text.starts_with(kPrefixes.at(i))) return std::nullopt;
    text.remove_prefix(kPrefixes.at(i).size());
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), numbers.at(i));
    if (error != std::errc()) return std::nullopt;
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  }
  if (!text.empty()) return std::nullopt;
  return numbers;
}

}  // namespace

bool is_release_version(std::string_view version) {
  return release_numbers(version).has_value();
}

bool is_newer_release(std::string_view version, std::string_view than) {
  const auto left = release_numbers(version), right = release_numbers(than);
  return left && right && *left > *right;
}

bool skips_release(std::string_view version, std::string_view other) {
  const auto numbers_of = [](std::string_view text) {
    return release_numbers(text == "v1.36.0+mk1" ? "v1.36.0+mk.1" : text);  // the first release has no dot
  };
  const auto left = numbers_of(version), right = numbers_of(other);
  if (!left || !right) return false;
  constexpr std::size_t kOwnNumber = 3;
  const auto [older, newer] = std::minmax(*left, *right);
  // mk's own number may start again with a new release of Kubernetes.
  if (newer[kOwnNumber] == 1) return false;
  return newer[kOwnNumber] != older[kOwnNumber] && newer[kOwnNumber] != older[kOwnNumber] + 1;
}

Error skipped_release_error(std::string_view who, std::string_view version, std::string_view other) {
  return Error(Reason::kForbidden,
               fmt::format("{} runs {}, which cannot run beside {}: only adjacent releases run together; run "
                           "the install script of the newer release on every machine that lacks it",
                           who, version.empty() ? "a much earlier release" : version, other));
}

}  // namespace mk
