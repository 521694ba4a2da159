#include "acme/challenge_records.h"

#include <catch2/catch.hpp>

#include "run_task.h"

using namespace mk;
using namespace mk::gateway;

namespace {

using dns::LookupType;

constexpr const char* kChallenge = "_acme-challenge.shop.example";
constexpr const char* kAnswer = "LoqXcYV8q5ONbJQxbmR7SCTNo3tiAXDfowyjxAjEuX0";

struct Zones {
  std::map<std::string, std::map<LookupType, std::set<std::string>>> names;
  std::optional<LookupType> failing;
  DnsChallenge settings;

  rt::Task<Result<std::set<std::string>>> look_up(std::string name, LookupType type) {
    if (type == failing) co_return Error(Reason::kTimeout, "no answer");
    if (!names.contains(name)) name = "*" + name.substr(name.find('.'));
    co_return names.contains(name) ? names[name][type] : std::set<std::string>();
  }

  std::string verdict(const std::string& host = "*.shop.example") {
    rt::Loop loop;
    const RecordLookup ask = [this](std::string name, LookupType type) {
      return look_up(std::move(name), type);
    };
    const auto found = run_task(loop, examine_challenge_name(settings, host, ask));
    if (!found.ok()) return found.error().message();
    return *found == ChallengeRecords::kNone ? "none" : "answers";
  }
};

}  // namespace

TEST_CASE("lego may write only to a name that has nothing but answers to challenges") {
  Zones zones;
  CHECK(zones.verdict() == "none");
  zones.names[kChallenge][LookupType::kTxt] = {""};
  CHECK(zones.verdict() == "none");
  zones.names[kChallenge][LookupType::kTxt] = {kAnswer};
  CHECK(zones.verdict() == "answers");
  for (const std::string& foreign :
       {std::string("v=spf1 -all"), std::string(43, 'b'), std::string(44, 'A')}) {
    zones.names[kChallenge][LookupType::kTxt] = {kAnswer, foreign};
    CHECK_THAT(zones.verdict(), Catch::StartsWith(std::string(kChallenge) + " has a TXT record"));
    CHECK(zones.verdict("shop.example") == zones.verdict());
  }
}

TEST_CASE("the records of a wildcard are not those of the challenge's name") {
  Zones zones;
  zones.names["*.shop.example"][LookupType::kTxt] = {"v=spf1 -all"};
  CHECK(zones.verdict() == "none");
  zones.settings.provider = "duckdns";
  CHECK_THAT(zones.verdict(), Catch::Contains("has a TXT record"));
  zones.names["*.shop.example"] = {{LookupType::kCname, {"shop.example"}}};
  CHECK(zones.verdict() == "none");
  zones.names[kChallenge][LookupType::kCname] = {"shop.acme.example"};
  CHECK_THAT(zones.verdict(), Catch::Contains("list shop.example in the setting acme-dns-delegated"));
}

TEST_CASE("a delegation is judged by the end of its chain") {
  Zones zones;
  zones.settings.delegated = {"shop.example"};
  zones.names[kChallenge][LookupType::kCname] = {"a.acme.example"};
  zones.names["a.acme.example"][LookupType::kCname] = {"b.acme.example"};
  CHECK(zones.verdict() == "none");
  zones.names["*.acme.example"][LookupType::kTxt] = {"v=spf1 -all"};  // b may have the same record itself
  CHECK_THAT(zones.verdict(), Catch::StartsWith("b.acme.example has a TXT record"));
  zones.names["*.acme.example"] = {{LookupType::kCname, {"acme.example"}}};
  zones.names["acme.example"][LookupType::kSoa] = {""};
  CHECK_THAT(zones.verdict(), Catch::Contains("end at acme.example, the apex of a zone"));
  zones.names["b.acme.example"][LookupType::kTxt] = {"v=DKIM1"};
  CHECK_THAT(zones.verdict(), Catch::StartsWith("b.acme.example has a TXT record"));
  zones.names["b.acme.example"] = {{LookupType::kCname, {"a.acme.example"}}};
  CHECK_THAT(zones.verdict(), Catch::Contains("form a loop"));
  zones.names["b.acme.example"] = {{LookupType::kCname, {"c.acme.example", "d.acme.example"}}};
  CHECK_THAT(zones.verdict(), Catch::Contains("disagree"));
  zones.names[kChallenge] = {{LookupType::kSoa, {""}}};  // a zone that serves only for this challenge
  CHECK(zones.verdict() == "none");
}

TEST_CASE("a lookup that fails refuses the order") {
  Zones zones;
  zones.settings.delegated = {"shop.example"};
  zones.names[kChallenge][LookupType::kCname] = {"a.acme.example"};
  zones.failing = GENERATE(LookupType::kCname, LookupType::kSoa, LookupType::kTxt);
  CHECK_THAT(zones.verdict(), Catch::StartsWith("mk cannot tell") && Catch::EndsWith("no answer"));
}
