#include "mk/api/volume_hold.h"

#include "mk/api/mirror.h"
#include "mk/api/record.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"

namespace mk::api::volume {
namespace {

constexpr std::int64_t kHoldVersion = 1;
constexpr std::string_view kRestore = "mk.io/restore", kMoveFrom = "mk.io/move-from",
                           kMoveTo = "mk.io/move-to";
constexpr std::string_view kRestoreFrom = "mk.io/restore-from", kRequestedIn = "mk.io/requested-in-cluster";

Hold released_hold(const Object& volume) {
  Hold out{.from = std::string(volume.annotation(kMoveFrom)), .to = std::string(volume.annotation(kMoveTo))};
  if (const auto mode = volume.annotation(kRestore);
      !mode.empty() && !record::decode_into(text(mode), out.mode))
    out.mode = HoldMode::kUnknown;
  out.is_on_new_machine = out.mode == HoldMode::kIfMissing && !volume.label(kLocalPathNode).empty() &&
                          !out.from.empty() && out.to.empty();
  return out;
}

}  // namespace

Hold hold_of(const Object& volume) {
  if (volume.annotation(kOperation).empty()) return released_hold(volume);
  const auto json = parse_json(volume.annotation(kOperation), charged_data());
  Hold out;
  if (!json.ok() || num(*json, "version") != kHoldVersion || !record::decode_into(*json, out))
    return {.mode = HoldMode::kUnknown};
  out.is_withdrawn = out.mode != HoldMode::kNone && volume.annotation(kRestore).empty();
  return out;
}

Object with_hold(const Object& volume, const Hold& hold) {
  Draft<corev1::PersistentVolume> out(volume);
  const auto write = [&out](std::string_view key, std::string_view value) {
    const auto annotation = out.metadata().annotations()[key];
    value.empty() ? annotation.erase() : annotation.set(value);
  };
  Json json = record::encode(hold);
  set(json, "version", kHoldVersion);
  write(kOperation, hold.uid.empty() ? "" : to_json(json));
  // v1.37.3+mk.5 cancels an operation whose volume lacks this annotation.
  write(kRestore, hold.mode == HoldMode::kNone || hold.is_withdrawn ? "" : record::name_of(hold.mode));
  write(kMoveFrom, hold.from);
  write(kMoveTo, hold.to);
  // After a restore, the source of the last move may have newer data than the volume.
  if (hold.mode != HoldMode::kNone) write(kFormerNode, hold.mode == HoldMode::kMove ? hold.from : "");
  write(kRestoreFrom, "");
  write(kRequestedIn, "");
  return out.finish();
}

bool has_moved(const Object& volume) {
  return mirror::record_of(volume) || data_node(volume) == hold_of(volume).to;
}

ReleasedRequest released_request_of(const Object& volume) {
  return {std::string(volume.annotation(kRestoreFrom)), std::string(volume.annotation(kRequestedIn))};
}

}  // namespace mk::api::volume
