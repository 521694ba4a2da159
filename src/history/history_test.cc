#include <catch2/catch.hpp>
#include <random>

#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/history/node_record.h"
#include "mk/history/report.h"
#include "mk/history/timeline.h"

using namespace mk;
using namespace mk::history;
using namespace std::chrono_literals;

namespace {

std::string after(rt::Duration time) {
  return rt::format_time(*rt::parse_time("2027-01-01T00:00:00Z") + time);
}

Entry crash(const std::string& ns, const std::string& application, rt::Duration time,
            const std::string& output = "", const std::string& what = "exited") {
  return *bounded({.kind = Kind::kContainerFailed,
                   .what = what,
                   .time = after(time),
                   .ns = ns,
                   .application = application,
                   .output = output,
                   .owner = application,
                   .last_owner = application});
}

api::Object object_of(const std::string& yaml) {
  return api::Object(api::parse_yaml(yaml).value());
}

std::string random_text(std::mt19937& random) {
  constexpr std::string_view kParts[] = {"a",  "\n", "\r", "\x1b[2J", "\"",
                                         "\\", "\t", "é",  "\xff",    "\xc2\x9b"};
  std::string out;
  for (auto left = random() % (random() % 8 == 0 ? 900 : 9); left > 0; --left)
    out += kParts[random() % std::size(kParts)];
  return out;
}

}  // namespace

TEST_CASE("A crash loop is one entry with its first and its last output") {
  Entries entries;
  CHECK(add_entry(entries, crash("a", "till", 0s, "corrupt\n")) == Change::kNews);
  for (int i = 1; i <= 100; ++i)
    CHECK(add_entry(entries, crash("a", "till", i * 5min, "locked\n")) ==
          (i < 3 ? Change::kNews : Change::kRepetition));
  CHECK(timeline_text(entries, {}) ==
        "2027-01-01 00:00:00  a/till: exited, 101 times until 08:20:00\n"
        "    | corrupt\n    the last time:\n    | locked\n");
  CHECK(failures_text(entries, {}).ends_with("08:20:00; its log ended with \"corrupt\"\n"));
  CHECK(covers(entries, crash("a", "till", 500min)));
  CHECK_FALSE(covers(entries, crash("a", "till", 501min)));
  CHECK(add_entry(entries, crash("a", "till", 10h)) == Change::kNews);
  const Entry start = *bounded({Kind::kStarted, "mk started", after(0s)});
  CHECK_FALSE(repeats(start, start));
}

TEST_CASE("A noisy namespace pushes out only its own entries") {
  Entries entries{crash("quiet", "shop", 0s, "once"), *bounded({Kind::kPowerCut, "cut", after(0s)})};
  for (int i = 0; i < 500; ++i)
    add_entry(entries, crash("noisy", std::to_string(i), 1h, std::string(2000, '"')));
  CHECK(entries.at(0).output == "once");
  CHECK(entries.at(1).kind == Kind::kPowerCut);
  CHECK(entries.size() > 100);
  CHECK(record_text({{}, entries}).size() <= kRecordBytesMax);
}

TEST_CASE("A full record keeps its newest failure, even if that is the largest") {
  Entries entries;
  for (int i = 0; i < 600; ++i)
    add_entry(entries, crash("a", std::to_string(i), i * 1min, std::string(300, 'x')));
  add_entry(entries, crash("a", "ledger", 11h, std::string(1000, 'x')));
  CHECK(entries.back().application == "ledger");
  CHECK(entries.front().application != "0");
}

TEST_CASE("A namespace that was created again shows only its own part of a crash loop") {
  Report answer;
  add_entry(answer.items, crash("a", "till", 0s, "earlier"));
  answer.items.front().owner = "gone";
  add_entry(answer.items, crash("a", "till", 10min, "later"));
  const auto seen = entries_for({"a", {{"till"}}, true}, "n", api::to_json(api::record::encode(answer)));
  CHECK(timeline_text(seen.value(), {}) == "2027-01-01 00:10:00  a/till: exited (node n)\n    | later\n");
}

