#include "server_manifests.h"

namespace mk::node {

ServerManifests::ServerManifests(instance::Process& process, const instance::Options& options,
                                 client::Client& admin)
    : folder_(*process.clock, process.pool, admin, {options.paths().manifests()}, options.site_values_file) {}

rt::Task<> ServerManifests::run() {
  return folder_.run();
}

rt::Task<api::Json> ServerManifests::describe() {
  api::JsonArray items;
  if (const auto standing = co_await folder_.standing()) items.push_back(standing->json());
  co_return api::JsonObject{{"items", std::move(items)}};
}

rt::Task<Result<api::Json>> ServerManifests::operate(apiserver::OperationCall call) {
  const std::string route = call.method + " " + call.rest;
  if (route == "GET ") co_return co_await describe();
  co_return Error(Reason::kNotFound, "no such path");
}

}  // namespace mk::node
