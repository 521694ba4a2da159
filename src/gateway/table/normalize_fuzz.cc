#include "table/normalize.h"

#include "fuzz/target.h"
#include "mk/base/assert.h"
#include "mk/base/strings.h"

// A request's target: an accepted one is final, keeps its query, and climbs for no backend that decodes it.
MK_FUZZ_TARGET(normalize, input) {
  using namespace mk;
  const net::Request sent("GET", std::string(input));
  const auto changed = gateway::normalize_request(sent);
  if (!changed.ok()) return;
  const net::Request& request = changed->has_value() ? **changed : sent;
  MK_ASSERT(request.query() == sent.query());
  MK_ASSERT(gateway::normalize_path(request.path()).value() == request.path());
  MK_ASSERT(request.path().find("//") == std::string_view::npos);
  const std::string decoded = replace_all(url_decode(request.path(), false).value(), "\\", "/");
  for (const auto segment : split(decoded, '/')) MK_ASSERT(segment.substr(0, segment.find(';')) != "..");
}
