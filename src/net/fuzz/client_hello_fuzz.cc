#include "client_hello.h"
#include "fuzz/target.h"
#include "mk/base/assert.h"

// The first bytes of a TLS client. More input must not change a host that was read from less.
MK_FUZZ_TARGET(client_hello, input) {
  const auto host = mk::net::asked_host(input);
  MK_ASSERT(!host || host->size() <= input.size());
  const auto early = mk::net::asked_host(input.substr(0, input.size() / 2));
  MK_ASSERT(!early || early->empty() || early == host);
}
