#include "source/revision.h"

#include <catch2/catch.hpp>
#include <random>

#include "mk/net/gzip.h"
#include "source/state.h"

using namespace mk;
using namespace mk::node;

TEST_CASE("packed files come back as they were, and damaged ones never come back changed", "[source]") {
  std::mt19937 random(GENERATE(1U, 2U));
  const auto text = [&random](std::string_view letters) {
    std::string out;
    for (auto count = random() % 12; count > 0; --count) out += letters[random() % letters.size()];
    return out;
  };
  constexpr std::string_view kBytes(
      "\0\0"
      "0129-a\n\xff",
      10);
  for (int round = 0; round < 300; ++round) {
    SetFiles files;
    for (auto count = random() % 4; count > 0; --count) files[text("ab/1") + ".yaml"] = text(kBytes);
    std::string packed = pack_files(files);
    REQUIRE(unpack_files(packed).value() == files);
    REQUIRE_FALSE(unpack_files(packed.substr(0, random() % packed.size())).ok());
    packed[random() % packed.size()] ^= 1;
    REQUIRE(unpack_files(packed).value_or(files) == files);
    const auto arbitrary = unpack_files(net::gzip({SharedBytes(text(kBytes))}));
    if (arbitrary.ok()) REQUIRE(unpack_files(pack_files(*arbitrary)).value() == *arbitrary);
  }
}

TEST_CASE("the history of revisions is bounded, and always has the one before", "[source]") {
  SourceState state;
  for (int number = 0; number < 30; ++number) state.put_in_force({std::to_string(number), "", 1000});
  state.put_in_force({"25", "", 1000});
  CHECK((state.revisions.size() == 10 && state.current() == "25" && state.has("20")));
  for (const char* id : {"a", "b"}) state.put_in_force({id, "", kPackedRevisionBytesMax});
  CHECK((state.revisions.size() == 2 && state.has("a")));
}

TEST_CASE("a source needs TLS or a key, and a window has days, times and a zone", "[source]") {
  instance::Options options;
  for (const char* url :
       {"http://h.example/hunter2", "ftp://h.example/hunter2", "hunter2", "oci://a:hunter2@h.example/a"}) {
    options.source_url = url;
    CHECK_THAT(read_source_settings(options).error().message(), !Catch::Contains("hunter2"));
  }
  options.source_url = "https://h.example/a.tar.gz";
  const auto is_open = [&options](const char* window) -> Result<bool> {
    options.source_window = window;
    MK_ASSIGN(const SourceSettings settings, read_source_settings(options));
    return settings.is_window_open(*rt::parse_time("2027-01-09T22:30:00Z"));  // a Saturday
  };
  for (const char* window : {"", "22:00-04:00", "fri,sat 10pm-11pm", "sat 23:00-23:59 Europe/Berlin"})
    CHECK(is_open(window).value());
  for (const char* window : {"02:00-05:00", "sun 22:00-23:00"}) CHECK_FALSE(is_open(window).value());
  for (const char* window : {"sat", "sam 1-2", "1-", "1-2-3", "1-25", "1-2 Mars", "1-2 UTC x", " "})
    CHECK_FALSE(is_open(window).ok());
}
