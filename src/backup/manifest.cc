#include "manifest.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "mk/api/record.h"
#include "mk/base/strings.h"
#include "mk/rt/clock.h"
#include "mk/snapshots/snapshots.h"

namespace mk::backup {
namespace {

constexpr std::int64_t kManifestFormat = 1;

// An entry may come from an object, and its repository becomes a path and a node's permission.
bool is_data_repository(std::string_view name) {
  const auto parts = split(name, '/');
  return parts.size() == 2 && (parts[0] == "volumes" || parts[0] == "images") && !parts[1].empty() &&
         !parts[1].starts_with('.') &&
         parts[1].find_first_not_of(snapshots::kNameCharacters) == std::string_view::npos;
}

}  // namespace

std::string Entry::subject() const {
  if (volume.empty()) return "images of node " + node;
  return claim.empty() ? "volume " + volume : "volume claim " + ns + "/" + claim;
}

api::Json Entry::to_json() const {
  return api::record::encode(*this);
}

Result<Entry> Entry::from_json(const api::Json& json) {
  MK_ASSIGN(Entry out, api::record::decode<Entry>(json));
  if (!is_data_repository(out.repository) || (!out.snapshot.empty() && !restic::is_snapshot_id(out.snapshot)))
    return Error(Reason::kInvalid, "an entry of the backup has no valid repository or snapshot");
  return out;
}

api::Json Manifest::to_json() const {
  api::JsonArray listed;
  for (const Entry& entry : entries) listed.push_back(entry.to_json());
  return api::JsonObject{{"format", kManifestFormat},
                         {"number", number},
                         {"time", time},
                         {"site", site},
                         {"cluster", cluster},
                         {"server", server},
                         {"entries", std::move(listed)},
                         {"omitted", api::record::encode(omitted)},
                         {"notes", api::texts(notes)},
                         {"excluded", api::texts(excluded)}};
}

Result<Manifest> Manifest::from_json(const api::Json& json) {
  if (api::num(json, "format") != kManifestFormat)
    return Error(Reason::kInvalid, "the backup was made by a newer release of mk");
  const auto text = [&json](std::string_view key) { return std::string(api::str(json, key)); };
  Manifest out{api::num(json, "number"),      text("time"), text("site"), text("cluster"), text("server"), {},
               api::strings(json, "excluded")};
  // These only inform, so a kind of a later release must not make the backup unreadable.
  if (!api::record::decode_into(api::list(json, "omitted"), out.omitted)) out.omitted.clear();
  out.notes = api::strings(json, "notes");
  for (const api::Json& each : api::list(json, "entries")) {
    MK_ASSIGN(Entry entry, Entry::from_json(each));
    out.entries.push_back(std::move(entry));
  }
  return out;
}

Manifest Manifest::summary() const {
  Manifest out = *this;
  for (Entry& entry : out.entries) entry.volume_object = entry.claim_object = nullptr;
  return out;
}

std::set<std::size_t> expired_backups(const std::vector<Manifest>& all,
                                      const std::set<std::string>& own_clusters, std::size_t keep) {
  std::set<std::size_t> out;
  if (keep == 0 || all.empty()) return out;
  std::set<std::string> wanted;  // the repositories whose newest consistent snapshot is still to be found
  for (const Entry& entry : all.back().entries) wanted.insert(entry.repository);
  std::size_t own = 0;
  for (std::size_t i = all.size(); i-- > 0;) {
    bool is_needed = false;
    for (const Entry& entry : all[i].entries)
      if (!entry.snapshot.empty() && entry.inconsistency.empty() && wanted.erase(entry.repository) > 0)
        is_needed = true;
    if (own_clusters.contains(all[i].cluster) && ++own > keep && !is_needed) out.insert(i);
  }
  return out;
}

std::vector<std::string> unused_snapshots(const std::vector<restic::Snapshot>& all, const SnapshotUses& uses,
                                          const std::set<std::string>& own_clusters) {
  const auto is_own = [&](const restic::Snapshot& each) {
    return own_clusters.contains(each.tag("cluster"));
  };
  std::set<rt::WallTime> named_times;
  bool has_expired = false;
  for (const restic::Snapshot& each : all) {
    if (!is_own(each) || (!uses.kept.contains(each.id) && !uses.dropped.contains(each.id))) continue;
    named_times.insert(rt::parse_time(each.time).value_or(rt::WallTime::min()));
    has_expired = has_expired || (uses.expires && !uses.kept.contains(each.id));
  }
  std::vector<std::string> out;
  for (const restic::Snapshot& each : all) {
    if (uses.kept.contains(each.id)) continue;
    // Only the snapshot of a staged copy has a parent from another host, which is the base of the same
    // backup.
    const auto parent = std::ranges::find(all, each.parent, &restic::Snapshot::id);
    const bool is_staged = parent != all.end() && parent->host != each.host;
    const bool is_temporary = uses.bases.contains(is_staged ? each.parent : each.id);
    const bool is_outdated =
        has_expired && rt::parse_time(each.time).value_or(rt::WallTime::max()) < *named_times.begin();
    if (uses.dropped.contains(each.id) || (is_own(each) && (is_temporary || is_outdated)))
      out.push_back(each.id);
  }
  return out;
}

}  // namespace mk::backup
