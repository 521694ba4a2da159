#include "saving/node_saving.h"

#include "mk/api/node_ready.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <utility>

namespace mk::backup {
namespace {

using Earlier = std::map<std::string, Entry>;

// restic records its upload every ten minutes, so a much shorter job would lose most of its work.
constexpr std::chrono::seconds kLeastShare = std::chrono::minutes(30);

void take_outcome(Entry& entry, const restic::Outcome& outcome, const std::string& time) {
  std::tie(entry.error, entry.cause, entry.summary) = std::tie(outcome.error, outcome.cause, outcome.summary);
  if (!outcome.error.empty() || outcome.snapshot.empty()) return;
  entry.snapshot = outcome.snapshot;
  entry.base = outcome.base;
  entry.time = time;
  entry.inconsistency = outcome.inconsistency;
  entry.fingerprint = outcome.fingerprint;
  entry.bytes = outcome.bytes;
  entry.added = outcome.added;
  entry.paused_ms = outcome.paused_ms;
  entry.is_sparse = outcome.is_sparse;
  entry.warning = outcome.warning;
  entry.mounts = outcome.mounts;
}

// The entries that a node saves in one job: its images, or its volumes of one namespace. No pod spans two.
struct Batch {
  std::vector<Entry*> entries;
  bool is_proven = true;  // The previous backup has saved all of them.
};

const Entry* saved_last_time(const Earlier& earlier, const Entry& entry) {
  const auto found = earlier.find(entry.repository);
  return found != earlier.end() && found->second.error.empty() ? &found->second : nullptr;
}

// What has failed or is new goes last, so that it cannot use up the time of the others.
std::vector<Batch> batches_of(std::vector<Entry*> entries, const Earlier& earlier) {
  std::ranges::stable_partition(
      entries, [&earlier](const Entry* each) { return saved_last_time(earlier, *each) != nullptr; });
  std::map<std::pair<bool, std::string>, Batch> by_namespace;
  for (Entry* entry : entries) {
    Batch& batch = by_namespace[{!entry->volume.empty(), entry->ns}];
    batch.entries.push_back(entry);
    batch.is_proven = batch.is_proven && saved_last_time(earlier, *entry) != nullptr;
  }
  std::vector<Batch> out;
  out.reserve(by_namespace.size());
  for (auto& [key, batch] : by_namespace) out.push_back(std::move(batch));
  std::ranges::stable_partition(out, &Batch::is_proven);
  return out;
}

// The node returns the earlier snapshot if the volume still has that fingerprint.
Entry with_offer(Entry entry, const Earlier& earlier) {
  const Entry* last = saved_last_time(earlier, entry);
  if (last != nullptr && !entry.volume.empty() && last->inconsistency.empty() &&
      last->machine == entry.machine)
    std::tie(entry.snapshot, entry.fingerprint, entry.bytes) =
        std::tie(last->snapshot, last->fingerprint, last->bytes);
  return entry;
}

struct TimeLimit {
  std::chrono::seconds length{};  // 0: none
  const char* setting = "";
};

// `sharers` batches divide what is left of the node's time. nullopt: nothing is left.
std::optional<TimeLimit> limit_of(const instance::Options& options, rt::Duration used, std::int64_t sharers) {
  const TimeLimit own{std::chrono::seconds(options.backup_namespace_seconds), "--backup-namespace-seconds"};
  if (options.backup_node_seconds == 0) return own;
  const auto left =
      std::chrono::seconds(options.backup_node_seconds) - std::chrono::ceil<std::chrono::seconds>(used);
  if (left.count() <= 0) return std::nullopt;
  const auto share = std::min(left, std::max(left / sharers, kLeastShare));
  return own.length.count() > 0 && own.length <= share
             ? own
             : TimeLimit{share, "its part of --backup-node-seconds"};
}

rt::Task<> save_batch(const Run& run, Catalog catalog, std::vector<Entry*> entries, const Earlier& earlier,
                      TimeLimit limit) {
  const std::string node = entries.front()->node;
  const auto found = co_await run.machine(node);
  std::vector<Entry> asked;
  for (Entry*& entry : entries) {
    run.show(entry->subject());
    if (found.ok()) entry->machine = found->id;
    auto ensure = [catalog, name = entry->repository] { return catalog.ensure(name); };
    const bool may_be_new =
        found.ok() && api::is_ready_node(found->node) && !earlier.contains(entry->repository);
    const auto ready = may_be_new ? co_await run.blocking(std::move(ensure)) : ok();
    // An upload that was interrupted is continued.
    if (saved_last_time(earlier, *entry) == nullptr)
      entry->saved_bytes = co_await run.blocking(
          [catalog, name = entry->repository] { return catalog.destination().bytes_of(name); });
    if (const auto last = earlier.find(entry->repository); last != earlier.end())
      entry->saved_bytes = std::max(entry->saved_bytes, last->second.bytes);
    if (ready.ok()) asked.push_back(with_offer(*entry, earlier));
    if (!ready.ok()) std::exchange(entry, nullptr)->fail(ready.error());
  }
  std::erase(entries, nullptr);
  const std::string began = run.now();
  restic::NodeJob job{.action = restic::NodeJob::Action::kSave, .seconds = limit.length.count()};
  job.room = co_await run.blocking([catalog] { return catalog.destination().room(); });
  auto outcomes = co_await run.on_node(node, job, std::move(asked), catalog.destination());
  for (std::size_t i = 0; i < entries.size(); ++i) {
    if (outcomes[i].cause == ErrorCause::kOutOfTime && !outcomes[i].error.empty())
      outcomes[i].error += fmt::format("; the limit was {} s ({}), and the next backup continues the upload",
                                       limit.length.count(), limit.setting);
    take_outcome(*entries[i], outcomes[i], began);
  }
}

rt::Task<> save_node(const Run& run, Catalog catalog, std::vector<Batch> batches, const Earlier& earlier) {
  const rt::Clock& clock = *run.server.process.clock;
  const rt::MonoTime began = clock.mono();
  std::int64_t waiting = std::ssize(batches);
  for (const Batch& batch : batches) {
    if (const auto limit = limit_of(run.server.options, clock.mono() - began, batch.is_proven ? 1 : waiting))
      co_await save_batch(run, catalog, batch.entries, earlier, *limit);
    else
      for (Entry* entry : batch.entries)
        entry->error = "the other data of node " + entry->node + " has used up --backup-node-seconds";
    --waiting;
  }
}

}  // namespace

rt::Task<> save_entries(const Run& run, Catalog catalog, std::vector<Entry>& entries,
                        std::map<std::string, Entry> earlier) {
  std::map<std::string, std::vector<Entry*>> by_node;
  for (Entry& entry : entries)
    if (entry.error.empty()) by_node[entry.node].push_back(&entry);
  for (const auto& [node, own] : by_node) co_await save_node(run, catalog, batches_of(own, earlier), earlier);
}

}  // namespace mk::backup
