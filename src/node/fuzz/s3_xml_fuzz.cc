#include "fuzz/target.h"
#include "mk/base/assert.h"
#include "snapshots/s3_xml.h"

// Fuzzes: snapshots/s3_xml.cc
MK_FUZZ_TARGET(s3_xml, input) {
  MK_ASSERT(mk::node::xml_element(input, "Message").size() <= input.size());
  for (const auto& item : mk::node::listed_items(input, "folder/"))
    MK_ASSERT(!item.name.empty() && item.name.find('/') == std::string::npos);
}
