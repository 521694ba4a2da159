#include "upgradeplan/channel.h"

#include <catch2/catch.hpp>

#include "mk/rt/loop.h"

using namespace mk;
using namespace controller::upgradeplan;

TEST_CASE("a channel is a folder, or the latest release on GitHub", "[upgradeplan]") {
  CHECK(release_file_url("https://r/stable/") == "https://r/stable/release.json");
  CHECK(release_file_url("https://r/latest") == "https://r/latest/release.json");
  for (const char* channel : {"https://g/o/r/releases/latest", "https://g/o/r/releases/latest/download"})
    CHECK(release_file_url(channel) == "https://g/o/r/releases/latest/download/release.json");
}

TEST_CASE("only a file with a version and a URL describes a release", "[upgradeplan]") {
  const auto good = parse_release_file(R"({"version": "v1.37.3+mk.2", "url": "https://r/a%2Bb", "more": 1})");
  REQUIRE(good.ok());
  CHECK((good->version == "v1.37.3+mk.2" && good->url == "https://r/a%2Bb"));
  for (const char* text : {"", "<html>Log in</html>", "[]", "{}", R"({"version": 1, "url": "https://r"})",
                           R"({"version": "latest", "url": "https://r"})", R"({"version": "v1.37.3+mk.2"})",
                           R"({"version": "v1.37.3+mk.2", "url": "/srv/mk"})",
                           R"({"version": "v1.37.3+mk.2", "url": "https://r\n"})"})
    CHECK_FALSE(parse_release_file(text).ok());
}

TEST_CASE("the channel of a stored Plan without TLS and a key is not asked", "[upgradeplan]") {
  rt::Loop loop;
  rt::ManualClock clock;
  Channels channels(clock);
  const api::Object plan(
      api::parse_yaml("{metadata: {name: a}, spec: {channel: 'http://127.0.0.1:1'}}").value());
  const auto read = [&]() -> rt::Task<> {
    const auto answer = co_await channels.read(plan);
    CHECK((!answer.release.ok() &&
           answer.release.error().message().starts_with("spec.channel is not https://")));
  };
  rt::run_until_done(loop, read());
}
