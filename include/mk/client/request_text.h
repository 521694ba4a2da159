#pragma once

#include <string>

#include "mk/client/client.h"

// Where a request to the API goes, as text.
namespace mk::client {

// "/api/v1/namespaces/x/pods/y/status", "/apis/apps/v1/deployments" ...
std::string resource_path(const api::Gvr& resource, const std::string& ns, const std::string& name,
                          const std::string& subresource);

// "?watch=true&resourceVersion=7"; "" where nothing is asked for.
std::string query_of(const ListOptions& options);
std::string query_of(const WatchOptions& options);
std::string query_of(const WriteOptions& options);

// Without kind and apiVersion.
api::JsonObject to_json(const DeleteOptions& options);

}  // namespace mk::client
