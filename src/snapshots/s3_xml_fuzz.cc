#include "fuzz/target.h"
#include "mk/base/assert.h"
#include "s3_xml.h"

MK_FUZZ_TARGET(s3_xml, input) {
  MK_ASSERT(mk::snapshots::xml_element(input, "Message").size() <= input.size());
  for (const auto& item : mk::snapshots::listed_items(input, "folder/"))
    MK_ASSERT(!item.name.empty() && item.name.find('/') == std::string::npos);
}
