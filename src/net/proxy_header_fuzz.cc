#include "proxy_header.h"

#include "fuzz/target.h"
#include "mk/base/assert.h"
#include "mk/base/ip.h"

// A header lies within the input, names a valid address, and does not depend on what follows it.
MK_FUZZ_TARGET(proxy_header, input) {
  const auto read = mk::net::parse_proxy_header(input);
  if (!read.ok() || !*read || (*read)->size == 0) return;
  MK_ASSERT((*read)->size <= input.size());
  MK_ASSERT((*read)->source.empty() || mk::IpAddress::parse((*read)->source));
  MK_ASSERT(mk::net::parse_proxy_header(input.substr(0, (*read)->size)).value()->source == (*read)->source);
}
