#include "receivers/formats.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>

#include "mk/api/record.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "mk/pki/sha256.h"
#include "receivers/message_text.h"

namespace mk::alerts {
namespace {

using Notices = std::span<const Notice>;

constexpr const char* kJsonHeader = "Content-Type: application/json";
constexpr std::size_t kNtfyBytes = 4000;  // ntfy turns a message of more than 4,096 bytes into an attachment
constexpr std::size_t kChatBytes = 2000;  // Discord's limit; Slack splits a text at 4,000 characters
constexpr std::size_t kLongTextBytes = 32 << 10, kWebhookAlertsMax = 100;

std::string id_of(const Alert& alert) {
  pki::Sha256 hash;
  hash.update(alert.key);
  return hash.hex().substr(0, 16);
}

const char* severity_of(const Alert& alert) {
  return alert.content.is_critical ? "critical" : "warning";
}

// RFC 2047. Plain text that looks like an encoded word is encoded too, because the receiver would decode it.
std::string header_value(std::string_view text, std::string_view separator) {
  constexpr std::size_t kBytesOfWord = 39;  // a line with an encoded word has at most 76 characters
  const auto is_plain = [](unsigned char c) { return c >= ' ' && c < 0x7f; };
  if (std::ranges::all_of(text, is_plain) && text.find("=?") == std::string_view::npos)
    return std::string(text);
  std::vector<std::string> words;
  while (!text.empty()) {
    const std::string_view part = utf8_head(text, kBytesOfWord);
    words.push_back("=?UTF-8?B?" + base64_encode(part) + "?=");
    text.remove_prefix(part.size());
  }
  return join(words, separator);
}

// The state has no character that a chat needs escaped.
std::string text_of(const Site& site, Notices notices, std::size_t bytes_max, Escape escape = nullptr) {
  const std::string footer = site.state.empty() ? "" : "\n\nSite: " + site.state;
  return body_of(notices, bytes_max - footer.size(), escape) + footer;
}

void format_webhook(net::Submission& out, const Site& site, Notices notices) {
  api::JsonArray alerts;
  for (const Notice& notice : notices.first(std::min(notices.size(), kWebhookAlertsMax))) {
    api::JsonObject item = alert_json(notice.alert);
    if (notice.kind == Notice::Kind::kReminder) item["reminder"] = true;
    alerts.push_back(std::move(item));
  }
  const std::size_t omitted = notices.size() - alerts.size();
  out.headers = {kJsonHeader};
  out.body = api::to_json(api::JsonObject{{"site", api::text(site.name)},
                                          {"state", api::text(site.state)},
                                          {"title", title_of(site.name, notices)},
                                          {"text", text_of(site, notices, kLongTextBytes)},
                                          {"alerts", std::move(alerts)},
                                          {"omitted", omitted}});
}

void format_ntfy(net::Submission& out, const Site& site, Notices notices) {
  int priority = 2;  // without a sound; 3 is ntfy's default
  for (const Notice& notice : notices)
    if (!notice.is_over()) priority = std::max(priority, notice.alert.content.is_critical ? 4 : 3);
  out.headers = {"Content-Type: text/plain; charset=utf-8",
                 "X-Title: " + header_value(title_of(site.name, notices), " "),
                 fmt::format("X-Priority: {}", priority)};
  out.body = text_of(site, notices, kNtfyBytes);
}

// The text stands in a code block, in which chat programs apply no markup. A backtick could end that block,
// and its substitute is no quotation mark, which would change the meaning of a command. Some programs read
// mentions and links even there, so a space without width breaks those.
std::string escape_for_chat(std::string text) {
  for (const std::string_view start :
       {"@all", "@channel", "@everyone", "@here", "<!", "<@", "<#", "<http", "<users/"})
    text = replace_all(std::move(text), start, fmt::format("{}\u200b{}", start.front(), start.substr(1)));
  return replace_all(std::move(text), "`", "\u02cb");
}

// Only Slack decodes these entities in a code block. "&&" stays, for a compatible chat of an unknown kind.
std::string escape_for_slack(std::string text) {
  for (const std::string_view entity : {"amp;", "lt;", "gt;"})
    text = replace_all(std::move(text), fmt::format("&{}", entity), fmt::format("&amp;{}", entity));
  return escape_for_chat(replace_all(replace_all(std::move(text), "<", "&lt;"), ">", "&gt;"));
}

enum class Chat { kSlack, kDiscord, kGoogle, kCompatible };

// The paths are those of the URLs that each service hands out.
Chat chat_of(std::string_view url) {
  url = url.substr(0, url.find('?'));
  const auto has = [url](std::string_view part) { return url.find(part) != std::string_view::npos; };
  if (has("/api/") && has("/webhooks/")) return url.ends_with("/slack") ? Chat::kCompatible : Chat::kDiscord;
  if (has("/v1/spaces/")) return Chat::kGoogle;
  return has("/hooks/") ? Chat::kCompatible : Chat::kSlack;  // Mattermost and Rocket.Chat
}

void format_chat(net::Submission& out, const Site& site, Notices notices) {
  const Chat chat = chat_of(out.url);
  const Escape escape = chat == Chat::kSlack ? escape_for_slack : escape_for_chat;
  const std::string head = "```\n" + escape(title_of(site.name, notices)) + "\n\n", tail = "\n```";
  api::JsonObject body;
  body[chat == Chat::kDiscord ? "content" : "text"] =
      head + text_of(site, notices, kChatBytes - head.size() - tail.size(), escape) + tail;
  if (chat == Chat::kDiscord) body["allowed_mentions"] = api::JsonObject{{"parse", api::JsonArray()}};
  if (chat == Chat::kSlack)
    for (const char* option : {"unfurl_links", "unfurl_media"}) body[option] = false;
  out.headers = {kJsonHeader};
  out.body = api::to_json(std::move(body));
}

// Alertmanager resolves an alert at endsAt, unless it is sent again. A day keeps a broken line from looking
// like a repair.
void format_alertmanager(net::Submission& out, const Site& site, Notices notices, std::int64_t now) {
  api::JsonArray alerts;
  for (const Notice& notice : notices) {
    const Alert& alert = notice.alert;
    const Content& content = alert.content;
    api::JsonObject labels{{"alertname", content.reason},
                           {"severity", severity_of(alert)},
                           {"site", alert.site},
                           {"subject", content.subject},
                           {"id", id_of(alert)}};
    if (!content.ns.empty()) labels["namespace"] = content.ns;
    if (!content.node.empty()) labels["node"] = content.node;
    api::JsonObject annotations{{"summary", content.reason + ": " + content.subject},
                                {"description", content.text}};
    if (!site.state.empty()) annotations["state"] = site.state;
    if (!content.advice.empty()) annotations["advice"] = content.advice;
    if (!content.affects.empty()) annotations["affects"] = content.affects;
    const std::int64_t lifetime = content.reason == kTestReason ? 5 * kMinute : kDay;
    const std::int64_t end = notice.is_over() ? std::min(alert.resolved_at, now) : now + lifetime;
    alerts.push_back(api::JsonObject{{"labels", std::move(labels)},
                                     {"annotations", std::move(annotations)},
                                     {"startsAt", time_text(std::min({alert.since, now, end}))},
                                     {"endsAt", time_text(end)}});
  }
  out.headers = {kJsonHeader};
  out.body = api::to_json(std::move(alerts));
}

// In base64, no line is too long or consists of a dot, and the server needs no extension.
void format_mail(net::Submission& out, const Site& site, Notices notices, std::int64_t now) {
  constexpr std::size_t kLineLength = 76;
  std::vector<std::string> lines{
      fmt::format("Date: {:%a, %d %b %Y %H:%M:%S} +0000", fmt::gmtime(static_cast<std::time_t>(now))),
      "From: " + out.sender,
      "To: " + join(out.recipients, ",\r\n "),
      "Subject: " + header_value(title_of(site.name, notices), "\r\n "),
      fmt::format("Message-ID: <{}{}>", random_token(32), out.sender.substr(out.sender.find('@'))),
      "Auto-Submitted: auto-generated",
      "MIME-Version: 1.0",
      "Content-Type: text/plain; charset=utf-8",
      "Content-Transfer-Encoding: base64",
      ""};
  const std::string encoded =
      base64_encode(replace_all(text_of(site, notices, kLongTextBytes) + "\n", "\n", "\r\n"));
  for (std::size_t at = 0; at < encoded.size(); at += kLineLength)
    lines.push_back(encoded.substr(at, kLineLength));
  out.body = join(lines, "\r\n") + "\r\n";
}

}  // namespace

api::JsonObject alert_json(const Alert& alert) {
  const Content& content = alert.content;
  api::JsonObject out{{"id", id_of(alert)},
                      {"status", api::record::encode(alert.phase)},
                      {"severity", severity_of(alert)},
                      {"reason", content.reason},
                      {"subject", content.subject},
                      {"namespace", content.ns},
                      {"message", content.text},
                      {"advice", content.advice},
                      {"affects", content.affects},
                      {"since", time_text(alert.since)}};
  if (alert.phase == Phase::kResolved) out["resolvedAt"] = time_text(alert.resolved_at);
  return out;
}

// The request stays a GET, which every monitor takes. Healthchecks logs the user agent, and Uptime Kuma shows
// the parameter msg that its URLs have.
net::Submission format_heartbeat(const Receiver& receiver, const Site& site) {
  net::Submission out = receiver.target;
  const std::string text = "site " + site.name + "; " + site.state;
  out.headers.push_back("User-Agent: mk (" + header_value(text, " ") + ")");
  for (const std::string_view parameter : {"?msg=", "&msg="}) {
    const auto at = out.url.find(parameter);
    if (at == std::string::npos) continue;
    const auto begin = at + parameter.size();
    out.url.replace(begin, out.url.find('&', begin) - begin, url_encode(text));
  }
  return out;
}

net::Submission format_message(const Receiver& receiver, const Site& site, Notices notices,
                               std::int64_t now) {
  MK_ASSERT(!notices.empty());
  net::Submission out = receiver.target;
  switch (receiver.kind) {
    case Receiver::Kind::kWebhook:
      format_webhook(out, site, notices);
      break;
    case Receiver::Kind::kNtfy:
      format_ntfy(out, site, notices);
      break;
    case Receiver::Kind::kSlack:
      format_chat(out, site, notices);
      break;
    case Receiver::Kind::kAlertmanager:
      format_alertmanager(out, site, notices, now);
      break;
    case Receiver::Kind::kMail:
      format_mail(out, site, notices, now);
      break;
    case Receiver::Kind::kHeartbeat:
      return format_heartbeat(receiver, site);
  }
  return out;
}

}  // namespace mk::alerts