TEST_CASE("A warning finds its application without any object, and a rollback has its own time") {
  Sources sources;
  for (const std::string about : {"Pod, name: shop-7f948b8856-x2x9z", "Pod, name: shop-bcdf2",
                                  "Pod, name: shop-old-admin", "Node, name: van"})
    sources.warnings.push_back(object_of("{metadata: {namespace: default}, involvedObject: {kind: " + about +
                                         "}, message: '" + about + "', firstTimestamp: '" + after(0s) +
                                         "'}"));
  const auto revision = [](int number, rt::Duration created, rt::Duration written) {
    return object_of("{revision: " + std::to_string(number) +
                     ", metadata: {namespace: default, creationTimestamp: '" + after(created) +
                     "', managedFields: [{time: '" + after(written) +
                     "'}], ownerReferences: [{controller: true, name: shop, uid: u}]}}");
  };
  sources.controller_revisions = {revision(3, 1h, 3h), revision(2, 2h, 2h)};
  const Entries entries = timeline(sources, {"default", "shop"});
  CHECK(entries.size() == 5);
  CHECK(entries.back().what == "rollback, as revision 3");
  CHECK(entries.back().time == after(3h));
}

TEST_CASE("A start tells how the earlier run has ended") {
  const auto kinds = [](const std::optional<Run>& earlier) {
    std::vector<std::string> out;
    for (const Entry& each : entries_of_start(earlier, {"boot", "2"}))
      out.emplace_back(api::record::name_of(each.kind));
    return join(out, " ");
  };
  CHECK(kinds({}) == "Started");
  CHECK(kinds(Run{"boot", "2", true}) == "Started");
  CHECK(kinds(Run{"boot", "2", false}) == "Crashed");
  CHECK(kinds(Run{"other", "2", false}) == "PowerCut");
  CHECK(kinds(Run{"other", "1", true}) == "Rebooted Upgraded");
}

TEST_CASE("The writes of a day are bounded, and there is none without a change") {
  const auto writes_of = [](std::optional<Change> change) {
    WriteSchedule schedule;
    int writes = 0;
    for (rt::MonoTime now; now < rt::MonoTime(24h); now += 1s) {
      if (change) schedule.note(*change);
      if (schedule.due().value_or(rt::MonoTime::max()) > now) continue;
      schedule.written(now);
      ++writes;
    }
    return writes;
  };
  CHECK(writes_of({}) == 0);
  CHECK(writes_of(Change::kRepetition) == 23);
  CHECK(writes_of(Change::kNews) == 297);
}

TEST_CASE("Any text is safe to print, and damage to the file loses only the lines that it touches") {
  std::mt19937 random(GENERATE(range(0U, 100U)));
  NodeRecord record{Run{"boot", "1"}};
  for (int i = 0; i < 8; ++i) {
    const Entry entry =
        crash(random_text(random), random_text(random), i * 2h, random_text(random), random_text(random));
    CHECK(bounded(entry) == entry);
    add_entry(record.entries, entry);
  }
  const std::string shown = timeline_text(record.entries, {});
  CHECK(terminal_text(shown) == shown);
  CHECK(std::ranges::count_if(split(shown, '\n'), [](auto line) { return !line.starts_with("    | "); }) ==
        9);
  const std::string text = record_text(record);
  REQUIRE(parse_record(text).entries == record.entries);
  REQUIRE(parse_record(text).run == record.run);
  std::string damaged = text;
  damaged[random() % text.size()] = static_cast<char>(random());
  CHECK(parse_record(damaged).entries.size() >= 6);
  const std::string cut = text.substr(0, random() % text.size());
  CHECK(std::ssize(parse_record(cut).entries) >= std::ranges::count(cut, '\n') - 1);
}

TEST_CASE("A reader gets only what the rights allow, and a node speaks only for itself") {
  Report answer{{crash("a", "old", 0s, "secret"),
                 crash("a", "new", 2h, "secret"),
                 crash("b", "other", 2h),
                 {Kind::kRebooted, "reboot", after(0s)},
                 {Kind::kBackup, "forged", after(0s)}}};
  answer.items[1].node = "forged";
  answer.items[1].last_output = "later";
  const auto seen = [&answer](const Reader& reader) {
    const Entries entries = entries_for(reader, "n", api::to_json(api::record::encode(answer))).value();
    std::string out;
    for (const Entry& each : entries)
      out += each.node + each.application + each.output + each.last_output + " ";
    return out;
  };
  CHECK(seen({"", {}, true, true}) == "noldsecret nnewsecretlater nother n ");
  CHECK(seen({"", {}, false, false}) == "nold nnew nother ");
  CHECK(seen({"a", {{"new"}}, true, false}) == "nnewsecretlater ");
  CHECK_FALSE(entries_for({}, "n", "[]").ok());
  answer.items.resize(2000);
  CHECK_FALSE(entries_for({}, "n", api::to_json(api::record::encode(answer))).ok());
}

