#include "kit/own_kinds.h"

#include <algorithm>

#include "kit/defined_resources.h"
#include "mk/base/log.h"
#include "mk/rt/backoff.h"

namespace mk::controller {
namespace {

constexpr Log kLog("controller");

rt::Task<bool> are_served(client::Client& client, const std::vector<api::Object>& definitions) {
  bool served = true;
  for (const api::Object& wanted : definitions) {
    auto found = co_await client.get(kDefinitions, wanted.key());
    if (!found.ok() && found.error().is(Reason::kNotFound))
      found = co_await client.create(kDefinitions, "", wanted, client::WriteOptions());
    if (!found.ok())
      kLog.warn("cannot create a CustomResourceDefinition", "name", wanted.name(), "error",
                found.error().message());
    served &= found.ok() && !api::defined_resources(*found).empty();
  }
  co_return served;
}

}  // namespace

std::vector<api::Object> read_definitions(const char* yaml) {
  const api::Json all = api::parse_yaml(yaml).value();
  std::vector<api::Object> out;
  for (const api::Json& each : all.get_array()) out.emplace_back(each);
  return out;
}

rt::Task<> define_kinds(client::Client& client, rt::Clock& clock, std::vector<api::Object> definitions) {
  rt::Backoff retry(std::chrono::milliseconds(200), std::chrono::seconds(30));
  while (!co_await are_served(client, definitions)) co_await clock.sleep_for(retry.next());
}

}  // namespace mk::controller
