#include "mk/api/upgrade_plan.h"

#include <array>
#include <charconv>
#include <limits>
#include <optional>

namespace mk::api {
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

bool follows_channel(const Object& plan) {
  return plan.text_at("spec.version").empty();
}

PlannedRelease planned_release(const Object& plan) {
  if (!follows_channel(plan))
    return {std::string(plan.text_at("spec.version")), std::string(plan.text_at("spec.url"))};
  if (num(plan.json(), "status.observedGeneration") != num(plan.json(), "metadata.generation")) return {};
  return {std::string(plan.text_at("status.latestVersion")), std::string(plan.text_at("status.latestURL"))};
}

std::string upgrade_plan_id(const Object& plan) {
  const std::string id =
      std::string(plan.uid()) + "/" + std::to_string(num(plan.json(), "metadata.generation"));
  return follows_channel(plan) ? id + "/" + planned_release(plan).version : id;
}

std::string upgrade_plan_refusal(const Object& plan) {
  if (!plan.text_at("spec.publicKey").empty()) return "";
  const std::string url = planned_release(plan).url;
  std::string insecure;
  if (follows_channel(plan) && !plan.text_at("spec.channel").starts_with("https://"))
    insecure = "spec.channel";
  else if (!url.empty() && !url.starts_with("https://"))
    insecure = follows_channel(plan) ? "the URL that the channel names" : "spec.url";
  else
    return "";
  return insecure +
         " is not https:// and there is no spec.publicKey, so anyone on the network path could replace the "
         "release; use https://, or sign the release and set spec.publicKey";
}

bool is_release_version(std::string_view version) {
  return release_numbers(version).has_value();
}

bool is_newer_release(std::string_view version, std::string_view than) {
  const auto left = release_numbers(version), right = release_numbers(than);
  return left && right && *left > *right;
}

}  // namespace mk::api
