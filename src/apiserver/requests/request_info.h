#pragma once

#include <string>
#include <string_view>

#include "mk/api/resource.h"
#include "mk/api/types.h"
#include "requests/user.h"

namespace mk::apiserver {

// What a request asks for. It is made once per request and is const from then on. Authorization, audit, flow
// control, admission and the handlers all read this value, and none of them reads the request line.
struct RequestInfo {
  bool resource_request = false;
  std::string method;  // empty for an in-process request
  // Of a resource: get, list, watch, create, update, patch, delete or deletecollection; empty for any other
  // method. Of a path: the method in lower case.
  std::string verb;
  std::string path;             // decoded, without query
  bool invalid_escape = false;  // `path` could not be decoded, and equals `escaped_path`
  std::string group, version, resource, ns, name, subresource;
  std::string rest;              // what follows the subresource ("proxy/a/b" -> "a/b")
  bool below_namespace = false;  // the path has "namespaces/NS/" before the resource
  // The only object that the request can reach: `name`, or the name that a list or watch selects.
  std::string only_name;
  // Empty unless the verb is list, watch or deletecollection. The field selector includes `name`.
  std::string field_selector, label_selector;
  // As the client escaped them, for proxies. `escaped_rest` is empty or begins with a slash.
  std::string escaped_path, escaped_rest, query;

  bool reads() const { return method == "GET" || method == "HEAD"; }
  // The namespace in which the objects are stored. It differs from `ns` for a Namespace, which is authorized
  // inside itself.
  std::string storage_namespace() const { return below_namespace ? ns : std::string(); }
};

// Never fails: a target that is no resource URL is a path request.
RequestInfo parse_request(std::string_view method, std::string_view target);

struct Selectors {
  std::string fields, labels;
};
// The same value for an in-process client. `key.ns` must be empty for a cluster-scoped resource.
RequestInfo describe_request(std::string verb, const api::Gvr& gvr, api::Key key, std::string subresource,
                             Selectors selectors);

// What the authorizer and the audit policy are asked about a request.
Attributes attributes_of(const RequestInfo& info, UserInfo user);

// The query without the parameters that RequestInfo has consumed (watch and the selectors).
std::string remaining_query(const RequestInfo& info);

// The target for an aggregated API server. The query is escaped again, because Go drops a parameter with a
// semicolon or a malformed escape, and the request would lose the selector that it was authorized with.
std::string forwarded_target(const RequestInfo& info);

// "/api/v1/namespaces/NS/pods/NAME/proxy", and the target that the proxied backend gets.
std::string proxy_prefix(const RequestInfo& info);
std::string proxied_target(const RequestInfo& info);

}  // namespace mk::apiserver
