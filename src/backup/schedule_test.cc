#include "schedule.h"

#include <catch2/catch.hpp>

#include "status.h"

using namespace mk;
using namespace mk::backup;
using namespace std::chrono_literals;
using Job = Schedule::Job;
using Action = Schedule::Action;

namespace {

const rt::MonoTime kStart = rt::MonoTime() + 1h;

Schedule idle_schedule() {
  return {.backups = {{kStart}, {kStart}}, .look_at = rt::MonoTime::max()};
}

// Of a server whose newest backup has this entry, and which restores these images.
std::vector<Finding> findings_of(const Entry& entry, const std::vector<Entry>& images = {},
                                 const std::set<std::string>& unreached = {}) {
  instance::Options options;
  options.data_dir = "/nonexistent";
  options.backup_password_file = "password";
  Status status(options);
  status.destinations = {{.address = "/mnt/usb", .newest = Manifest{.entries = {entry}}}};
  status.images = images;
  status.unreached = unreached;
  std::vector<Finding> out;
  for (const auto& [key, finding] : status.problems({}, {})) out.push_back(finding);
  return out;
}

}  // namespace

TEST_CASE("operations go before unfinished work, requested backups and scheduled ones, in that order") {
  Schedule schedule = idle_schedule();
  const auto next = [&schedule](const std::vector<Job>& queue) {
    const auto out = schedule.next(queue, {false, true}, kStart);
    return std::pair(out.action, static_cast<int>(out.index));
  };
  schedule.has_news = true;
  CHECK(next({Job::kNone, Job::kBackup, Job::kOperation, Job::kOperation}) == std::pair(Action::kRequest, 2));
  CHECK(next({Job::kBackup}).first == Action::kUnfinished);
  schedule.has_news = false;
  CHECK(next({Job::kNone, Job::kBackup}) == std::pair(Action::kRequest, 1));
  CHECK(next({Job::kNone}) == std::pair(Action::kScheduledBackup, 1));
  schedule.resume_at = kStart + 6s;
  CHECK(schedule.next({Job::kBackup}, {true, true}, kStart).until == schedule.resume_at);
}

TEST_CASE("a failed backup is repeated ever more rarely, and delays no other destination") {
  Schedule schedule = idle_schedule();
  for (const auto delay : {10min, 20min, 40min, 80min, 160min, 240min, 240min}) {
    schedule.after_backup(0, false, kStart);
    CHECK(schedule.next({}, {true, true}, kStart + delay - 1s).index == 1);
    CHECK(schedule.next({}, {true, false}, kStart + delay).action == Action::kScheduledBackup);
  }
  schedule.after_backup(0, true, kStart);
  schedule.after_backup(0, false, kStart);
  CHECK(schedule.backups[0].at == kStart + 10min);
}

TEST_CASE("unfinished work that keeps failing interrupts a backup only after a change") {
  Schedule schedule = idle_schedule();
  Unfinished seen{.operations = {"a"}, .nodes = {{"till", false}}};
  CHECK(schedule.must_yield({Job::kOperation}, {}));
  CHECK(schedule.must_yield({}, seen));
  CHECK(schedule.observe(seen, kStart));
  const bool has_stopped_pods = GENERATE(false, true);
  for (int attempt = 0; attempt < 20; ++attempt) schedule.after_attempt(has_stopped_pods, kStart);
  CHECK(schedule.retry.at == kStart + (has_stopped_pods ? 15s : 30min));
  CHECK_FALSE(schedule.observe(seen, kStart + 14s));
  CHECK_FALSE(schedule.must_yield({Job::kBackup}, seen));
  seen.nodes["till"] = true;
  CHECK(schedule.must_yield({}, seen));
  CHECK(schedule.observe(seen, kStart + 14s));
}

TEST_CASE("an operation that waits for its pods holds up backups, but no other operation") {
  Schedule schedule = idle_schedule();
  CHECK(schedule.observe({.operations = {"a"}}, kStart));
  schedule.pod_waits = {{"a", 10}};
  for (int attempt = 0; attempt < 5; ++attempt) schedule.after_attempt(true, kStart);
  CHECK(schedule.retry.at == kStart + 4s);
  CHECK(schedule.next({Job::kNone, Job::kOperation}, {}, kStart).action == Action::kRequest);
  CHECK(schedule.next({Job::kBackup}, {true, true}, kStart).action == Action::kSleep);
  CHECK_FALSE(schedule.observe({}, kStart));
  CHECK(schedule.next({Job::kBackup}, {}, kStart).action == Action::kRequest);
}

TEST_CASE("a requested operation is attempted at once and on this server, also after earlier failures") {
  Schedule schedule = idle_schedule();
  const Unfinished seen{.operations = {"a"}};
  CHECK(schedule.observe(seen, kStart));
  for (int attempt = 0; attempt < 20; ++attempt) schedule.after_attempt(false, kStart);
  CHECK_FALSE(schedule.keeps_turn());
  schedule.request({"a", "ended"}, kStart);
  CHECK(schedule.keeps_turn());
  CHECK(schedule.next({Job::kBackup}, {true, true}, kStart).action == Action::kUnfinished);
  CHECK(schedule.observe(seen, kStart));
  const bool waits_for_pods = GENERATE(false, true);
  if (waits_for_pods) schedule.pod_waits = {{"a", 10}};
  schedule.after_attempt(true, kStart);
  CHECK(schedule.requested == (waits_for_pods ? seen.operations : std::set<std::string>()));
  CHECK(schedule.keeps_turn() == waits_for_pods);
}

TEST_CASE("a finding quotes no hook's output, also from a backup of an earlier release") {
  const auto entry = Entry::from_json(api::JsonObject{
      {"repository", "volumes/a"}, {"inconsistency", "the pre hook of pod a/b failed: exit code 3: secret"}});
  CHECK_THAT(findings_of(*Entry::from_json(entry->to_json())).at(0).what, Catch::EndsWith("exit code 3"));
}

TEST_CASE("a finding advises removing a node only if the server could not reach it") {
  const Entry images{.node = "till", .error = "the password file is missing"};
  CHECK_THAT(findings_of({}, {images}).at(0).what, !Catch::Contains("node remove"));
  CHECK_THAT(findings_of({}, {images}, {"till"}).at(0).what, Catch::Contains("mk node remove till --lost"));
}
