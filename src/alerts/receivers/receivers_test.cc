#include <catch2/catch.hpp>

#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "mk/rt/random.h"
#include "receivers/formats.h"
#include "receivers/message_text.h"

using namespace mk;
using namespace mk::alerts;
using Catch::Contains;

namespace {

Receiver receiver_of(const std::string& url) {
  auto parsed = parse_receivers({url});
  if (!parsed.ok()) FAIL(parsed.error().message());
  return parsed->front();
}

std::string from_parts(rt::Random& random, std::span<const char* const> parts, std::uint64_t count_max) {
  std::string out;
  for (std::uint64_t left = random.below(count_max); left > 0; --left)
    out += parts[random.below(parts.size())];
  return out;
}

Notice notice_about(const std::string& subject, const std::string& text, const std::string& advice) {
  Notice out{Notice::Kind::kFiring, {}};
  out.alert.key = subject;
  out.alert.content.reason = "CrashLoopBackOff";
  out.alert.content.subject = one_line(subject, 200);
  out.alert.content.text = one_line(text, 700);
  out.alert.content.advice = advice;
  return out;
}

bool has_line_break(std::string_view text) {
  return text.find_first_of("\r\n") != std::string_view::npos;
}

}  // namespace

TEST_CASE("A receiver's URL is split into its address and its credentials") {
  const Receiver ntfy = receiver_of("ntfy+https://:tk_a%2Fb@ntfy.example:8443/topic/");
  CHECK(ntfy.target.url == "https://ntfy.example:8443/topic");
  CHECK(ntfy.target.password == "tk_a/b");
  CHECK(ntfy.name == "receiver 1 (ntfy at ntfy.example)");
  CHECK(receiver_of("alertmanager+http://[fd00::1]:9093/am").target.url ==
        "http://[fd00::1]:9093/am/api/v2/alerts");
  CHECK(receiver_of("webhook+https://h.example/a/?key=1").target.url == "https://h.example/a/?key=1");
  const Receiver mail =
      receiver_of("smtp://me%40a.example:pw@mail.example:587?from=mk@a.example&to=a+x@b&to=c@d");
  CHECK(mail.target.url == "smtp://mail.example:587");
  CHECK(mail.target.user == "me@a.example");
  CHECK(mail.target.recipients == std::vector<std::string>{"a+x@b", "c@d"});
  CHECK(mail.target.requires_starttls);
  // A new password is the same receiver, which needs no alert twice.
  CHECK(receiver_of("ntfy+https://:other@ntfy.example:8443/topic").id == ntfy.id);
}

TEST_CASE("A wrong URL is refused with its mistake") {
  const auto [url, mistake] = GENERATE(table<const char*, const char*>({
      {"https://h.example/x", "must begin with"},
      {"webhook+ftp://h.example/x", "http:// or https://"},
      {"ntfy+https://ntfy.example", "needs a topic"},
      {"slack+https://h.example/a b", "percent-encode"},
      {"webhook+https://user:a/b@h.example", "no valid host"},
      {"smtp://h.example?to=a@b", "needs ?from"},
      {"smtp://h.example?from=a@b&to=c@d%0D%0ABcc:e@f", "percent escape"},
      {"smtp://h.example?from=a@b&to=c@d&cc=e@f", "only the parameters"},
      {"smtp://u:p@h.example?from=a@b&to=c@d&tls=off", "no mail password without TLS"},
  }));
  const auto parsed = parse_receivers({url});
  REQUIRE_FALSE(parsed.ok());
  CHECK_THAT(parsed.error().message(), Contains("URL 1 of --alert-receiver") && Contains(mistake));
}

TEST_CASE("No seeded URL is quoted in an error or in a receiver's name") {
  constexpr const char* kStarts[] = {"webhook+https://", "ntfy+http://", "slack+https://u:SECRET@", "smtp://",
                                     ""};
  constexpr const char* kParts[] = {"/",        "/SECRET", "?",   "&", "from=a@b", "to=c@d",
                                    "k=SECRET", "%",       "%0A", " ", "@"};
  const auto random = rt::make_random(1);
  int accepted = 0;
  for (int i = 0; i < 3000; ++i) {
    const std::string url = kStarts[random->below(5)] +
                            std::string(random->below(2) == 0 ? "h.example/" : "h.example?") +
                            from_parts(*random, kParts, 6);
    const auto parsed = parse_receivers({url});
    const std::string shown = parsed.ok() ? parsed->front().name : parsed.error().message();
    if (shown.find("SECRET") != std::string::npos) FAIL(url << " gives " << shown);
    if (parsed.ok() && has_line_break(parsed->front().target.url + parsed->front().target.password))
      FAIL(url);
    accepted += parsed.ok() ? 1 : 0;
  }
  CHECK(accepted > 300);
}

