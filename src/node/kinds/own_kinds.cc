#include "kinds/own_kinds.h"

#include <algorithm>

#include "mk/api/resource.h"
#include "mk/api/view.h"
#include "mk/rt/all.h"
#include "mk/rt/backoff.h"

namespace mk::node {
namespace {

const api::Gvr kOwnDefinitions{"apiextensions.k8s.io", "v1", "customresourcedefinitions"};

// Gives `to` the fields that only `from` has, and returns whether there was one.
bool add_fields(api::Json& to, const api::Json& from) {
  bool has_added = false;
  for (const std::string part : {"spec", "status"}) {
    const std::string path = "schema.openAPIV3Schema.properties." + part + ".properties";
    api::JsonObject fields = api::object(to, path);
    for (const auto& each : api::object(from, path))
      has_added = fields.emplace(each.key(), each.value()).second || has_added;
    if (!fields.empty()) api::set(to, path, std::move(fields));
  }
  return has_added;
}

// The same for the validation rules of the spec. No rule is removed, so that two releases do not take turns.
bool add_rules(api::Json& to, const api::Json& from) {
  constexpr std::string_view kRules = "schema.openAPIV3Schema.properties.spec.x-kubernetes-validations";
  api::JsonArray rules = api::list(to, kRules);
  const std::size_t before = rules.size();
  for (const api::Json& each : api::list(from, kRules)) {
    const auto is_same = [&each](const api::Json& other) {
      return api::str(other, "rule") == api::str(each, "rule");
    };
    if (std::ranges::none_of(rules, is_same)) rules.push_back(each);
  }
  if (rules.size() == before) return false;
  api::set(to, kRules, std::move(rules));
  return true;
}

}  // namespace

std::optional<api::Json> upgraded_definition(api::Json stored, const api::Json& wanted) {
  api::Json version = api::list(wanted, "spec.versions").at(0);
  for (api::Json& each : stored.at("spec").at("versions").as_array()) {
    if (api::str(each, "name") != api::str(version, "name")) continue;
    if (!add_fields(each, version)) return add_rules(each, version) ? std::optional(stored) : std::nullopt;
    add_fields(version, each);
    api::set(version, "storage", api::flag(each, "storage"));
    each = std::move(version);
    return stored;
  }
  return std::nullopt;
}

OwnKinds::OwnKinds(rt::Clock& clock, rt::Random& random, client::Client& admin, std::vector<Source> sources)
    : clock_(clock),
      admin_(admin),
      sources_(std::move(sources)),
      definitions_(admin, clock, random, kOwnDefinitions, "", client::ListOptions()) {
  definitions_.on_change([this](const api::Object& before, const api::Object& after) {
    const std::string_view name = (after ? after : before).name();
    if (!name.ends_with(".mk.io") && !name.ends_with(".helm.cattle.io")) return;
    has_news_ = true;
    changed_.notify_all();
  });
}

rt::Task<> OwnKinds::start(rt::Group& group) {
  definitions_.start(group);
  group.spawn("own kinds", keep());
  const rt::MonoTime deadline = clock_.mono() + std::chrono::seconds(5);
  while (state_ == State::kInstalling && clock_.mono() < deadline)
    co_await clock_.wait_until(changed_, deadline);
}

rt::Task<> OwnKinds::keep() {
  co_await definitions_.wait_synced();
  for (rt::Backoff retry(std::chrono::seconds(1), std::chrono::minutes(1));;) {
    has_news_ = false;
    State state = State::kServed;
    std::vector<rt::Task<>> all;
    for (const Source source : sources_)
      for (api::Json list = source(); api::Json & each : list.as_array())
        all.push_back(install(std::move(each), state));
    co_await rt::all(std::move(all));
    state_ = state;
    changed_.notify_all();
    if (state == State::kFailed) {
      co_await clock_.sleep_for(retry.next());
      continue;
    }
    retry.reset();
    while (!has_news_) co_await changed_.wait();
  }
}

rt::Task<> OwnKinds::install(api::Json wanted, State& state) {
  const std::string name(api::str(wanted, "metadata.name"));
  const auto stored = co_await write(std::move(wanted));
  // The write of another server, and the API's acceptance of the names, arrive as news.
  const bool has_lost_race =
      !stored.ok() && (stored.error().is(Reason::kAlreadyExists) || stored.error().is(Reason::kConflict));
  if (has_lost_race || (stored.ok() && api::defined_resources(*stored).empty()))
    state = state == State::kFailed ? state : State::kInstalling;
  else if (!stored.ok())
    state = State::kFailed;
  if (!has_lost_race) work_.record(stored, "customresourcedefinition " + name);
}

rt::Task<Result<api::Object>> OwnKinds::write(api::Json wanted) {
  const api::Object stored = definitions_.get(api::Key("", std::string(api::str(wanted, "metadata.name"))));
  if (!stored)
    co_return co_await admin_.create(kOwnDefinitions, "", api::Object(std::move(wanted)),
                                     client::WriteOptions());
  auto upgraded = upgraded_definition(api::view_of<api::Value>(stored).parse(), wanted);
  if (!upgraded) co_return stored;
  co_return co_await admin_.update(kOwnDefinitions, api::Object(std::move(*upgraded)), "",
                                   client::WriteOptions());
}

}  // namespace mk::node
