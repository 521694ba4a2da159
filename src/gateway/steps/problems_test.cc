#include "steps/problems.h"

#include <catch2/catch.hpp>

using namespace mk;
using namespace mk::gateway;
using namespace std::chrono_literals;

namespace {

struct Reports {
  std::string report() {
    const auto all = read_problems(problems.take_report()).value();
    std::string out;
    for (const Problem& each : all) out += each.route + " " + each.cause + (each.is_over ? " over;" : ";");
    return out;
  }

  rt::ManualClock clock;
  Problems problems{clock};
};

constexpr Problem::Kind kOfBackend = Problem::Kind::kBackend;

}  // namespace

TEST_CASE_METHOD(Reports, "a problem is news when it begins and when it ends") {
  problems.note("ingress/a/r", kOfBackend, "refused; by one");
  CHECK(problems.has_news());
  CHECK(report() == "ingress/a/r refused; by one;");
  problems.note("ingress/a/r", kOfBackend, "refused by two");
  problems.resolve("ingress/a/r", Problem::Kind::kAuthServer);
  CHECK_FALSE(problems.has_news());
  SECTION("by a success") {
    problems.resolve("ingress/a/r", kOfBackend);
  }
  SECTION("by time") {
    clock.advance(10min);
  }
  CHECK(problems.has_news());
  CHECK(report() == "ingress/a/r refused; by one over;");
  CHECK(report().empty());
}

TEST_CASE_METHOD(Reports, "the problems of one namespace leave room for those of others") {
  for (int i = 0; i < 1000; ++i)
    problems.note("ingress/a/" + std::to_string(i), kOfBackend, std::string(9000, 'x'));
  problems.note("ingress/b/r", kOfBackend, "late");
  const std::string all = report();
  CHECK(all.ends_with("ingress/b/r late;"));
  CHECK(all.size() < 20'000);
  for (const char* line : {"a", "YQ== 3 0 YQ==;", "YQ== -1 0 YQ==;"}) CHECK_FALSE(read_problems(line).ok());
}
