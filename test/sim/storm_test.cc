#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>
#include <catch2/catch.hpp>

#include <cstdlib>
#include <thread>

#include "quiet.h"
#include "seeds.h"
#include "skip.h"
#include "world.h"

// MK_SEED=N runs that seed alone, with its log; MK_SEEDS=N so many, from 1 on.
using namespace mk;
using namespace mk::sim;

namespace {

struct Tally {
  std::uint64_t seeds = 0, acknowledged = 0, reads = 0, events = 0, crashes = 0, members = 0, compactions = 0,
                snapshots = 0, failed = 0;
};

std::uint64_t number_from(const char* name, std::uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

void run_seed(std::uint64_t seed, Tally& result) {
  World world(seed);
  world.run(200);
  world.settle();
  ++result.seeds;
  result.acknowledged += world.house().witness.acknowledged();
  result.reads += world.house().witness.reads();
  result.events += world.house().witness.events();
  result.crashes += world.counts().crashes;
  result.members += world.counts().changes_of_members;
  result.compactions += world.counts().compactions;
  result.snapshots += world.counts().snapshots;
  if (world.violations().empty()) return;
  ++result.failed;
  std::string text =
      fmt::format("seed {}: to see it again: MK_SEED={} {} 'storms*'\n", seed, seed, program_invocation_name);
  for (const auto& violation : world.violations()) text += "  " + violation + "\n";
  std::fputs(text.c_str(), stdout);
  std::fflush(stdout);
}

// Seeds first + at, first + at + step ... in a process of their own: nothing of one reaches another.
Tally run_beside(std::uint64_t first, std::uint64_t count, std::uint64_t step) {
  std::vector<int> pipes;
  for (std::uint64_t at = 0; at < step; ++at) {
    int ends[2];
    REQUIRE(::pipe(ends) == 0);
    const pid_t child = ::fork();
    REQUIRE(child >= 0);
    if (child == 0) {
      const Quiet quiet;
      Tally result;
      for (std::uint64_t seed = first + at; seed < first + count; seed += step) run_seed(seed, result);
      const bool told = ::write(ends[1], &result, sizeof(result)) == sizeof(result);
      ::_exit(told ? 0 : 1);
    }
    ::close(ends[1]);
    pipes.push_back(ends[0]);
  }
  Tally sum;
  for (const int pipe : pipes) {
    Tally part;
    const bool whole = ::read(pipe, &part, sizeof(part)) == sizeof(part);
    ::close(pipe);
    CHECK(whole);  // else it died: its last words are above
    if (!whole) continue;
    const auto* from = reinterpret_cast<const std::uint64_t*>(&part);
    auto* to = reinterpret_cast<std::uint64_t*>(&sum);
    for (std::size_t i = 0; i < sizeof(sum) / sizeof(*to); ++i) to[i] += from[i];
  }
  while (::wait(nullptr) > 0) continue;
  return sum;
}

}  // namespace

TEST_CASE(
    "storms: whatever happens to servers, nothing acknowledged is lost, nothing happens twice, no watch has "
    "a gap") {
  const bool one = std::getenv("MK_SEED") != nullptr;
  const std::uint64_t first = number_from("MK_SEED", 1), count = one ? 1 : seeds(12);
  Tally sum;
  if (one) {
    run_seed(first, sum);
  } else {
    sum = run_beside(first, count, std::max(1u, std::thread::hardware_concurrency()));
  }
  mk::remark(fmt::format(
      "{} seeds: {} writes acknowledged, {} reads, {} events, {} crashes, {} changes of members, {} "
      "compactions, {} snapshots",
      sum.seeds, sum.acknowledged, sum.reads, sum.events, sum.crashes, sum.members, sum.compactions,
      sum.snapshots));
  CHECK(sum.seeds == count);
  CHECK(sum.failed == 0);
  if (count < 12) return;
  CHECK(sum.acknowledged > 0);
  CHECK(sum.crashes > 0);
  if (count < 50) return;
  CHECK(sum.acknowledged > 20 * count);
  CHECK(sum.crashes > count);
  CHECK(sum.members > count / 10);
}
