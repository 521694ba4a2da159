#pragma once

#include <string>
#include <string_view>

#include "mk/api/resource.h"
#include "mk/base/result.h"

namespace mk::apiserver {

// What a URL and method ask for.
struct RequestInfo {
  bool resource_request = false;
  // Of a resource: get, list, watch, create, update, patch, delete or deletecollection; empty for any other
  // method. Of a path: the method in lower case.
  std::string verb;
  std::string path;  // decoded, without query
  std::string group, version, resource, ns, name, subresource;
  std::string rest;              // what follows the subresource ("proxy/a/b" -> "a/b")
  bool below_namespace = false;  // the path has "namespaces/NS/" before the resource
  bool collection() const { return resource_request && name.empty(); }
};

// Never fails: what is no resource URL is a path request. `watch` is the query's watch=true.
RequestInfo parse_request(std::string_view method, std::string_view path, bool watch);

}  // namespace mk::apiserver
