#include "mk/volumes/operation.h"

#include <fmt/core.h>

#include "mk/api/conditions.h"
#include "mk/api/record.h"
#include "mk/rt/clock.h"

namespace mk::volumes {
namespace {

constexpr std::size_t kSpecTextMax = 253;  // as the name of an object

}  // namespace

Result<void> OperationSpec::check() const {
  for (const api::Json given = api::record::encode(*this); const auto& [name, value] : given.get_object())
    if (value.is_string() && value.get_string().size() > kSpecTextMax)
      return Error(Reason::kInvalid,
                   fmt::format("{} may have at most {} bytes", std::string(name), kSpecTextMax));
  OperationSpec used{.type = type, .ns = ns, .claim = claim, .node = node, .skips_checks = skips_checks};
  if (is_move()) {
    if (ns.empty() || claim.empty() || node.empty() || used != *this)
      return Error(Reason::kInvalid, "a move takes a namespace, a claim and a node, and nothing else");
    return ok();
  }
  if (!node.empty()) return Error(Reason::kInvalid, "only a move and `mk backup restore --node` take a node");
  if (type == OperationType::kRestore ? !trash_entry.empty() : number != 0 || !until.empty())
    return Error(Reason::kInvalid,
                 "only a restore selects a backup, and only an undelete an entry of the trash");
  if (is_partial && type != OperationType::kRestore)
    return Error(Reason::kInvalid, "only a restore can be partial");
  if (trash_entry.empty() ? ns.empty() : !ns.empty() || !claim.empty())
    return Error(Reason::kInvalid, "name a namespace, a namespace and a claim, or an entry of the trash");
  if (!to_claim.empty() && claim.empty() && trash_entry.empty())
    return Error(Reason::kInvalid, "only a single claim can get another name");
  if (in_place && !(to_ns + to_claim).empty())
    return Error(Reason::kInvalid, "a claim that is replaced in place cannot get another name");
  if (const auto time = rt::parse_time(until); !until.empty() && (!time || rt::format_time(*time) != until))
    return Error(Reason::kInvalid, "until must be a time in UTC, such as 2027-03-01T13:00:00Z");
  return ok();
}

Result<Operation> read_operation(const api::Object& object) {
  Operation out{
      .name = std::string(object.name()), .uid = std::string(object.uid()), .is_deleted = object.deleting()};
  MK_ASSIGN(out.spec, api::record::decode<OperationSpec>(api::object(object.json(), "spec")));
  MK_ASSIGN(out.status, api::record::decode<OperationStatus>(api::object(object.json(), "status")));
  out.progress = api::str(object.json(), "status.progress");
  return out;
}

api::Object with_status(const api::Object& object, const OperationStatus& status, std::string_view now,
                        std::string_view progress) {
  api::Json out = object.json();
  api::JsonArray conditions;
  for (const auto& [type, holds] : {std::pair("Complete", status.phase == Phase::kSucceeded),
                                    std::pair("Failed", status.phase > Phase::kSucceeded)}) {
    const api::Json* before = api::find_condition(out, type);
    const bool is_unchanged = before != nullptr && api::condition_holds(out, type) == holds;
    conditions.push_back(api::JsonObject{
        {"type", type},
        {"status", holds ? "True" : "False"},
        {"reason", api::record::encode(status.phase)},
        {"message", status.message},
        {"lastTransitionTime", api::text(is_unchanged ? api::str(*before, "lastTransitionTime") : now)}});
  }
  api::set(out, "status", api::record::encode(status));
  api::set(out, "status.conditions", std::move(conditions));
  const auto copied =
      std::ranges::count_if(status.items, [](const Item& each) { return each.stage >= Stage::kCopied; });
  if (status.phase == Phase::kCopying || !progress.empty())
    api::set(out, "status.progress",
             api::text(progress.empty() ? fmt::format("{} of {} volumes", copied, status.items.size())
                                        : progress));
  return api::Object(std::move(out));
}

std::string cancel_command(std::string_view operation) {
  return fmt::format("mk kubectl delete volumeoperation {}", operation);
}

}  // namespace mk::volumes
