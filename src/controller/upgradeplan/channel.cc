#include "upgradeplan/channel.h"

#include <algorithm>

#include "mk/base/release.h"
#include "mk/net/curl.h"

namespace mk::controller::upgradeplan {
namespace {

constexpr rt::Duration kPollInterval = std::chrono::minutes(15), kPollRetry = std::chrono::minutes(1),
                       kPollTimeout = std::chrono::seconds(45);
constexpr std::size_t kReleaseFileMax = 4096;

bool is_plain_url(std::string_view url) {
  return (url.starts_with("https://") || url.starts_with("http://")) &&
         std::ranges::all_of(url, [](char c) { return c > ' ' && c <= '~'; });
}

Result<api::PlannedRelease> download_release_file(const std::string& url,
                                                  std::shared_ptr<std::atomic<bool>> stop) {
  const Error too_large(Reason::kInvalid, url + " is too large to describe a release of mk");
  std::string text;
  net::CurlRequest request;
  request.url = url;
  request.tls.refuse_downgrade = true;
  request.sink.emplace(kReleaseFileMax, [&](int, std::string_view bytes) -> Result<void> {
    text += bytes;
    return ok();
  });
  auto done = net::Curl({limits::kChannelResponse, "release channels"}, {}, std::move(stop)).perform(request);
  if (!done.ok() && done.error().is(Reason::kRequestEntityTooLarge)) return too_large;
  MK_ASSIGN(const auto answer, std::move(done));
  if (answer.status != 200)
    return Error(Reason::kServiceUnavailable, url + " answers " + std::to_string(answer.status));
  auto release = parse_release_file(text);
  if (release.ok()) return release;
  return Error(Reason::kInvalid, url + " does not describe a release of mk: " + release.error().message());
}

}  // namespace

std::string release_file_url(std::string_view channel) {
  while (channel.ends_with('/')) channel.remove_suffix(1);
  // This is how a Plan of system-upgrade-controller names the latest release on GitHub.
  return std::string(channel) + (channel.ends_with("/releases/latest") ? "/download" : "") + "/release.json";
}

Result<api::PlannedRelease> parse_release_file(std::string_view text) {
  const auto json = api::parse_json(text, {limits::kChannelResponse, "release channels"});
  if (!json.ok() || !json->is_object()) return Error(Reason::kInvalid, "it is not a JSON object");
  api::PlannedRelease release{std::string(api::str(*json, "version")), std::string(api::str(*json, "url"))};
  if (!is_release_version(release.version))
    return Error(Reason::kInvalid, "its version is not of the form v1.37.3+mk.2");
  if (!is_plain_url(release.url)) return Error(Reason::kInvalid, "its url is not an http or https URL");
  return release;
}

rt::Task<Channels::Answer> Channels::read(api::Object plan) {
  // The API refuses such a Plan, but an earlier release may have stored it.
  if (plan.text_at("spec.publicKey").empty() && !plan.text_at("spec.channel").starts_with("https://"))
    co_return Answer{Error(Reason::kInvalid, api::upgrade_plan_refusal(plan)), kPollInterval};
  const std::string name(plan.name());
  const std::string spec_id =
      std::string(plan.uid()) + "/" + std::to_string(api::num(plan.json(), "metadata.generation"));
  if (const auto known = polls_.find(name);
      known != polls_.end() && known->second.spec_id == spec_id && clock_.mono() < known->second.due)
    co_return Answer{known->second.release, known->second.due - clock_.mono()};

  const std::string url = release_file_url(plan.text_at("spec.channel"));
  auto fetched = co_await rt::with_timeout(clock_, kPollTimeout, fetch(url));
  if (!fetched) fetched.emplace(Error(Reason::kServiceUnavailable, url + " does not answer in time"));
  const rt::Duration wait = fetched->ok() ? kPollInterval : kPollRetry;
  polls_.insert_or_assign(name, Poll{spec_id, *fetched, clock_.mono() + wait});
  co_return Answer{std::move(*fetched), wait};
}

rt::Task<Result<api::PlannedRelease>> Channels::fetch(std::string url) {
  // A cancelled task ends its transfer, for which the pool's destructor would wait.
  struct Stop {
    std::shared_ptr<std::atomic<bool>> flag = std::make_shared<std::atomic<bool>>(false);
    ~Stop() { *flag = true; }
  } stop;
  auto download = [url = std::move(url), flag = stop.flag] { return download_release_file(url, flag); };
  co_return co_await pool_.run(std::move(download));
}

}  // namespace mk::controller::upgradeplan
