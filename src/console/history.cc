#include "history.h"

#include <fmt/format.h>

#include <array>

#include "mk/base/strings.h"
#include "mk/history/report.h"

namespace mk::console {
namespace {

struct HistorySource {
  const char *what, *root, *resource;
  std::vector<api::Object> history::Sources::*objects;
};

constexpr std::array<HistorySource, 4> kHistorySources{{
    {"warning events", "/api/v1", "events?fieldSelector=type%3DWarning", &history::Sources::warnings},
    {"rollbacks", "/apis/apps/v1", "deployments", &history::Sources::deployments},
    {"rollouts of Deployments", "/apis/apps/v1", "replicasets", &history::Sources::replica_sets},
    {"other rollouts", "/apis/apps/v1", "controllerrevisions", &history::Sources::controller_revisions},
}};

struct ListedItems {
  std::vector<api::Json> items;

  static void fields(auto&& field) { field("items", &ListedItems::items); }
};

template <class Record>
Record parse_or_note(const Result<std::string>& body, const char* what, std::vector<std::string>& unchecked) {
  auto parsed = body.ok() ? api::record::parse<Record>(*body, charged_data()) : Result<Record>(body.error());
  if (parsed.ok()) return std::move(*parsed);
  const Error& error = parsed.error();
  unchecked.push_back(fmt::format(
      "{} ({})", what, error.is(Reason::kForbidden) ? "you lack read permission" : error.message()));
  return {};
}

// The first body has the records of the nodes, and the others follow kHistorySources.
std::string merge_history(const std::vector<Result<std::string>>& bodies,
                          const history::Selection& selection) {
  std::vector<std::string> unchecked;
  auto report = parse_or_note<history::Report>(bodies.front(), "the records of the nodes", unchecked);
  history::Sources sources{.entries = std::move(report.items)};
  for (auto body = bodies.begin(); const HistorySource& source : kHistorySources)
    for (ListedItems list = parse_or_note<ListedItems>(*++body, source.what, unchecked);
         api::Json & each : list.items)
      (sources.*source.objects).emplace_back(std::move(each));
  report.items = history::timeline(sources, selection);
  report.unchecked.insert(report.unchecked.end(), unchecked.begin(), unchecked.end());
  return api::to_json(api::record::encode(report));
}

}  // namespace

rt::Task<Result<std::string>> read_history(doctor::Examination::Get get, rt::BlockingPool& pool,
                                           history::Selection selection) {
  const std::string ns = url_encode(selection.ns);
  std::vector<Result<std::string>> bodies;
  bodies.push_back(
      co_await get(fmt::format("{}?namespace={}", history::kHistoryPath, ns), "application/json"));
  if (!bodies.front().ok() && bodies.front().error().is(Reason::kUnauthorized)) co_return bodies.front();
  for (const HistorySource& each : kHistorySources)
    bodies.push_back(
        co_await get(fmt::format("{}/namespaces/{}/{}", each.root, ns, each.resource), "application/json"));
  auto merge = [bodies = std::move(bodies), selection] { return merge_history(bodies, selection); };
  co_return co_await pool.run(std::move(merge));
}

}  // namespace mk::console
