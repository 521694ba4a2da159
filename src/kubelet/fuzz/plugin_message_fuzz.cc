#include "fuzz/target.h"
#include "mk/base/assert.h"
#include "plugins/message.h"

// A protobuf response of a CSI driver, a device plugin or a DRA driver.
MK_FUZZ_TARGET(plugin_message, input) {
  const auto fields = mk::kubelet::Fields::parse(input);
  if (!fields) return;
  for (std::uint32_t field = 1; field <= 3; ++field) {
    MK_ASSERT(fields->text(field).size() <= input.size());
    MK_ASSERT(fields->numbers(field).size() <= input.size());
    MK_ASSERT(fields->map(field).size() <= fields->all(field).size());
  }
}
