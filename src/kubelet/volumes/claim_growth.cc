#include "volumes/claim_growth.h"

#include <fmt/core.h>

#include <algorithm>

#include "context/events.h"
#include "mk/api/quantity.h"
#include "mk/api/volume_matching.h"
#include "view/owned.h"

// The node's part in the growth of a volume, and what its claim tells of that.
namespace mk::kubelet {

using namespace api::volume;

namespace {

constexpr std::string_view kInProgress = "NodeResizeInProgress", kInfeasible = "NodeResizeInfeasible";
using Claim = corev1::PersistentVolumeClaim;
using ClaimStatus = api::Editor<corev1::PersistentVolumeClaimStatus>;
using ClaimCondition = corev1::PersistentVolumeClaimConditionType;

std::int64_t storage(ResourceList amounts) {
  return amount_in(amounts, "storage");
}

bool tells_of_growth(api::Enum<ClaimCondition> type) {
  return type == ClaimCondition::kResizing || type == ClaimCondition::kFileSystemResizePending ||
         type == ClaimCondition::kControllerResizeError || type == ClaimCondition::kNodeResizeError;
}

// The resizer accepts a lower request only after "infeasible". So a repeated error counts as that once the
// user has changed the request.
bool is_infeasible(RpcCode code, Claim claim, std::int64_t bytes) {
  if (code == RpcCode::kInvalidArgument || code == RpcCode::kOutOfRange || code == RpcCode::kNotFound)
    return true;
  return storage(claim.spec().resources().requests()) != bytes &&
         api::condition_of(claim.status().conditions(), ClaimCondition::kNodeResizeError);
}

// The first node to grow a shared volume completes the claim, and the others still have to grow their mounts.
bool grows_on_every_node(Claim claim) {
  return claim.spec().access_modes().contains(corev1::PersistentVolumeAccessMode::kReadWriteMany) &&
         !claim.metadata().annotations().contains("volume.kubernetes.io/node-expansion-not-required");
}

Json growing_patch() {
  api::Draft<Claim> out;
  out.status().allocated_resource_statuses()["storage"].set(kInProgress);
  return out.patch();
}

Json failed_patch(Claim claim, const Error& error, bool infeasible, rt::WallTime now) {
  api::Draft<Claim> out;
  const ClaimStatus status = out.status();
  for (const auto condition : claim.status().conditions())
    if (condition.type() != ClaimCondition::kNodeResizeError) status.conditions().append().set(condition);
  const auto failure = status.conditions().append();
  failure.type().set(ClaimCondition::kNodeResizeError);
  failure.status().set(corev1::ConditionStatus::kTrue);
  failure.last_transition_time().set(rt::format_time(now));
  failure.message().set("failed to expand pvc with " + error.message());
  if (infeasible) status.allocated_resource_statuses()["storage"].set(kInfeasible);
  return out.patch();
}

Json grown_patch(Claim claim, const api::Quantity& size) {
  api::Draft<Claim> out;
  const ClaimStatus status = out.status();
  status.conditions().clear();
  for (const auto condition : claim.status().conditions())
    if (!tells_of_growth(condition.type())) status.conditions().append().set(condition);
  status.capacity()["storage"].set(size);
  status.allocated_resource_statuses().set_null();
  return out.patch();
}

rt::Task<Result<void>> tell_claim(client::Client& client, api::Key claim, Json change) {
  auto told = co_await client.patch(kClaims, claim, "status", client::PatchType::kMerge, std::move(change),
                                    client::WriteOptions());
  if (!told.ok()) co_return std::move(told).error();
  co_return ok();
}

}  // namespace

rt::Task<Result<void>> grow_with_claim(VolumeContext& context, Volume& volume, VolumeSource source,
                                       Grow grow) {
  const api::Object &persistent = source.persistent, &claim = source.claim;
  const auto size =
      corev1::PersistentVolume(persistent).spec().capacity()["storage"].value_or(api::Quantity());
  const auto bytes = size.value(), claimed = storage(Claim(claim).status().capacity());
  const auto state = Claim(claim).status().allocated_resource_statuses()["storage"];
  if (volume.size == 0) volume.size = claimed;
  // Else it is done, its driver's controller is still at it, or has to find another size.
  const bool due = bytes > claimed && state != kInfeasible && !state.starts_with("ControllerResize");
  const bool follows = bytes <= claimed && bytes > volume.size && grows_on_every_node(claim);
  if (volume.read_only || (!due && !follows)) co_return ok();
  if (due && state != kInProgress)
    MK_CO_TRY(co_await tell_claim(context.client, claim.key(), growing_patch()));
  const std::string_view name = persistent.name();
  const corev1::Pod pod = source.pod;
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
                                  failed_patch(claim, error, infeasible, context.clock.now()));
  }
  volume.size = bytes;
  if (due) MK_CO_TRY(co_await tell_claim(context.client, claim.key(), grown_patch(claim, size)));
  context.events.pod(pod, "Normal", "FileSystemResizeSuccessful",
                     fmt::format("MountVolume.NodeExpandVolume succeeded for volume \"{}\"", name));
  co_return ok();
}

}  // namespace mk::kubelet
