#include "fuzz/target.h"
#include "http/html_links.h"
#include "mk/base/assert.h"
#include "mk/base/strings.h"

// A page of a pod behind the API's proxy. Moving its links must only insert the prefix.
MK_FUZZ_TARGET(html_links, input) {
  const std::string prefix = "/api/v1/namespaces/a/pods/b/proxy";
  const std::string moved = mk::apiserver::move_links(input, prefix);
  if (input.find("/api") == std::string_view::npos) MK_ASSERT(mk::replace_all(moved, prefix, "") == input);
}
