#include "volumes/claim_growth.h"

#include <fmt/core.h>

#include <algorithm>

#include "context/events.h"
#include "mk/api/quantity.h"
#include "mk/api/volume_matching.h"

// The node's part in the growth of a volume, and what its claim tells of that.
namespace mk::kubelet {

using namespace api::volume;

namespace {

constexpr std::string_view kInProgress = "NodeResizeInProgress", kInfeasible = "NodeResizeInfeasible";
constexpr std::string_view kError = "NodeResizeError";

std::int64_t storage(const api::Object& object, std::string_view field) {
  const auto quantity = api::Quantity::parse(api::str(object.json(), field));
  return quantity.ok() ? quantity->value() : 0;
}

bool tells_of_growth(std::string_view condition) {
  return condition == "Resizing" || condition == "FileSystemResizePending" ||
         condition == "ControllerResizeError" || condition == kError;
}

JsonObject growth_state(std::string_view state) {
  return {{"allocatedResourceStatuses", JsonObject{{"storage", text(state)}}}};
}

// The resizer accepts a lower request only after "infeasible". So a repeated error counts as that once the
// user has changed the request.
bool is_infeasible(RpcCode code, const api::Object& claim, std::int64_t bytes) {
  if (code == RpcCode::kInvalidArgument || code == RpcCode::kOutOfRange || code == RpcCode::kNotFound)
    return true;
  const auto& conditions = api::list(claim.json(), "status.conditions");
  const auto is_error = [](const Json& condition) { return api::str(condition, "type") == kError; };
  return storage(claim, "spec.resources.requests.storage") != bytes &&
         std::any_of(conditions.begin(), conditions.end(), is_error);
}

// The first node to grow a shared volume completes the claim, and the others still have to grow their mounts.
bool grows_on_every_node(const api::Object& claim) {
  const auto& modes = api::list(claim.json(), "spec.accessModes");
  return std::find(modes.begin(), modes.end(), "ReadWriteMany") != modes.end() &&
         !api::object(claim.json(), "metadata.annotations")
              .contains("volume.kubernetes.io/node-expansion-not-required");
}

JsonObject failed_status(const api::Object& claim, const Error& error, bool infeasible, rt::WallTime now) {
  JsonArray conditions;
  for (const Json& condition : api::list(claim.json(), "status.conditions"))
    if (api::str(condition, "type") != kError) conditions.push_back(condition);
  conditions.push_back(JsonObject{{"type", text(kError)},
                                  {"status", "True"},
                                  {"lastTransitionTime", text(rt::format_time(now))},
                                  {"message", text("failed to expand pvc with " + error.message())}});
  JsonObject out = infeasible ? growth_state(kInfeasible) : JsonObject();
  out["conditions"] = std::move(conditions);
  return out;
}

JsonObject grown_status(const api::Object& claim, const api::Object& persistent) {
  JsonArray conditions;
  for (const Json& condition : api::list(claim.json(), "status.conditions"))
    if (!tells_of_growth(api::str(condition, "type"))) conditions.push_back(condition);
  const auto size = api::str(persistent.json(), "spec.capacity.storage");
  return {{"capacity", JsonObject{{"storage", text(size)}}},
          {"conditions", std::move(conditions)},
          {"allocatedResourceStatuses", nullptr}};
}

rt::Task<Result<void>> tell_claim(client::Client& client, api::Key claim, JsonObject status) {
  Json change = JsonObject{{"status", std::move(status)}};
  auto told = co_await client.patch(kClaims, claim, "status", client::PatchType::kMerge, std::move(change),
                                    client::WriteOptions());
  if (!told.ok()) co_return std::move(told).error();
  co_return ok();
}

}  // namespace

rt::Task<Result<void>> grow_with_claim(VolumeContext& context, Volume& volume, VolumeSource source,
                                       Grow grow) {
  const api::Object &persistent = source.persistent, &claim = source.claim;
  const auto bytes = storage(persistent, "spec.capacity.storage"),
             claimed = storage(claim, "status.capacity.storage");
  const auto state = api::str(claim.json(), "status.allocatedResourceStatuses.storage");
  if (volume.size == 0) volume.size = claimed;
  // Else it is done, its driver's controller is still at it, or has to find another size.
  const bool due = bytes > claimed && state != kInfeasible && !state.starts_with("ControllerResize");
  const bool follows = bytes <= claimed && bytes > volume.size && grows_on_every_node(claim);
  if (volume.read_only || (!due && !follows)) co_return ok();
  if (due && state != kInProgress)
    MK_CO_TRY(co_await tell_claim(context.client, claim.key(), growth_state(kInProgress)));
  const std::string_view name = persistent.name();
  const Json& pod = source.pod.json();
  const PluginReply reply = co_await grow(bytes);
  if (!reply.answer.ok()) {
    const Error& error = reply.answer.error();
    context.events.pod(
        pod, "Warning", "VolumeResizeFailed",
        fmt::format("NodeExpandVolume.NodeExpandVolume failed for volume \"{}\": {}", name, error.message()));
    // The pod runs on with what it has.
    if (!due || !reply.failed_for_certain()) co_return ok();
    const bool infeasible = is_infeasible(reply.code, claim, bytes);
    co_return co_await tell_claim(context.client, claim.key(),
                                  failed_status(claim, error, infeasible, context.clock.now()));
  }
  volume.size = bytes;
  if (due) MK_CO_TRY(co_await tell_claim(context.client, claim.key(), grown_status(claim, persistent)));
  context.events.pod(pod, "Normal", "FileSystemResizeSuccessful",
                     fmt::format("MountVolume.NodeExpandVolume succeeded for volume \"{}\"", name));
  co_return ok();
}

}  // namespace mk::kubelet
