#include "decision.h"

#include <catch2/catch.hpp>

#include <cstdlib>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "site_model.h"
#include "source_tree.h"

using namespace mk;
using namespace mk::mirror;
using api::mirror::Copy;
using api::mirror::State;
using model::Site;

namespace {

std::uint64_t seed_count(std::uint64_t usual) {
  const char* text = std::getenv("MK_SEEDS");
  return text == nullptr ? usual : 25 * std::strtoull(text, nullptr, 10);
}

bool becomes_healthy(Site& site) {
  for (int round = 0; round < 40 && !site.is_healthy(); ++round) {
    site.run(10);
    if (round >= 10) site.recover();
  }
  return site.is_healthy();
}

// Throws a Violation. Faults overlap, and one node may heal long before the other.
void play(Site& site, std::uint64_t seed) {
  std::mt19937_64 random(seed);
  site.run(static_cast<int>(random() % 30));
  for (int round = 0; round < 4; ++round) {
    for (std::uint64_t faults = 1 + random() % 5; faults > 0; --faults) {
      site.add_fault();
      site.run(static_cast<int>(random() % 2 == 0 ? random() % 4 : random() % 50));
      if (random() % 2 == 0) site.heal(random() % 2);
      site.run(static_cast<int>(random() % 8));
    }
    site.heal(0);
    site.heal(1);
    if (!becomes_healthy(site)) throw model::Violation("the volume does not come back");
  }
}

// The first violation of the seeds, with a decision that `plant` has changed.
std::string violation_of(const std::function<void(const Assignment&, const Observation&, Step&)>& plant) {
  for (std::uint64_t seed = 1; seed <= 1000; ++seed) {
    Site site(seed, [&plant](const Assignment& assigned, const Observation& seen) {
      Step step = decide(assigned, seen);
      if (assigned.kind == Kind::kKept) plant(assigned, seen, step);
      return step;
    });
    try {
      play(site, seed);
    } catch (const model::Violation& found) {
      if (std::string_view(found.what()) != "the volume does not come back") return found.what();
    }
  }
  return "";
}

Site healthy_site(std::uint64_t seed) {
  Site site(seed, decide);
  REQUIRE(becomes_healthy(site));
  site.run(10);
  return site;
}

}  // namespace

TEST_CASE("faults: no acknowledged row is lost, no brain splits, and the volume comes back") {
  std::size_t rows = 0;
  for (std::uint64_t seed = 1; seed <= seed_count(150); ++seed) {
    Site site(seed, decide);
    try {
      play(site, seed);
    } catch (const model::Violation& found) {
      FAIL("seed " << seed << ": " << found.what() << "\n"
                   << join(std::vector(site.log.begin(), site.log.end()), "\n"));
    }
    rows += site.acknowledged();
  }
  CHECK(rows > 20 * seed_count(150));
}

TEST_CASE("a store that goes back to any earlier record loses no row, and the volume comes back") {
  for (std::uint64_t seed = 1; seed <= seed_count(300); ++seed) {
    std::mt19937_64 random(seed);
    Site site = healthy_site(seed);
    const std::size_t first = site.writes_to_store() - 1;
    const Record before = site.record();
    try {
      for (std::uint64_t faults = 1 + random() % 8; faults > 0; --faults) {
        site.add_fault();
        site.run(static_cast<int>(random() % 60));
        site.heal(random() % 2);
        site.run(static_cast<int>(random() % 30));
      }
      site.expire_connections();
      // An earlier record does not know the key of a rebuilt copy.
      const bool is_rebuilt =
          !std::ranges::equal(before.copies, site.record().copies, {}, &Copy::key, &Copy::key);
      const std::size_t count = site.writes_to_store();
      site.reset_store(is_rebuilt ? count - 1 : first + random() % (count - first));
      site.heal(random() % 2);
      site.run(static_cast<int>(random() % 90));
      site.heal(0);
      site.heal(1);
      if (!becomes_healthy(site)) throw model::Violation("the volume does not come back");
    } catch (const model::Violation& found) {
      FAIL("seed " << seed << ": " << found.what() << "\n"
                   << join(std::vector(site.log.begin(), site.log.end()), "\n"));
    }
  }
}

