#include "cacher/encoded_items.h"

#include "testing/test_server.h"

using namespace mk;
using namespace mk::apiserver;
using namespace mk::apiserver::testing;

TEST_CASE("encoded items are kept by version, within their share of memory and while lists use them") {
  using Part = EncodedItems::Part;
  const auto meter = std::make_shared<FakeMeter>();
  MemoryBudget budget(32 << 20, meter);
  EncodedItems kept(budget);
  const SharedBytes text(std::string("{}")), large(std::string(600'000, 'x'));
  const api::Object first(text), second(text);
  kept.keep(first, Part::kWhole, large);
  CHECK(kept.find(api::Packed(first).open(), Part::kWhole).size() == large.size());
  CHECK(kept.find(first, Part::kMetadata).empty());
  kept.keep(second, Part::kWhole, large);
  CHECK(kept.find(second, Part::kWhole).empty());

  kept.drop_unused();
  CHECK_FALSE(kept.find(first, Part::kWhole).empty());
  kept.drop_unused();
  kept.drop_unused();
  CHECK(kept.find(first, Part::kWhole).empty());

  kept.keep(api::Object(text), Part::kWhole, large);  // its version is gone at once
  kept.drop_unused();
  kept.keep(second, Part::kWhole, large);
  CHECK_FALSE(kept.find(second, Part::kWhole).empty());
  meter->live = 16 << 20;
  kept.drop_unused();
  CHECK(kept.find(second, Part::kWhole).empty());
  kept.keep(second, Part::kWhole, text);
  CHECK(kept.find(second, Part::kWhole).empty());
}
