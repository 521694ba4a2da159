#include "destination/manifest.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "mk/base/strings.h"
#include "mk/snapshots/snapshots.h"

namespace mk::backup {
namespace {

constexpr std::int64_t kManifestFormat = 1;

// A manifest must read back as it was written, so no reader may have to derive a cause.
api::Json encode_with_causes(std::vector<Entry> entries) {
  for (Entry& each : entries)
    if (each.cause == ErrorCause::kNone && !(each.error + each.inconsistency).empty())
      each.cause = ErrorCause::kOther;
  return api::record::encode(entries);
}

}  // namespace

// An entry may come from an object, and its repository becomes a path and a node's permission.
bool is_data_repository(std::string_view name) {
  const auto parts = split(name, '/');
  return parts.size() == 2 && (parts[0] == "volumes" || parts[0] == "images") && !parts[1].empty() &&
         !parts[1].starts_with('.') &&
         parts[1].find_first_not_of(snapshots::kNameCharacters) == std::string_view::npos;
}

void Entry::fail(const Error& why) {
  error = why.message();
  cause = restic::cause_of(why);
  summary.clear();
}

std::string Entry::subject() const {
  if (volume.empty()) return "images of node " + node;
  return claim.empty() ? "volume " + volume : "volume claim " + ns + "/" + claim;
}

api::Json Entry::to_json() const {
  return api::record::encode(*this);
}

Result<Entry> Entry::from_json(const api::Json& json) {
  MK_ASSIGN(Entry out, api::record::decode<Entry>(restic::with_known_cause(json)));
  if (!is_data_repository(out.repository) || (!out.snapshot.empty() && !restic::is_snapshot_id(out.snapshot)))
    return Error(Reason::kInvalid, "an entry of the backup has no valid repository or snapshot");
  return out;
}

api::Json Manifest::to_json() const {
  return api::JsonObject{{"format", kManifestFormat},
                         {"number", number},
                         {"time", time},
                         {"site", site},
                         {"cluster", cluster},
                         {"server", server},
                         {"entries", encode_with_causes(entries)},
                         {"omitted", api::record::encode(omitted)},
                         {"unsaved", api::record::encode(unsaved)},
                         {"inventory", api::record::encode(inventory)},
                         {"risks", api::texts(risks)},
                         {"excluded", api::texts(excluded)},
                         {"deleted", encode_with_causes(deleted)}};
}

Result<Manifest> Manifest::from_json(const api::Json& json) {
  if (api::num(json, "format") != kManifestFormat)
    return Error(Reason::kInvalid, "the backup was made by a newer release of mk");
  const auto text = [&json](std::string_view key) { return std::string(api::str(json, key)); };
  Manifest out{api::num(json, "number"),      text("time"), text("site"), text("cluster"), text("server"), {},
               api::strings(json, "excluded")};
  // These only inform, so a kind of a later release must not make the backup unreadable.
  if (!api::record::decode_into(api::list(json, "omitted"), out.omitted)) out.omitted.clear();
  if (!api::record::decode_into(api::list(json, "unsaved"), out.unsaved)) out.unsaved.clear();
  if (!api::record::decode_into(api::list(json, "inventory"), out.inventory)) out.inventory.clear();
  out.risks = api::strings(json, "risks");
  for (const auto& [key, list] : {std::pair("entries", &out.entries), std::pair("deleted", &out.deleted)})
    for (const api::Json& each : api::list(json, key)) {
      MK_ASSIGN(list->emplace_back(), Entry::from_json(each));
    }
  return out;
}

std::int64_t Manifest::problems() const {
  const auto is_flawed = [](const Entry& each) { return !each.error.empty() || !each.inconsistency.empty(); };
  return std::ranges::count_if(entries, is_flawed) +
         std::ranges::count(omitted, Omission::Kind::kNotIncluded, &Omission::kind) + std::ssize(unsaved);
}

Manifest Manifest::summary() const {
  Manifest out = *this;
  out.inventory = {};
  for (auto* list : {&out.entries, &out.deleted})
    for (Entry& entry : *list) entry.volume_object = entry.claim_object = nullptr;
  return out;
}

std::vector<api::Json> summarize_entries(std::vector<Entry> entries) {
  const api::Json all = encode_with_causes(Manifest{.entries = std::move(entries)}.summary().entries);
  return {all.as_array().begin(), all.as_array().end()};
}

std::vector<const Entry*> Manifest::copies() const {
  std::vector<const Entry*> out;
  for (const auto* list : {&entries, &deleted})
    for (const Entry& entry : *list)
      if (!entry.snapshot.empty()) out.push_back(&entry);
  return out;
}

// The name of a node may have dots, but the uid that follows it has none.
std::string first_generation(const std::string& repository) {
  const auto dot = repository.rfind('.');
  return dot != std::string::npos && parse_int(repository.substr(dot + 1)) ? repository.substr(0, dot)
                                                                           : repository;
}

namespace {

constexpr std::size_t kGenerationsInEpoch = 1000;

std::size_t generation_of(const std::string& repository) {
  const std::string first = first_generation(repository);
  const std::int64_t number =
      first == repository ? 1 : parse_int(repository.substr(first.size() + 1)).value_or(1);
  return static_cast<std::size_t>(std::clamp<std::int64_t>(number, 1, INT32_MAX));
}

}  // namespace

std::string next_generation(const std::string& repository) {
  return first_generation(repository) + "." + std::to_string(generation_of(repository) + 1);
}

std::size_t epoch_of(const std::string& repository) {
  return generation_of(repository) / kGenerationsInEpoch;
}

std::string in_epoch(const std::string& repository, std::size_t epoch) {
  if (epoch_of(repository) >= epoch) return repository;
  return first_generation(repository) + "." + std::to_string(epoch * kGenerationsInEpoch);
}

}  // namespace mk::backup