TEST_CASE("planted: a promotion without the record is found") {
  CHECK_FALSE(violation_of([](const Assignment&, const Observation& seen, Step& step) {
                if (seen.is_wanted && seen.device && !seen.device->is_primary &&
                    seen.unmirrored_for >= kTakeOverAfter && seen.device->disk > DiskState::kOutdated)
                  step = {Action::kPromoteAlone};
              }).empty());
}

TEST_CASE("planted: I/O that resumes without the record is found") {
  CHECK_FALSE(violation_of([](const Assignment&, const Observation&, Step& step) {
                if (step.action == Action::kResume) step.write.reset();
              }).empty());
}

TEST_CASE("planted: a copy that counts as current before it has caught up is found") {
  CHECK_FALSE(violation_of([](const Assignment& assigned, const Observation&, Step& step) {
                if (step.write && step.write->copies.at(1 - assigned.index).state == State::kJoining)
                  step.write->copies.at(1 - assigned.index).state = State::kCurrent;
              }).empty());
}

TEST_CASE("a healthy volume writes nothing to the store, and needs no quorum") {
  Site site = healthy_site(1);
  const std::size_t writes = site.writes_to_store();
  site.run(200);
  CHECK(site.writes_to_store() == writes);
  site.lose_quorum();
  site.run(100);
  const std::size_t rows = site.acknowledged();
  site.run(30);
  CHECK(site.acknowledged() > rows);
  CHECK(site.is_healthy());
}

TEST_CASE("rows are written again after either node has lost power, and after both have") {
  for (std::uint64_t seed = 1; seed <= 9; ++seed) {
    INFO("seed " << seed);
    Site site = healthy_site(seed);
    site.cut_power(seed % 2);
    if (seed % 3 == 0) {
      site.cut_power(1 - seed % 2);
      site.heal(0);
      site.heal(1);
    }
    site.run(60);
    const std::size_t rows = site.acknowledged();
    site.run(30);
    CHECK(site.acknowledged() > rows);
  }
}

TEST_CASE("a copy's files are removed only with its volume") {
  const Record record = api::mirror::new_record("a");
  const Observation has_files{std::string(64, 'a')};
  CHECK(decide({Kind::kUnknown}, has_files).action == Action::kNone);
  CHECK(decide({Kind::kLeftOver}, has_files).action == Action::kNone);
  CHECK(decide({Kind::kDeleted, record}, has_files).action == Action::kRemove);
}

TEST_CASE("a current copy whose files are gone is reported, and not created again") {
  Record record = api::mirror::new_record("a");
  record.copies[0].key = std::string(64, 'a');
  const Step step = decide({Kind::kKept, record}, Observation());
  CHECK(step.action == Action::kNone);
  CHECK(step.write.value_or(record).copies[0].report.disk == api::mirror::Disk::kMissing);
}

TEST_CASE("a truncated copy is never attached, and is set aside only when its peer has every write") {
  Record record = healthy_site(1).record();
  Observation seen{record.copies[1].key};
  seen.is_truncated = true;
  for (const State needed : {State::kCurrent, State::kJoining}) {
    record.copies[1].state = needed;
    const Step step = decide({Kind::kKept, record, 1}, seen);
    CHECK(step.action == Action::kNone);
    CHECK(step.write.value_or(record).copies[1].report.disk == api::mirror::Disk::kMissing);
  }
  record.copies[1].state = State::kOutdated;
  CHECK(decide({Kind::kKept, record, 1}, seen).action == Action::kSetAside);
  seen.device = Device{.disk = DiskState::kUpToDate};
  CHECK(decide({Kind::kKept, record, 1}, seen).action == Action::kAbort);
}

// test/machines/mirrored.py checks the other half: the real module stays within the file's states.
TEST_CASE("the model reaches the states that test/machines/drbd_states.txt lists") {
  const std::string text = read_file(mk::source_path("test/machines/drbd_states.txt")).value();
  std::set<std::string> missing;
  for (const std::string_view line : split(text, '\n'))
    if (!line.empty() && line[0] != '#') missing.emplace(line);
  REQUIRE(missing.size() > 10);
  for (std::uint64_t seed = 1; seed <= 2000 && !missing.empty(); ++seed) {
    Site site(seed, decide);
    site.keeps_states = true;
    play(site, seed);
    for (const std::string& state : site.states) missing.erase(state);
  }
  CAPTURE(missing);
  CHECK(missing.empty());
}
