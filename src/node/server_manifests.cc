#include "server_manifests.h"

#include <fmt/format.h>

#include "mk/base/strings.h"
#include "mk/rt/all.h"

namespace mk::node {

// A trial cluster stays as it was restored.
ServerManifests::ServerManifests(const instance::Options& options, SourceFollower::Server server,
                                 SourceSettings source)
    : folder_(server.clock, server.pool, server.admin, {options.paths().manifests(), !source.url.empty()},
              options.site_values_file) {
  if (!source.url.empty() && !options.is_copy) source_.emplace(std::move(server), std::move(source));
}

rt::Task<> ServerManifests::run() {
  std::vector<rt::Task<>> sets;
  sets.push_back(folder_.run());
  if (source_) sets.push_back(source_->run());
  return rt::all(std::move(sets));
}

rt::Task<Result<api::Json>> ServerManifests::describe() {
  api::JsonArray items;
  if (source_) {
    MK_CO_ASSIGN(items.emplace_back(nullptr), co_await source_->describe());
  }
  if (const auto standing = co_await folder_.standing()) items.push_back(standing->json());
  co_return api::Json(api::JsonObject{{"items", std::move(items)}});
}

// The messages are left out, because the heartbeat goes to a service that need not learn about objects.
rt::Task<std::string> ServerManifests::summary() {
  const auto sets = co_await describe();
  if (!sets.ok()) co_return "revision unknown";
  if (api::list(*sets, "items").empty()) co_return "";
  const api::Json& set = api::list(*sets, "items").front();
  const std::string_view revision = api::str(set, "revision");
  std::string out = fmt::format("revision {}; {}", revision.empty() ? "none" : revision,
                                api::flag(set, "healthy") ? "healthy" : "NOT healthy");
  if (!api::str(set, "held").empty()) out += "; held";
  if (const auto next = api::str(set, "next.kind", "None"); next != "None")
    out += "; next revision " + to_lower(next);
  co_return out;
}

rt::Task<Result<api::Json>> ServerManifests::operate(apiserver::OperationCall call) {
  const std::string route = call.method + " " + call.rest;
  if (route == "GET ") co_return co_await describe();
  if (route != "POST hold" && route != "POST release") co_return Error(Reason::kNotFound, "no such path");
  if (!source_)
    co_return Error(Reason::kBadRequest, "this server follows no source; the setting source-url names one");
  if (route == "POST hold") MK_CO_TRY(co_await source_->hold(std::string(api::str(call.body, "revision"))));
  if (route == "POST release") MK_CO_TRY(co_await source_->release());
  co_return co_await describe();
}

}  // namespace mk::node
