#include "node_saving.h"

#include <utility>

namespace mk::backup {
namespace {

void take_outcome(Entry& entry, const restic::Outcome& outcome, const std::string& time) {
  entry.error = outcome.error;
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
}

rt::Task<> save_node(const Run& run, Catalog catalog, std::string node, std::vector<Entry*> entries) {
  const auto found = co_await run.machine(node);
  std::vector<Entry> asked;
  for (Entry*& entry : entries) {
    run.show(entry->subject());
    if (found.ok()) entry->machine = found->id;
    auto ensure = [catalog, name = entry->repository] { return catalog.ensure(name); };
    const auto ready =
        found.ok() && is_ready_node(found->node) ? co_await run.blocking(std::move(ensure)) : ok();
    if (ready.ok()) asked.push_back(*entry);
    if (!ready.ok()) std::exchange(entry, nullptr)->error = ready.error().message();
  }
  std::erase(entries, nullptr);
  const std::string began = run.now();
  const auto outcomes =
      co_await run.on_node(node, restic::NodeJob::Action::kSave, std::move(asked), catalog.destination());
  for (std::size_t i = 0; i < entries.size(); ++i) take_outcome(*entries[i], outcomes[i], began);
}

}  // namespace

rt::Task<> save_entries(const Run& run, Catalog catalog, std::vector<Entry>& entries,
                        std::map<std::string, Entry> /*earlier*/) {
  std::map<std::string, std::vector<Entry*>> by_node;
  for (Entry& entry : entries)
    if (entry.error.empty()) by_node[entry.node].push_back(&entry);
  for (const auto& [node, own] : by_node) co_await save_node(run, catalog, node, own);
}

}  // namespace mk::backup
