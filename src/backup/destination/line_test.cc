#include "destination/line.h"

#include <catch2/catch.hpp>

#include "destination/record.h"

using namespace mk;
using namespace mk::backup;

namespace {

using LineNumbers = std::vector<std::int64_t>;

// The time of a backup is its number, unless it is given.
Listed made_by(const std::string& cluster, std::int64_t number, const std::string& line = "",
               const std::string& time = "") {
  return {.snapshot = cluster + std::to_string(number),
          .number = number,
          .time = time.empty() ? std::to_string(number) : time,
          .server = cluster,
          .cluster = cluster,
          .line = line};
}

LineNumbers own_numbers(Line line, const std::string& cluster, const std::vector<Listed>& all) {
  line.cluster = cluster;
  const Ancestry ancestry = line.in(all);
  LineNumbers out;
  for (const Listed& each : all)
    if (belongs_to(each, ancestry)) out.push_back(each.number);
  return out;
}

LineNumbers end_numbers(const std::vector<Listed>& all) {
  LineNumbers out;
  for (const Listed& each : ends_of_lines(all)) out.push_back(each.number);
  return out;
}

}  // namespace

TEST_CASE("a restored site and its returning server share only the backups from before the restore") {
  std::vector all{made_by("old", 1, "old:1"), made_by("old", 2, "old:2")};
  const Line restored = line_from(all.front(), all, {"old1"}, "3");
  all.push_back(made_by("new", 3, "new:3+old:2"));
  CHECK(end_numbers(all) == LineNumbers{3});
  all.push_back(made_by("old", 4, "new:0+old:4", "0"));  // Its clock is wrong.
  CHECK(own_numbers(restored, "new", all) == LineNumbers{1, 2, 3});
  CHECK(own_numbers({.began = "0"}, "old", all) == LineNumbers{1, 2, 4});
  CHECK(end_numbers(all) == LineNumbers{3, 4});
  CHECK(own_numbers(line_from(all[2], all, {"old1"}, "5"), "third", all) == LineNumbers{1, 2, 3});
  CHECK(own_numbers(line_from(all[3], all, {"old1"}, "5"), "third", all) == LineNumbers{1, 2, 4});
}

TEST_CASE("a backup that two lines continue begins a third one") {
  const std::vector all{made_by("old", 1, "old:1"), made_by("new", 2, "new:2+old:1"),
                        made_by("old", 3, "old:3")};
  CHECK(own_numbers(line_from(all[0], all, {"old1"}, "4"), "third", all) == LineNumbers{1});
}

TEST_CASE("in a destination that a restore has not read, the time of the restore decides") {
  const std::vector usb{made_by("old", 1, "old:1")};
  const std::vector nas{made_by("old", 2, "old:2"), made_by("old", 4, "old:4")};
  CHECK(own_numbers(line_from(usb[0], usb, {"old1"}, "3"), "new", nas) == LineNumbers{2});
}

TEST_CASE("a reset keeps the backups that were made until then") {
  const std::vector all{made_by("old", 1, "old:1", "9"), made_by("old", 2, "old:2"),
                        made_by("old", 4, "old:4")};
  Line reset = Line{.cluster = "old"}.continued({"old"}, "here", 1, "3");
  CHECK(own_numbers(reset, "new", all) == LineNumbers{1, 2});
  reset.cluster = "new";
  CHECK(own_numbers(reset.continued({"old", "new"}, "here", 1, "5"), "third", all) == LineNumbers{1, 2});
}

TEST_CASE("a machine keeps the backups that it has made, whatever its clock and its snapshots say") {
  std::vector all{made_by("first", 1, "first:1"), made_by("second", 2, "first:1+second:2", "9")};
  for (Listed& each : all) each.server = "here";
  const Line restored = Line{.cluster = "first"}.continued({"first", "second", "third"}, "here", 1, "3");
  CHECK(own_numbers(restored, "fourth", all) == LineNumbers{1, 2});
}

TEST_CASE("the backups of earlier releases get their lines from their order") {
  std::vector all{made_by("old", 1), made_by("new", 2)};
  CHECK(end_numbers(all) == LineNumbers{2});
  CHECK(own_numbers({.began = "3"}, "new", all) == LineNumbers{1, 2});
  CHECK(own_numbers({.began = "3"}, "without backups", all) == LineNumbers{1, 2});
  all.push_back(made_by("old", 3));
  CHECK(end_numbers(all) == LineNumbers{2, 3});
  CHECK(own_numbers({.began = "4"}, "new", all) == LineNumbers{1, 2});
  CHECK(own_numbers({.began = "4"}, "old", all) == LineNumbers{1, 3});
  CHECK(own_numbers(line_from(all[2], all, {"old1"}, "4"), "third", all) == LineNumbers{1, 3});
}

TEST_CASE("a record keeps the number of a foreign backup, and does not miss that backup") {
  DestinationRecord record;
  record.compare({.backups = {made_by("new", 2)}, .foreign = {made_by("old", 3)}});
  CHECK_THAT(describe_foreign(record), Catch::Contains("backup 3, made on old"));
  record.compare({.backups = {made_by("new", 2)}});
  CHECK(record.last_number == 3);
  CHECK_FALSE(record.has_lost_backups());
  CHECK(describe_foreign(record).empty());
}
