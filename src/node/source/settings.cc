#include "source/settings.h"

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/url_parts.h"
#include "mk/controller/plan_window.h"
#include "mk/runtime/reference.h"

namespace mk::node {
namespace {

constexpr int kPollSecondsMin = 10;
constexpr std::size_t kKeyBytesMax = 16 << 10;

Error bad_source_setting(std::string why) {
  return Error(Failure::kBadSetting, std::move(why));
}

// "sat,sun 22:00-04:00 Europe/Berlin". The days and the zone are optional.
Result<api::Json> parse_window(std::string_view text) {
  constexpr std::string_view kDays[] = {"mon", "tue", "wed", "thu", "fri", "sat", "sun"};
  const Error malformed =
      bad_source_setting("source-window must be like \"sat,sun 22:00-04:00 Europe/Berlin\"");
  std::vector<std::string_view> words = split(text, ' ');
  api::JsonObject out;
  if (words.front().find('-') == std::string_view::npos) {
    const auto days = split(words.front(), ',');
    for (const std::string_view day : days)
      if (std::ranges::count(kDays, day) == 0) return malformed;
    out["days"] = api::texts(days);
    words.erase(words.begin());
  }
  if (words.empty() || words.size() > 2) return malformed;
  const auto times = split(words.front(), '-');
  if (times.size() != 2 || times[0].empty() || times[1].empty()) return malformed;
  out["startTime"] = api::text(times[0]);
  out["endTime"] = api::text(times[1]);
  if (words.size() == 2) out["timeZone"] = api::text(words[1]);
  return api::Json(std::move(out));
}

Result<void> check_url(const SourceSettings& settings) {
  const UrlParts url(settings.url);
  if (url.scheme == "oci" && runtime::parse_reference(url.after_scheme).ok()) return ok();
  if (url.scheme == "oci")
    return bad_source_setting(
        "source-url must be like oci://HOST/NAME:TAG, with its credentials in registries.yaml");
  if (url.host.empty() || (url.scheme != "https" && url.scheme != "http"))
    return bad_source_setting("source-url must begin with https:// or oci://");
  if (url.scheme == "http" && settings.public_key.empty())
    return bad_source_setting(
        "an http:// source-url needs source-key-file, because anyone on the network path could control the "
        "cluster");
  if (url.scheme == "http" && url.login)
    return bad_source_setting("a source-url with a password needs https://");
  return ok();
}

}  // namespace

Result<bool> SourceSettings::is_window_open(rt::WallTime now) const {
  const api::Object plan(api::Json(api::JsonObject{{"spec", api::JsonObject{{"window", window}}}}));
  return controller::upgradeplan::is_in_window(plan, now);
}

Result<SourceSettings> read_source_settings(const instance::Options& options) {
  SourceSettings out{.url = options.source_url,
                     .registries_yaml = options.private_registry,
                     .uses_default_registry = !options.disable_default_registry_endpoint,
                     .poll_seconds = options.source_poll_seconds};
  if (out.url.empty()) return out;
  for (const std::string_view name : split(options.source_folder, '/'))
    if (!name.empty() && name != ".") out.folder.append(name).append("/");
  if (!options.source_key_file.empty()) {
    out.public_key = read_foreign_file(options.source_key_file, kKeyBytesMax).value_or("");
    if (out.public_key.find("-----BEGIN PUBLIC KEY-----") == std::string::npos)
      return bad_source_setting("source-key-file " + options.source_key_file +
                                " cannot be read, or has no public key in PEM");
  }
  MK_TRY(check_url(out));
  if (out.poll_seconds < kPollSecondsMin)
    return bad_source_setting("source-poll-seconds must be at least 10");
  if (!options.source_window.empty()) {
    MK_ASSIGN(out.window, parse_window(options.source_window));
  }
  if (const auto open = out.is_window_open({}); !open.ok())
    return bad_source_setting("source-window: " + open.error().message());
  return out;
}

}  // namespace mk::node
