#include "acme/lego.h"

#include <catch2/catch.hpp>

#include "mk/base/strings.h"
#include "mk/rt/clock.h"

using namespace mk;
using namespace mk::gateway;

TEST_CASE("lego 5 takes its flags after the command") {
  LegoOrder order;
  order.server = "https://ca.example/dir";
  order.dns.provider = "ovh";
  order.dns.resolvers = {"192.0.2.1:53"};
  order.dns.checks_propagation = false;
  order.dns.variables["OVH_CONSUMER_KEY"] = "winter";
  const std::string common =
      "--accept-tos --email=mk --path=. --csr=request.pem --server=https://ca.example/dir --dns=ovh "
      "--dns.resolvers=192.0.2.1:53";
  CHECK(join(lego_arguments(order, LegoSyntax::kVersion4), " ") ==
        "lego " + common + " --dns.disable-cp --filename=issued run");
  CHECK(join(lego_arguments(order, LegoSyntax::kVersion5), " ") ==
        "lego --log.format=text run " + common +
            " --dns.propagation.disable-ans --dns.propagation.disable-rns --cert.name=issued");
}

TEST_CASE("lego's last words have no value of a variable") {
  const std::map<std::string, std::string> variables{
      {"A_TOKEN", "s3cr+t\n"}, {"A_TOKENS", "shop.example:0123456789abcdef"}, {"A_TTL", "1"}};
  const auto words = [&](const std::string& output) { return lego_last_words(output, variables); };
  CHECK(words("2027/01/05 11:00:00 [INFO] trying\n2027/01/05 11:00:01 Could not:\n\t401 for s3cr+t\n") ==
        "Could not: 401 for $A_TOKEN");
  CHECK(words("time=2027-01-05T11:00:00.0Z level=INFO msg=trying\ntime=2027-01-05T11:00:01.0Z level=ERROR "
              "msg=Error") == "msg=Error");
  CHECK(words(R"(Get "https://me:pw@dns.example/0123456789abcdef?token=s3cr%2Bt": EOF)") ==
        R"(Get "https://dns.example/$A_TOKENS?": EOF)");
  CHECK(words(R"(password=s3cr%2Bt "s3cr\u002bt" Authorization: Basic bWU6czNjcit0)") ==
        R"(password=$A_TOKEN "$A_TOKEN" Authorization: Basic ...)");
  for (std::size_t size = 370; size < 400; ++size)  // the cut must not leave a part of the value
    CHECK_THAT(words("0123456789abcdef" + std::string(size, '.')), !Catch::Contains("ef"));
}

TEST_CASE("mk recognizes the lines of lego 4.9, 4.35 and 5 on which it acts") {
  for (const char* line :
       {"2027/01/05 11:00:00 [INFO] [a.example] acme: Checking DNS record propagation using [:53]",
        "2027/01/05 11:00:00 [INFO] [a.example] acme: Checking DNS record propagation. [nameservers=]",
        R"(time=2027-01-05T11:00:00.0Z level=INFO msg="dns01: waiting for record propagation")"})
    CHECK(classify_lego_line(line) == LegoLine::kRecordWritten);
  CHECK(classify_lego_line(
            "[WARN] retry: acme: error: 429 :: urn:ietf:params:acme:error:rateLimited :: many") ==
        LegoLine::kRateLimited);
  CHECK(classify_lego_line("unrecognized DNS provider: cloudflare") == LegoLine::kNoProvider);
  CHECK(classify_lego_line("[INFO] [a.example] acme: Preparing to solve DNS-01") == LegoLine::kOther);
}

TEST_CASE("a rate limit in lego's message pauses the name") {
  const rt::WallTime now = rt::parse_time("2027-01-05T11:00:00Z").value();
  const std::string limited = "acme: error: 429 :: urn:ietf:params:acme:error:rateLimited :: too many";
  CHECK(lego_retry_after(limited + ", retry after 2027-01-06 12:00:00 UTC: see", now) ==
        std::chrono::hours(25));
  CHECK(lego_retry_after(limited, now) == std::chrono::hours(1));
  CHECK(lego_retry_after("NXDOMAIN", now).count() == 0);
}
