#include "reset_advice.h"

#include <catch2/catch.hpp>

#include "mk/quorum/witness.h"

using namespace mk;

TEST_CASE("a reset says what it loses and names the best source") {
  const auto status = [](std::string address, std::uint64_t last, bool intact, bool has_leader) {
    return quorum::PeerStatus{{1, std::move(address)}, "c", {}, 3, last, intact, has_leader, {}};
  };
  const auto own = status("", 50, true, false);
  const auto advice = [&own](std::vector<quorum::PeerStatus> answers, std::vector<std::string> silent) {
    return snapshots::describe_reset_losses({own, std::move(answers), std::move(silent)});
  };
  CHECK(advice({}, {}).empty());
  CHECK_THAT(advice({}, {"a:1"}), Catch::Contains("at a does not answer") && !Catch::Contains("best source"));
  CHECK_THAT(advice({status("a:1", 90, false, false)}, {}),
             Catch::Contains("at a has a damaged log up to entry 90") &&
                 Catch::Contains("this one is the best source") && !Catch::Contains("Warning"));
  CHECK_THAT(advice({status("a:1", 60, true, true), status("b:1", 70, true, true)}, {}),
             Catch::Contains("best source is the server at b") && Catch::Contains("after entry 50") &&
                 Catch::Contains("still have a leader"));
}

TEST_CASE("a reset is refused while a witness has later writes") {
  const quorum::PeerStatus own{{1, ""}, "c", {}, 3, 103, true, false, {}};
  quorum::PeerStatus witness{{quorum::kWitnessBit | 1, "w:1"}, "c", {}, 3, 133, true, false, {}};
  CHECK_THAT(snapshots::check_no_later_member({own, {witness}, {}}).error().message(),
             Catch::Contains("at w has later"));
  CHECK_THAT(snapshots::describe_reset_losses({own, {witness}, {}}), !Catch::Contains("best source"));
  witness.last_index = 103;
  CHECK(snapshots::check_no_later_member({own, {witness}, {}}).ok());
}
