#include "mk/api/mirror.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/array.hpp>

#include "mk/api/quantity.h"
#include "mk/api/volume_matching.h"
#include "mk/base/ids.h"
#include "mk/base/ip.h"

namespace mk::api::mirror {
namespace {

constexpr std::array<std::string_view, 5> kStateNames{"Current", "Outdated", "Fenced", "Waiting", "Joining"};
constexpr std::array<std::string_view, 7> kDiskNames{"",           "Missing",  "Failed", "Inconsistent",
                                                     "Consistent", "UpToDate", "Removed"};
constexpr std::size_t kRecordBytesMax = 4096, kIdDigits = 12, kKeyDigits = 64;

template <class Enum>
std::optional<Enum> enum_named(const auto& names, std::string_view name) {
  const auto found = std::ranges::find(names, name);
  return found == names.end() ? std::nullopt : std::optional(static_cast<Enum>(found - names.begin()));
}

bool is_hex_or_empty(std::string_view text, std::size_t digits) {
  return text.empty() ||
         (text.size() == digits && text.find_first_not_of("0123456789abcdef") == std::string_view::npos);
}

Json copy_json(const Copy& copy) {
  JsonObject out;
  for (const auto& [name, value] : std::initializer_list<std::pair<const char*, std::string_view>>{
           {"node", copy.node},
           {"id", copy.id},
           {"state", kStateNames[static_cast<std::size_t>(copy.state)]},
           {"since", copy.since},
           {"key", copy.key},
           {"address", copy.address},
           {"disk", kDiskNames[static_cast<std::size_t>(copy.report.disk)]},
           {"problem", copy.report.problem}})
    if (!value.empty()) out[name] = text(value);
  if (copy.report.percent >= 0) out["percent"] = copy.report.percent;
  return out;
}

std::optional<Copy> parse_copy(const Json& json) {
  const auto state = enum_named<State>(kStateNames, str(json, "state"));
  const auto disk = enum_named<Disk>(kDiskNames, str(json, "disk"));
  if (!state || !disk) return std::nullopt;
  const auto field = [&json](std::string_view name) { return std::string(str(json, name)); };
  const int percent = static_cast<int>(std::clamp<std::int64_t>(num(json, "percent", -1), -1, 100));
  Copy out{field("node"),
           field("id"),
           *state,
           field("since"),
           field("key"),
           field("address"),
           {*disk, percent, field("problem")}};
  const bool is_valid = out.node.empty() == out.id.empty() && is_hex_or_empty(out.id, kIdDigits) &&
                        is_hex_or_empty(out.key, kKeyDigits) &&
                        (out.address.empty() || IpAddress::parse(out.address)) &&
                        (!out.node.empty() || out.state == State::kOutdated);
  return is_valid ? std::optional(std::move(out)) : std::nullopt;
}

}  // namespace

std::optional<std::size_t> Record::index_of(std::string_view node) const {
  for (std::size_t i = 0; i < copies.size(); ++i)
    if (!node.empty() && copies[i].node == node) return i;
  return std::nullopt;
}

std::vector<std::string> Record::usable_nodes() const {
  if (!primary.empty()) return {primary};
  std::vector<std::string> out;
  for (const Copy& copy : copies)
    if (copy.is_current()) out.push_back(copy.node);
  return out;
}

std::string to_text(const Record& record) {
  return to_json(JsonObject{{"slot", record.slot},
                            {"sequence", record.sequence},
                            {"primary", record.primary},
                            {"bytes", record.bytes},
                            {"copies", JsonArray{copy_json(record.copies[0]), copy_json(record.copies[1])}}});
}

std::optional<Record> parse_record(std::string_view text) {
  if (text.empty() || text.size() > kRecordBytesMax) return std::nullopt;
  const auto json = parse_json(text, 4);
  if (!json.ok() || list(*json, "copies").size() != 2) return std::nullopt;
  const auto first = parse_copy(list(*json, "copies")[0]), second = parse_copy(list(*json, "copies")[1]);
  const std::int64_t slot = num(*json, "slot"), sequence = num(*json, "sequence");
  if (!first || !second || first->node == second->node || slot < 0 || slot > kVolumesMax || sequence < 0 ||
      sequence == INT64_MAX)
    return std::nullopt;
  Record out{static_cast<int>(slot), sequence, std::string(str(*json, "primary")), num(*json, "bytes"),
             std::array{*first, *second}};
  const auto primary = out.index_of(out.primary);
  const bool is_valid = out.primary.empty() ? first->is_current() || second->is_current()
                                            : primary && out.copies[*primary].is_current();
  return is_valid ? std::optional(std::move(out)) : std::nullopt;
}

std::optional<Record> record_of(const Object& volume) {
  if (!volume || !volume.label(volume::kLocalPathNode).empty()) return std::nullopt;
  return parse_record(volume.annotation(kRecord));
}

Object with_record(const Object& volume, const Record& record) {
  Draft<corev1::PersistentVolume> out(volume);
  out.metadata().annotations()[kRecord].set(to_text(record));
  for (std::size_t i = 0; i < kNodeLabels.size(); ++i) {
    const auto label = out.metadata().labels()[kNodeLabels[i]];
    record.copies[i].node.empty() ? label.erase() : label.set(record.copies[i].node);
  }
  return out.finish();
}

Copy new_copy(std::string_view node) {
  return {std::string(node), random_token(kIdDigits)};
}

Record new_record(std::string_view node) {
  Record out;
  out.copies[0] = new_copy(node);
  out.copies[0].state = State::kCurrent;
  return out;
}

Object as_mirrored(const Object& volume) {
  using namespace api::volume;
  Draft<corev1::PersistentVolume> out(volume);
  const auto metadata = out.metadata();
  metadata.labels()[kLocalPathNode].erase();
  for (const std::string_view key : {kLocalPathData, kLocalPathFolder, kLocalPathQuota})
    metadata.annotations()[key].erase();
  metadata.annotations()[kProvisionedBy].set(kProvisioner);
  metadata.finalizers().clear();
  metadata.finalizers().append().set(kRecord);
  for (const auto name : corev1::PersistentVolume(volume).metadata().finalizers())
    if (name != kLocalPathFinalizer && name != kRecord) metadata.finalizers().append().set(name);
  out.spec().host_path().erase();
  out.spec().local().path().set(fmt::format("{}/{}/data", kMountRoot, volume.name()));
  return out.finish();
}

bool may_write(const Record& before, const Record& after, std::string_view node) {
  const auto index = before.index_of(node);
  if (!index || after.sequence != before.sequence + 1) return false;
  const Copy &own = before.copies[*index], &peer = before.copies[1 - *index], &written = after.copies[*index];
  Record allowed = before;
  allowed.sequence = after.sequence;
  Copy &new_own = allowed.copies[*index], &new_peer = allowed.copies[1 - *index];
  new_own.address = written.address;
  new_own.report = written.report;
  if (own.key.empty() || !own.is_needed()) new_own.key = written.key;
  if ((own.state == State::kFenced && written.state == State::kOutdated) ||
      (own.state == State::kOutdated && written.state == State::kWaiting))
    new_own.state = written.state;
  if (!own.is_current()) return after == allowed;
  allowed.bytes = after.bytes;
  if (peer.state != State::kFenced) {
    new_peer.state = after.copies[1 - *index].state;
    new_peer.since = after.copies[1 - *index].since;
  }
  const bool is_taken = !before.primary.empty() && before.primary != node && new_peer.state != State::kFenced;
  if (!is_taken && (after.primary.empty() || after.primary == node)) allowed.primary = after.primary;
  return after == allowed;
}

Result<Record> recovered(Record record, std::string_view node) {
  const auto index = record.index_of(node);
  if (!index) return Error(Reason::kNotFound, fmt::format("node {} has no copy of the volume", node));
  Copy& kept = record.copies[*index];
  if (kept.state == State::kFenced)
    return Error(Reason::kConflict,
                 fmt::format("node {} has not released its copy yet; start mk there first", node));
  if (kept.report.disk != Disk::kConsistent && kept.report.disk != Disk::kUpToDate)
    return Error(Reason::kConflict,
                 fmt::format("the copy on node {} is missing or incomplete; restore a backup instead", node));
  kept.state = State::kCurrent;
  kept.since.clear();
  record.copies[1 - *index] = {};
  if (record.primary != node) record.primary.clear();
  return record;
}

Record after_reset(Record record) {
  for (Copy& copy : record.copies)
    if (!copy.node.empty() && !copy.is_current()) copy.state = State::kJoining;
  return record;
}

std::int64_t device_bytes(const Object& volume) {
  constexpr std::int64_t kMiB = 1 << 20, kBytesMin = 32 * kMiB;
  const auto capacity = corev1::PersistentVolume(volume).spec().capacity()["storage"].value_or(Quantity());
  return (std::clamp(capacity.value(), kBytesMin, kBytesMax) + kMiB - 1) / kMiB * kMiB;
}

std::string describe(const Copy& copy) {
  if (copy.report.percent >= 0) return fmt::format("Syncing {}%", copy.report.percent);
  if (copy.report.disk == Disk::kMissing || copy.report.disk == Disk::kFailed)
    return std::string(kDiskNames[static_cast<std::size_t>(copy.report.disk)]);
  return copy.is_current() ? "Current" : "Outdated";
}

}  // namespace mk::api::mirror
