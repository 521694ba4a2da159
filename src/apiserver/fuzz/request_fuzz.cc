#include <algorithm>

#include "fuzz/target.h"
#include "http/negotiate.h"
#include "mk/api/selector.h"
#include "mk/base/assert.h"
#include "mk/base/strings.h"
#include "mk/net/http.h"
#include "requests/request_info.h"

namespace {

void check_request(std::string_view method, std::string_view target) {
  using namespace mk::apiserver;
  const RequestInfo info = parse_request(method, target);
  MK_ASSERT(info.resource_request || info.resource.empty());
  // An aggregated server is asked exactly what was authorized.
  const RequestInfo forwarded = parse_request(method, forwarded_target(info));
  MK_ASSERT(forwarded.verb == info.verb && forwarded.path == info.path &&
            forwarded.only_name == info.only_name && forwarded.field_selector == info.field_selector &&
            forwarded.label_selector == info.label_selector);
  const mk::net::Query options(remaining_query(info));
  MK_ASSERT(!options.has("watch") && !options.has("fieldSelector") && !options.has("labelSelector"));
  if (!info.resource_request) return;
  // A request with a name never gets a verb that ignores the name.
  MK_ASSERT(info.name.empty() || (info.verb != "list" && info.verb != "deletecollection"));
  MK_ASSERT(info.reads() || (info.verb != "get" && info.verb != "list"));
  const bool selects = info.verb == "list" || info.verb == "watch";
  MK_ASSERT(info.only_name == info.name || (selects && info.name.empty()));
  // A list or watch that is authorized for one name selects that name, unless its selector is refused.
  if (const auto terms = mk::api::parse_field_selector(info.field_selector);
      selects && !info.only_name.empty() && terms.ok())
    MK_ASSERT(std::any_of(terms->begin(), terms->end(), [&info](const mk::api::FieldTerm& term) {
      return term.equal && term.path == "metadata.name" && term.value == info.only_name;
    }));
  const std::string rest = "/" + info.rest;
  MK_ASSERT(info.escaped_rest.empty() || info.escaped_rest == rest ||
            mk::url_decode(info.escaped_rest, false) == rest);
}

}  // namespace

// A target, a header that names media types, and a body, one line each. The header also serves as a method.
MK_FUZZ_TARGET(request, input) {
  using namespace mk::apiserver;
  const auto first = input.find('\n');
  const auto second = first == std::string_view::npos ? first : input.find('\n', first + 1);
  if (second == std::string_view::npos) return;
  const auto path = input.substr(0, first), types = input.substr(first + 1, second - first - 1),
             body = input.substr(second + 1);
  for (const char* method : {"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE",
                             "LIST", "WATCH", "DELETECOLLECTION"})
    check_request(method, path);
  check_request(types, path);
  (void)negotiate(types).ok();
  (void)patch_type(types).ok();
  mk::api::FieldProblems repeated;
  (void)parse_body(types, body, &repeated).ok();
}
