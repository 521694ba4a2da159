#include "acme/provider_trial.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/base/sys.h"
#include "mk/rt/process.h"

namespace mk::gateway {
namespace {

constexpr auto kTrialTime = std::chrono::seconds(30);  // some providers log in at once

}  // namespace

std::string lego_identity() {
  const std::string path = rt::find_program("lego");
  struct ::stat file {};
  if (path.empty() || sys::stat(path, &file) != 0) return "";
  return fmt::format("{} {} {} {}", path, file.st_ino, file.st_size, file.st_ctim.tv_sec);
}

rt::Task<ProviderTrial> try_provider(rt::Loop& loop, rt::Clock& clock, DnsChallenge settings) {
  using Verdict = ProviderTrial::Verdict;
  const std::string provider = settings.provider;
  if (lego_identity().empty())
    co_return ProviderTrial{Verdict::kNoLego,
                            fmt::format("{}, with the provider {}. {}", kNeedsLego, provider, kCompleteLego)};
  LegoOrder order;
  order.dns = std::move(settings);
  const auto answered = co_await rt::with_timeout(clock, kTrialTime, ask_lego(loop, std::move(order)));
  const LegoReply reply =
      answered.value_or(LegoReply{LegoReply::Kind::kUndecided, "lego did not end in time"});
  switch (reply.kind) {
    case LegoReply::Kind::kDone:
      co_return ProviderTrial{Verdict::kUsable, "lego has the provider " + provider + " and its variables"};
    case LegoReply::Kind::kNoProvider:
      co_return ProviderTrial{Verdict::kNoProvider, explain_lego_reply(reply, provider)};
    case LegoReply::Kind::kFailed:
      co_return ProviderTrial{
          Verdict::kFailed,
          fmt::format(
              "lego cannot set up the provider {}. Correct its variables, or install a newer lego. {}; {}",
              provider, kCompleteLego, reply.text)};
    case LegoReply::Kind::kNameInUse:
    case LegoReply::Kind::kUndecided:
      break;
  }
  co_return ProviderTrial{Verdict::kUndecided,
                          "mk cannot try lego's provider " + provider + ": " + reply.text};
}

std::optional<ProviderTrial> try_dns_provider(const std::vector<api::Object>& objects) {
  const auto find = [&objects](std::string_view kind, const api::Key& key) {
    const auto found = std::ranges::find_if(
        objects, [&](const api::Object& each) { return each.kind() == kind && each.key() == key; });
    return found == objects.end() ? api::Object() : *found;
  };
  std::vector<Diagnostic> findings;
  const Settings settings = read_settings(
      find("ConfigMap", {kSystemNamespace, kSettingsName}),
      find("HelmChartConfig", {kSystemNamespace, "traefik"}),
      [&find](const api::Key& key) { return find("Secret", key); }, findings, Settings());
  if (!settings.acme.dns.is_on() || !settings.acme.dns.is_usable) return std::nullopt;
  rt::Loop loop;
  const auto clock = rt::make_real_clock();
  std::optional<ProviderTrial> out;
  rt::run_until_done(loop, rt::store_into(try_provider(loop, *clock, settings.acme.dns), out));
  return out;
}

}  // namespace mk::gateway