TEST_CASE("An answer that repeats a secret is redacted") {
  const Receiver hook = receiver_of("webhook+https://user:pass%21word@h.example/T0KEN?sig=abcdef");
  CHECK(hook.redact("no /T0KEN?sig=abcdef for pass!word at h.example") ==
        "no /***?sig=*** for *** at h.example");
}

TEST_CASE("A message has the site, the cause and the advice") {
  const std::vector<Notice> notices{
      notice_about("pod shop/db-0", "it exits with 1", "mk kubectl logs db-0 && true")};
  const net::Submission message =
      format_message(receiver_of("ntfy+https://h.example/t"), {"till"}, notices, 0);
  CHECK(message.headers[1] == "X-Title: till: CrashLoopBackOff: pod shop/db-0");
  CHECK(message.body ==
        "WARNING CrashLoopBackOff: pod shop/db-0\nCause: it exits with 1\nSince: 1970-01-01T00:00:00Z\n"
        "Next step: mk kubectl logs db-0 && true");
}

TEST_CASE("Seeded foreign text stays text, and every message stays within its receiver's limit") {
  constexpr const char* kParts[] = {
      "\r\n", "X-Actions: view", "```",  "`",    "<!channel>",       "@everyone", "&lt;", "\"", "\\",
      "ä",    "\U0001F600",      "\xff", "\x1b", "=?UTF-8?B?eA==?=", "word "};
  const std::string advice = "mk kubectl delete pod one-of-many";
  const auto random = rt::make_random(2);
  for (int i = 0; i < 60; ++i) {
    CAPTURE(i);
    std::vector<Notice> notices;
    for (std::uint64_t left = 1 + random->below(i % 10 == 0 ? 120 : 6); left > 0; --left)
      notices.push_back(
          notice_about(from_parts(*random, kParts, 60), from_parts(*random, kParts, 200), advice));
    const auto format = [&notices](const char* url) {
      return format_message(receiver_of(url), {"till"}, notices, 0);
    };

    const net::Submission ntfy = format("ntfy+https://h.example/t");
    CHECK(ntfy.body.size() <= 4096);
    CHECK(is_valid_utf8(ntfy.body));
    CHECK(ntfy.headers.size() == 3);
    CHECK(ntfy.headers[1].size() < 1024);
    CHECK_FALSE(has_line_break(join(ntfy.headers, "")));
    for (const std::string_view line : split(ntfy.body, '\n'))
      if (line.starts_with("Next step: ")) CHECK(line.ends_with(advice));

    const std::string chat(
        api::str(api::parse_json(format("slack+https://h.example/t").body, own_data()).value(), "text"));
    CHECK(chat.size() <= 2000);
    const std::string inside = chat.substr(3, chat.size() - 6);
    CHECK(inside.find_first_of("`<>") == std::string::npos);
    CHECK(inside.find("@everyone") == std::string::npos);

    const std::string mail = format("smtp://h.example?from=a@b&to=c@d").body;
    int headers = 0;
    for (const std::string_view line : split(mail, '\n')) {
      if (line.size() > 998) FAIL("a line of the mail is too long");
      headers += !line.starts_with(' ') && line.find(": ") != std::string_view::npos ? 1 : 0;
    }
    CHECK(headers == 9);

    const api::Json hook = api::parse_json(format("webhook+https://h.example/t").body, own_data()).value();
    CHECK(api::str(api::list(hook, "alerts").front(), "message") == notices.front().alert.content.text);
    CHECK(std::ssize(api::list(hook, "alerts")) + api::num(hook, "omitted") == std::ssize(notices));
  }
}

TEST_CASE("Each chat gets only the fields that it documents, and no mention") {
  const std::vector<Notice> notices{notice_about("pod shop/a", "<users/all> <!here> @everyone a<b", "")};
  const auto body_for = [&notices](const std::string& path) {
    const net::Submission message =
        format_message(receiver_of("slack+https://h.example" + path), {"till"}, notices, 0);
    for (const char* mention : {"<users/", "<!", "@everyone"})
      CHECK(message.body.find(mention) == std::string::npos);
    return api::parse_json(message.body, own_data()).value().as_object();
  };
  CHECK(body_for("/services/T/B/secret").contains("unfurl_links"));
  for (const char* path : {"/v1/spaces/A/messages?key=k", "/hooks/secret", "/api/webhooks/1/secret/slack"}) {
    const api::JsonObject body = body_for(path);
    CHECK(body.size() == 1);
    CHECK_THAT(std::string(body.at("text").as_string()), Catch::Contains("a<b"));
  }
  const api::JsonObject discord = body_for("/api/webhooks/1/secret?thread_id=2");
  CHECK(discord.at("content").as_string().starts_with("```"));
  CHECK(api::to_json(discord.at("allowed_mentions")) == R"({"parse":[]})");
}
