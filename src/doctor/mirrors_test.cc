#include <catch2/catch.hpp>

#include "cluster_fixture.h"
#include "mk/api/mirror.h"

using namespace mk;
using api::mirror::Disk;
using api::mirror::State;
using Catch::Contains;

namespace {

std::string mirror_node(const std::string& name, bool is_ready = true, bool has_drbd = true) {
  return "{metadata: {name: " + name + (has_drbd ? ", labels: {mk.io/mirrored-volumes: 'true'}" : "") +
         "}, status: {conditions: [{type: Ready, status: '" + (is_ready ? "True" : "Unknown") + "'}]}}";
}

// The findings about the claim, with their commands.
std::string findings_of(const api::mirror::Record& record, const std::string& node_a,
                        const std::string& annotations = "") {
  const api::Object volume(api::parse_yaml("{metadata: {name: v, annotations: {" + annotations +
                                           "}}, spec: {claimRef: {namespace: shop, name: data}}, "
                                           "status: {phase: Bound}}")
                               .value());
  doctor::Cluster cluster;
  cluster.add("volumes", api::JsonArray(1, api::mirror::with_record(volume, record).json()));
  cluster.add("nodes", api::parse_yaml("[" + mirror_node("b") + ", " + node_a + "]").value().as_array());
  std::string out;
  for (const Finding& each : doctor::examine(cluster))
    if (each.about == "volume claim shop/data") out += each.summary() + " -> " + doctor::cure_of(each);
  return out;
}

// Node a has a current copy.
api::mirror::Record record_with(State state, api::mirror::Report report) {
  api::mirror::Record record{1};
  record.copies = {{{"a", "00000000000a", State::kCurrent}, {"b", "00000000000b", state, "noon"}}};
  record.copies[0].report.disk = Disk::kUpToDate;
  record.copies[1].report = std::move(report);
  return record;
}

std::string mirror_findings(bool is_a_ready, State state, api::mirror::Report report,
                            api::mirror::Details details = {}) {
  api::mirror::Record record = record_with(state, std::move(report));
  record.copies[0].details = std::move(details);
  return findings_of(record, mirror_node("a", is_a_ready));
}

}  // namespace

TEST_CASE("A mirrored volume is reported unless both copies are current", "[doctor]") {
  CHECK(mirror_findings(true, State::kCurrent, {Disk::kUpToDate}).empty());
  CHECK_THAT(mirror_findings(true, State::kJoining, {Disk::kInconsistent, 40}),
             Contains("MirrorDegraded") && Contains("by 40 %"));
  CHECK_THAT(mirror_findings(true, State::kWaiting, {Disk::kConsistent}), Contains("TCP port 10301"));
  CHECK_THAT(mirror_findings(true, State::kOutdated, {Disk::kFailed, -1, "no room"}), Contains("no room"));
}

TEST_CASE("A recovery is advised only for a whole copy, and never accepts the loss", "[doctor]") {
  CHECK_THAT(mirror_findings(false, State::kWaiting, {Disk::kConsistent}),
             Contains("outdated since noon") && Contains("mk volume recover shop/data b") &&
                 !Contains("--accept-data-loss"));
  CHECK_THAT(mirror_findings(false, State::kJoining, {Disk::kInconsistent}),
             Contains("MirrorUnavailable") && !Contains("recover"));
}

TEST_CASE("Copies that differ are reported, and no command chooses one", "[doctor]") {
  api::mirror::Details details;
  details.comparing.comparison = {.result = api::mirror::Verdict::kDifferent, .blocks = 3};
  CHECK_THAT(mirror_findings(true, State::kCurrent, {Disk::kUpToDate}, details),
             Contains("MirrorDiffers") && Contains("12 KiB") && Catch::EndsWith("-> mk volume list"));
  CHECK_THAT(mirror_findings(true, State::kCurrent, {Disk::kUpToDate, -1, "an error"}, details),
             Contains("MirrorDiffers") && Contains("node b: an error"));
}

TEST_CASE("A copy that a restored record lacks is offered before any loss", "[doctor]") {
  CHECK_THAT(mirror_findings(true, State::kCurrent, {Disk::kMissing},
                             {.later_peer = {"c", "00000000000c", std::string(64, 'c')}}),
             Contains("mk volume recover shop/data c"));
}

TEST_CASE("Copies that wait for each other are reported although both nodes are Ready", "[doctor]") {
  api::mirror::Record record = record_with(GENERATE(State::kCurrent, State::kJoining), {Disk::kConsistent});
  record.copies[0].report.disk = Disk::kConsistent;
  CHECK_THAT(findings_of(record, mirror_node("a")),
             Contains("MirrorUnavailable") && Contains("TCP port 10301"));
}

TEST_CASE("The last report of a node that cannot use its copy does not count", "[doctor]") {
  const api::mirror::Record record = record_with(State::kCurrent, {Disk::kConsistent});
  CHECK_THAT(findings_of(record, mirror_node("a", true, false)),
             Contains("node a cannot use DRBD") && Catch::EndsWith("mk check    # on a"));
  CHECK_THAT(findings_of(record, mirror_node("a"), "withheld.mk.io/a: 'true'"),
             Contains("node a is a new machine") && Contains("mk volume recover shop/data b"));
}
