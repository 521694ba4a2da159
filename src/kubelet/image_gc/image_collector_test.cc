#include <catch2/catch.hpp>

#include "image_gc/image_collector.h"
#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/base/unique_fd.h"
#include "testing/pods_on_node.h"

using namespace mk;
using namespace mk::kubelet;
using namespace std::chrono_literals;

namespace {

ImageInfo image(const std::string& id, bool pinned = false) {
  ImageInfo out;
  out.id = id;
  out.size = 10;
  out.pinned = pinned;
  return out;
}

std::string ids_of(const std::vector<ImageInfo>& images) {
  std::string out;
  for (const auto& each : images) out += each.id + " ";
  return out;
}

}  // namespace

TEST_CASE("unused images go in the order in which they were used last, but not young, pinned or used ones") {
  const rt::WallTime now = rt::WallTime() + 10h;
  const std::map<std::string, ImageAge> ages = {
      {"new", {now - 1min, {}}},      {"pinned", {now - 5h, {}}},      {"used", {now - 5h, now}},
      {"late", {now - 5h, now - 1h}}, {"early", {now - 5h, now - 2h}}, {"never", {now - 3h, {}}},
      {"longest", {now - 6h, {}}}};
  const auto out = unused_images({image("new"), image("pinned", true), image("used"), image("late"),
                                  image("early"), image("never"), image("longest"), image("unknown")},
                                 {"used"}, ages, now, 2min);
  CHECK(ids_of(out) == "longest never early late ");
}

TEST_CASE("above the high threshold, as much must go as leads to the low one") {
  CHECK(bytes_to_free(160, 1000, 85, 80) == 0);
  CHECK(bytes_to_free(150, 1000, 85, 80) == 50);
  CHECK(bytes_to_free(0, 1000, 85, 80) == 200);
  CHECK(bytes_to_free(0, 1000, 100, 80) == 0);
  CHECK(bytes_to_free(0, 0, 85, 80) == 0);
}

TEST_CASE("images that pods have, in containers and volumes, stay when room is made") {
  PodsOnNode node;
  node.images().add("volume");
  node.images().add("spare");
  node.create("web", R"({"volumes":[{"name":"v","image":{"reference":"volume","pullPolicy":"IfNotPresent"}}],
                         "containers":[{"name":"a","image":"img","imagePullPolicy":"IfNotPresent"}]})");
  REQUIRE(node.phase("web") == "Running");
  ImageCollector collector(node.context, *node.pods, *parse_kubelet_arguments({}));
  auto once = [&](rt::Task<> task) {
    rt::run_until_done(node.loop, std::move(task));
    node.settle();
  };
  CHECK(node.images().is_needed_by_pod(node.images().find("volume")->id));
  CHECK_FALSE(node.images().is_needed_by_pod(node.images().find("spare")->id));
  once(collector.make_room());
  CHECK(node.images().find("img"));
  CHECK(node.images().find("volume"));
  CHECK_FALSE(node.images().find("spare"));
  node.remove("web", 0);
  node.advance(1s);
  once(collector.make_room());
  CHECK(node.images().list().empty());
}

TEST_CASE("the minimum age of an image counts from its record, and survives a correction of the clock") {
  PodsOnNode node;
  node.images().add("old", node.clock.now() - 1h);
  node.images().add("new", node.clock.now());
  const auto settings = parse_kubelet_arguments({"image-gc-high-threshold=0", "image-gc-low-threshold=0"});
  REQUIRE(make_dirs(node.options.data_dir + "/layers").ok());
  ImageCollector collector(node.context, *node.pods, *settings);
  rt::run_until_done(node.loop, collector.before_pull());
  CHECK_FALSE(node.images().find("old"));
  node.clock.ahead -= 12h;
  rt::run_until_done(node.loop, collector.collect());
  CHECK(node.images().find("new"));
  node.advance(3min);
  rt::run_until_done(node.loop, collector.collect());
  CHECK_FALSE(node.images().find("new"));
}

TEST_CASE("a pull for which the disk is too full takes the room of unused images") {
  PodsOnNode node;
  ImageCollector collector(node.context, *node.pods, *parse_kubelet_arguments({}));
  node.context.remove_unused_images = [&collector] { return collector.remove_unused(); };
  node.images().capacity = 1;
  node.images().in_registry = {"next", "third"};
  node.create("web", R"({"containers":[{"name":"a","image":"next"}]})");
  CHECK(node.phase("web") == "Running");
  CHECK_FALSE(node.images().find("img"));
  node.create("late", R"({"containers":[{"name":"a","image":"third"}]})");
  CHECK(node.phase("late") == "Pending");
  CHECK(node.images().pulls == 3);
}

TEST_CASE("an image that stays unused beyond the maximum age is deleted, whatever the time of day says") {
  PodsOnNode node;
  node.images().add("spare");
  node.create("web", R"({"containers":[{"name":"a","image":"img","imagePullPolicy":"IfNotPresent"}]})");
  const auto settings = parse_kubelet_arguments({"image-maximum-gc-age=10m", "image-gc-high-threshold=100"});
  ImageCollector collector(node.context, *node.pods, *settings);
  const auto collect = [&] { rt::run_until_done(node.loop, collector.collect()); };
  collect();
  node.clock.ahead += 1000h;
  node.advance(9min);
  collect();
  CHECK(node.images().find("spare"));
  node.advance(2min);
  collect();
  CHECK_FALSE(node.images().find("spare"));
  CHECK(node.images().find("img"));
  CHECK_FALSE(parse_kubelet_arguments({"image-maximum-gc-age=2m"}).ok());
}

TEST_CASE("the collection of images does not count on the trash, and leaves it alone") {
  PodsOnNode node;
  node.images().add("spare");
  const std::string dir = node.context.options.data_dir;
  const auto trash = trash_of(node.context.options);
  for (const char* name : {"/v", "/layers"}) REQUIRE(make_dirs(dir + name).ok());
  REQUIRE(trash.put(dir, UniqueFd(sys::open(dir, O_PATH)).get(), "v", {.bytes = INT64_MAX}).ok());
  const auto settings = parse_kubelet_arguments({"image-gc-high-threshold=1", "image-gc-low-threshold=0"});
  ImageCollector collector(node.context, *node.pods, *settings);
  rt::run_until_done(node.loop, collector.collect());
  node.advance(3min);
  rt::run_until_done(node.loop, collector.collect());
  CHECK(trash.list().size() == 1);
  CHECK_FALSE(node.images().find("spare"));
}
