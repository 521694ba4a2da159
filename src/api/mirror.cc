#include "mk/api/mirror.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/quantity.h"
#include "mk/api/volume_matching.h"
#include "mk/base/ids.h"
#include "mk/base/ip.h"

namespace mk::api::mirror {
namespace {

constexpr std::size_t kRecordBytesMax = 4096, kIdDigits = 12, kKeyDigits = 64;

bool is_hex_or_empty(std::string_view text, std::size_t digits) {
  return text.empty() ||
         (text.size() == digits && text.find_first_not_of("0123456789abcdef") == std::string_view::npos);
}

bool is_valid_copy(const Copy& copy) {
  return copy.node.empty() == copy.id.empty() && is_hex_or_empty(copy.id, kIdDigits) &&
         is_hex_or_empty(copy.key, kKeyDigits) && (copy.address.empty() || IpAddress::parse(copy.address)) &&
         (!copy.node.empty() || copy.state == State::kOutdated);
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
  return to_json(api::record::encode(record));
}

Header header_of(std::string_view text) {
  Header out;
  // The version is read first, so it counts even if the rest is malformed.
  if (const auto json = parse_json(text); json.ok()) record::decode_into(*json, out);
  return out;
}

std::optional<Record> parse_record(std::string_view text) {
  if (text.empty() || text.size() > kRecordBytesMax) return std::nullopt;
  const auto json = parse_json(text, 4);
  Record out;
  if (!json.ok() || !record::decode_into(*json, out) || out.version != kVersion) return std::nullopt;
  const auto& [first, second] = out.copies;
  if (!is_valid_copy(first) || !is_valid_copy(second) || first.node == second.node || out.slot < 0 ||
      out.slot > kVolumesMax || out.sequence < 0 || out.sequence == INT64_MAX)
    return std::nullopt;
  for (Copy& copy : out.copies) copy.report.percent = std::clamp(copy.report.percent, -1, 100);
  const auto primary = out.index_of(out.primary);
  const bool is_valid = out.primary.empty() ? first.is_current() || second.is_current()
                                            : primary && out.copies[*primary].is_current();
  return is_valid ? std::optional(std::move(out)) : std::nullopt;
}

std::optional<Record> record_of(const Object& volume) {
  if (!volume || !volume.label(volume::kLocalPathNode).empty()) return std::nullopt;
  return parse_record(volume.annotation(kRecord));
}

Object with_record(const Object& volume, const Record& record) {
  if (header_of(volume.annotation(kRecord)).is_later()) return volume;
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
    return std::string(record::name_of(copy.report.disk));
  return copy.is_current() ? "Current" : "Outdated";
}

}  // namespace mk::api::mirror