TEST_CASE(
    "A pod of an earlier namespace shows nothing to the next one, whenever its node says that it failed") {
  Entry former = crash("a", "web", 3h, "secret");
  former.owner = former.last_owner = "gone";
  const Entry present = crash("a", "web", 3h, "own");
  const auto seen = [](const std::vector<Entry>& failures) {
    Report answer;
    for (const Entry& each : failures) add_entry(answer.items, each);
    std::string out;
    const auto entries =
        entries_for({"a", {{"web"}}, true, false}, "n", api::to_json(api::record::encode(answer)));
    for (const Entry& each : *entries) out += each.output + each.last_output + each.owner;
    return out;
  };
  CHECK(seen({former}).empty());
  CHECK(seen({former, present}) == "own");
  CHECK(seen({present, former}).empty());
  CHECK(seen({present, former, present}) == "own");
}

TEST_CASE("The name of a pod or a Job selects its application") {
  const Sources sources{
      .entries = {crash("a", "till", 0s), crash("a", "report", 0s), crash("a", "report-2", 0s)}};
  const auto selected = [&sources](const std::string& name) {
    std::string out;
    for (const Entry& each : timeline(sources, {"a", name, ""})) out += each.application;
    return out;
  };
  for (const char* name : {"till", "till-58975c7f8b-sltv5", "till-58975c7f8b", "till-0"})
    CHECK(selected(name) == "till");
  for (const char* name : {"report-29012345", "report-29012345-x7k2p"}) CHECK(selected(name) == "report");
  CHECK(selected("report-2") == "report-2");
  for (const char* name : {"till-db", "till-cache", "till-", "til"}) CHECK(selected(name).empty());
}

TEST_CASE("A step of the clock moves only the entries since the start") {
  Entries entries{crash("a", "earlier", 90s), crash("a", "since", 1min)};
  entries[1].has_doubtful_time = true;
  for (int repetition = 0; repetition < 2; ++repetition) shift_doubtful_entries(entries, 3h);
  CHECK(entries[0].time == after(90s));
  CHECK(entries[1].until == after(3h + 1min));
}

TEST_CASE("The doctor quotes the first failure of an application, which often causes the later ones") {
  const Entries entries{crash("a", "till", 0s, "corrupt"), crash("a", "till", 1min, "stale lock", "failed")};
  CHECK(failures_text(entries, {}).ends_with("its log ended with \"corrupt\"\n"));
}

TEST_CASE("A pod belongs to the workload behind its controller") {
  const auto of = [](const std::string& kind, const std::string& name) {
    return application_of(
        object_of("metadata: {name: p, labels: {pod-template-hash: 5d4}, ownerReferences: "
                  "[{controller: true, kind: " +
                  kind + ", name: " + name + "}]}"));
  };
  CHECK(of("ReplicaSet", "web-5d4") == "web");
  CHECK(of("Job", "report-29012345") == "report");
  CHECK(of("Job", "step-2") == "step-2");
  CHECK(of("Node", "van") == "p");
}

TEST_CASE("The timeline merges the rollouts and warnings of an application whose pods are gone") {
  const auto warning = [](const std::string& pod, rt::Duration time) {
    return object_of("{metadata: {namespace: a}, involvedObject: {kind: Pod, name: " + pod +
                     "}, reason: Unhealthy, message: refused, count: 2, firstTimestamp: '" + after(time) +
                     "'}");
  };
  Sources sources;
  sources.entries = {crash("a", "web", -2h), crash("b", "web", 1h), {Kind::kBackup, "backup", after(3h)}};
  sources.warnings = {warning("web-5d4-y", 61min), warning("web-5d4-x", 1h), warning("web-db", 1h)};
  sources.replica_sets = {object_of(R"(
metadata: {name: web-5d4, namespace: a, creationTimestamp: '2027-01-01T00:00:00Z',
  annotations: {deployment.kubernetes.io/revision: '3', deployment.kubernetes.io/revision-history: '1'},
  ownerReferences: [{controller: true, name: web, uid: u}]}
spec: {template: {spec: {containers: [{image: 'web:1'}]}}})")};
  sources.deployments = {object_of(R"(
metadata: {uid: u, annotations: {deployment.kubernetes.io/revision: '3'}}
status: {conditions: [{type: Progressing, lastUpdateTime: '2027-01-01T02:00:00Z'}]})")};
  CHECK(timeline_text(timeline(sources, {"a", "web", after(-1h)}), {}) ==
        "2027-01-01 00:00:00  a/web: rollout of revision 1 (image web:1)\n"
        "2027-01-01 01:00:00  a/web: Pod Unhealthy: refused, 4 times until 01:01:00 (pod web-5d4-y)\n"
        "2027-01-01 02:00:00  a/web: rollback to revision 1 (image web:1)\n"
        "2027-01-01 03:00:00  cluster: backup\n");
}
