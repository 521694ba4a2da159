#include "mk/history/report.h"

#include <utility>

#include "mk/base/budget.h"
#include "mk/history/node_record.h"

namespace mk::history {
namespace {

bool is_own(const Reader& reader, const std::string& owner) {
  return !reader.owners || reader.owners->contains(owner);
}

bool may_see(const Reader& reader, const Entry& entry) {
  if (entry.ns.empty()) return reader.may_read_machines;
  return reader.ns.empty() || (entry.ns == reader.ns && is_own(reader, entry.last_owner));
}

}  // namespace

Result<Entries> entries_for(const Reader& reader, const std::string& node, std::string_view answer) {
  const Error too_large(Reason::kRequestEntityTooLarge, "its history is larger than a node's record");
  if (answer.size() > 2 * kRecordBytesMax) return too_large;
  // The items are decoded one by one, because a newer release may have further kinds.
  MK_ASSIGN(const api::Json json, api::parse_json(answer, {limits::kNodeResponse, "node " + node}));
  const api::Json* items = json.is_object() ? json.get_object().if_contains("items") : nullptr;
  if (items == nullptr || !items->is_array()) return Error(Reason::kInvalid, "its answer is malformed");
  if (items->get_array().size() > kRecordBytesMax / kEntryOverhead) return too_large;
  Entries out;
  for (const api::Json& each : items->get_array()) {
    auto entry = bounded(api::record::decode<Entry>(each).value_or(Entry()));
    if (!entry || entry->kind >= Kind::kWarning || !may_see(reader, *entry)) continue;
    entry->node = node;
    // Only the last occurrence is known to be of the present namespace.
    if (!entry->ns.empty() && !is_own(reader, entry->owner)) {
      entry->time = entry->until;
      entry->count = 1;
      entry->output = std::exchange(entry->last_output, "");
    }
    entry->owner = entry->last_owner = "";
    if (!reader.may_read_logs) entry->output = entry->last_output = "";
    out.push_back(std::move(*entry));
  }
  return out;
}

}  // namespace mk::history
