#include "settings/flag_table.h"

#include <catch2/catch.hpp>
#include <set>

using namespace mk;
using namespace mk::kubelet;

TEST_CASE("each flag of the kubelet is declared once, and is either applied or explained") {
  std::set<std::string_view> names, fields;
  for (const KubeletFlag& flag : kubelet_flags()) {
    INFO(flag.name);
    CHECK(names.insert(flag.name).second);
    CHECK((flag.field.empty() || fields.insert(flag.field).second));
    CHECK((flag.read == nullptr) != flag.why_idle.empty());
  }
}

TEST_CASE("the default memory threshold is at most a tenth of the machine") {
  const auto threshold = [](std::int64_t mebibytes, std::vector<std::string> arguments = {}) {
    const Threshold first = parse_kubelet_arguments(arguments, mebibytes << 20)->thresholds.at(0);
    REQUIRE(first.signal == Signal::kMemory);
    return first.least.value >> 20;
  };
  CHECK(threshold(212) == 21);
  CHECK(threshold(4096) == 100);
  CHECK(threshold(0) == 100);
  CHECK(threshold(212, {"eviction-hard=memory.available<100Mi"}) == 100);
}
