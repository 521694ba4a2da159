#include "manifests/reconciler.h"

#include <fmt/format.h>

#include <algorithm>

#include "manifests/pruning.h"
#include "mk/base/strings.h"
#include "mk/rt/contain.h"

namespace mk::node {
namespace {

using Content = ManifestFile::Content;

// A pod that starts must already find its new configuration.
enum class Stage { kCarriers, kOthers, kWorkloads };

Stage stage_of(const api::Gvk& gvk) {
  if (gvk.kind == "Namespace" || gvk.kind == "CustomResourceDefinition") return Stage::kCarriers;
  return gvk.kind == "Pod" || gvk.group == "apps" || gvk.group == "batch" ? Stage::kWorkloads
                                                                          : Stage::kOthers;
}

rt::Task<Result<void>> dry_run_file(Applier& applier, const ManifestFile& file) {
  for (const Manifest& each : file.manifests) MK_CO_TRY(co_await applier.dry_run(each));
  co_return ok();
}

// Two different forms of one object would replace each other at each start.
rt::Task<FileErrors> find_contradictions(Applier& applier, const ManifestSet& set) {
  FileErrors out;
  std::map<std::string, std::pair<std::string, const api::Json*>> first;
  for (const auto& [path, file] : set.files)
    for (const Manifest& each : file.manifests) {
      const RecordedObject object = co_await applier.recorded(each);
      const auto& [other, content] = first.try_emplace(object.identity(), path, &each.object).first->second;
      if (*content != each.object)
        out.emplace(path, fmt::format("{} {}: {} has it too, with other content", each.gvk.kind,
                                      each.key.str(), other));
    }
  co_return out;
}

Result<void> check_not_from_source(const ManifestFile& file, const Records& records) {
  Declared declared;
  for (const Manifest& each : file.manifests) declared.add(each);
  for (auto at = records.lower_bound(std::string(kSourceKeyPrefix)); at != records.end(); ++at) {
    if (!at->first.starts_with(kSourceKeyPrefix)) break;
    for (const std::string& object : at->second.objects)
      if (declared.has(object)) return Error(Reason::kInvalid, object + ": the source has it too");
  }
  return ok();
}

FileErrors redacted(FileErrors errors, const ManifestSet& set) {
  constexpr std::size_t kErrorMax = 500;
  for (auto& [path, error] : errors)
    error = excerpt(replace_all(set.values.redact(error), "\n", " "), kErrorMax);
  return errors;
}

}  // namespace

std::string first_error(const FileErrors& errors) {
  if (errors.empty()) return "";
  const auto& [path, error] = *errors.begin();
  return path.empty() ? error : excerpt(path) + ": " + error;
}

std::string Reconciler::key_of(const std::string& path) const {
  constexpr std::size_t kKeyMax = 253;
  return (std::string(origin_.is_source() ? kSourceKeyPrefix : "") + record_key(path)).substr(0, kKeyMax);
}

void Reconciler::name_records(const ManifestSet& set, const Records& records) {
  paths_.clear();
  for (const auto& [key, record] : records)
    if (origin_.is_source() && key.starts_with(kSourceKeyPrefix)) paths_[key] = path_of_source_key(key);
  for (const auto& [path, file] : set.files) paths_[key_of(path)] = path;
}

// Compares a file with what it had before, which shows a download that has failed.
Result<void> Reconciler::check_history(const ManifestFile& file, const AppliedFile& earlier) const {
  if (earlier.objects.empty()) return ok();
  if (file.content == Content::kOther)
    return Error(Reason::kInvalid, "the file had objects, and is no manifest now");
  if (origin_.is_source() && file.manifests.empty())
    return Error(Reason::kInvalid, "the file had objects, and is empty now; to delete them, remove the file");
  if (origin_.is_source()) return ok();
  // The last object of such a file may have lost fields too.
  if (file.manifests.empty() || !file.ends_within_line) return ok();
  Declared present;
  for (const Manifest& each : file.manifests) present.add(each);
  for (const std::string& each : earlier.objects)
    if (!present.has(each))
      return Error(Reason::kInvalid, "the file seems cut off, because it ends within a line and lacks " +
                                         each + "; if it is complete, end it with a line break");
  return ok();
}

rt::Task<FileErrors> Reconciler::check_set(const ManifestSet& set, const Records& records) {
  Applier applier(admin_, set);
  FileErrors out = co_await find_contradictions(applier, set);
  if (origin_.is_source() && !set.has_objects()) out.emplace("", "it has no object");
  for (const auto& [path, file] : set.files) {
    Result<void> checked = file.error.empty() ? ok() : Error(Reason::kInvalid, file.error);
    if (const auto earlier = records.find(key_of(path)); checked.ok() && earlier != records.end())
      checked = check_history(file, earlier->second);
    if (checked.ok() && origin_.yields_to_source) checked = check_not_from_source(file, records);
    if (checked.ok()) checked = co_await rt::contain("manifests", path, dry_run_file(applier, file));
    if (!checked.ok()) out.emplace(path, checked.error().message());
  }
  if (out.size() > 1) out.erase("");  // A file's error is the cause.
  co_return out;
}

rt::Task<FileErrors> Reconciler::check(const ManifestSet& set) {
  const auto records = co_await load_records(admin_);
  if (!records.ok()) co_return FileErrors{{"", records.error().message()}};
  co_return redacted(co_await check_set(set, *records), set);
}

// An object that has moved leaves its former record, so that file cannot delete it.
rt::Task<> Reconciler::claim_objects(const ManifestSet& set, Records& records) {
  const Declared declared(set);
  const auto is_declared = [&declared](const std::string& object) { return declared.has(object); };
  for (auto& [key, record] : records) {
    std::erase_if(record.objects, is_declared);
    std::erase_if(record.kept, is_declared);
  }
  Applier applier(admin_, set);
  for (const auto& [path, file] : set.files) {
    std::vector<std::string>& objects = records[key_of(path)].objects;
    for (const Manifest& each : file.manifests) objects.push_back((co_await applier.recorded(each)).str());
    std::ranges::sort(objects);
  }
}

rt::Task<FileErrors> Reconciler::apply_objects(const ManifestSet& set) {
  Applier applier(admin_, set);
  FileErrors out;
  for (const Stage stage : {Stage::kCarriers, Stage::kOthers, Stage::kWorkloads})
    for (const auto& [path, file] : set.files)
      for (const Manifest& each : file.manifests) {
        if (stage_of(each.gvk) != stage) continue;
        if (!origin_.may_write()) co_return FileErrors{{"", "another server has taken the lead"}};
        if (const auto applied = co_await applier.apply(each); !applied.ok())
          out.emplace(path, applied.error().message());
      }
  co_return out;
}

// Decides about an object that the set no longer has.
rt::Task<Result<Reconciler::Fate>> Reconciler::settle(Applier& applier, std::string object, Pruning pruning) {
  auto recorded = RecordedObject::parse(object);
  if (!recorded) co_return Fate::kSettled;
  const auto resource = co_await applier.resource_of(recorded->gvk);
  if (!resource.ok() && resource.error().is(Reason::kNotFound))
    co_return Fate::kSettled;  // Its kind has gone, with all objects.
  if (!resource.ok()) co_return resource.error();
  if (!resource->namespaced) recorded->key.ns.clear();
  const auto present = co_await admin_.get(resource->gvr, recorded->key);
  if (!present.ok() && present.error().is(Reason::kNotFound)) co_return Fate::kSettled;
  if (!present.ok()) co_return present.error();
  if (present->deleting()) co_return Fate::kSettled;
  if (pruning == Pruning::kNothing) co_return Fate::kKept;
  MK_CO_ASSIGN(const bool is_safe, co_await is_safe_to_delete(admin_, recorded->gvk, *present));
  if (!is_safe) co_return Fate::kKept;
  if (!origin_.may_write()) co_return Error(Reason::kConflict, "another server has taken the lead");
  client::DeleteOptions options;
  options.uid = present->uid();
  options.propagation = "Background";
  MK_CO_TRY(
      client::ignore_not_found(co_await admin_.remove(resource->gvr, recorded->key, std::move(options))));
  co_return Fate::kSettled;
}

rt::Task<Result<void>> Reconciler::prune_file(Applier& applier, const Declared& declared,
                                              std::string blank_file, AppliedFile& record) {
  std::vector<std::string> lost = record.kept;
  for (const std::string& each : record.objects)
    if (!declared.has(each)) lost.push_back(each);
  for (const std::string& object : lost) {
    const bool was_kept = std::ranges::count(record.kept, object) > 0;
    if (!blank_file.empty() && was_kept) continue;
    if (!blank_file.empty())
      co_return Error(
          Reason::kInvalid,
          fmt::format("{}: it is not deleted while {}, which may have it now, is empty", object, blank_file));
    auto fate = co_await settle(applier, object, Pruning::kWhatIsSafe);
    if (!fate.ok()) co_return std::move(fate).error().wrap(object);
    std::erase(record.objects, object);
    std::erase(record.kept, object);
    if (*fate == Fate::kKept) record.kept.push_back(object);
  }
  co_return ok();
}

rt::Task<FileErrors> Reconciler::prune(const ManifestSet& set, Records& records) {
  Applier applier(admin_, set);
  const Declared declared(set);
  std::string blank_file;
  for (const auto& [path, file] : set.files)
    if (file.content == Content::kBlank && !origin_.is_source()) blank_file = path;
  FileErrors out;
  for (const auto& [key, path] : paths_) {
    AppliedFile& record = records[key];
    // A failed download leaves a file without objects, so it is no evidence that the owner wants nothing.
    if (!origin_.is_source() && set.files.at(path).manifests.empty()) {
      std::ranges::move(std::exchange(record.objects, {}), std::back_inserter(record.kept));
      continue;
    }
    if (const auto pruned = co_await prune_file(applier, declared, blank_file, record); !pruned.ok())
      out.emplace(path, pruned.error().message());
  }
  co_return out;
}

rt::Task<FileErrors> Reconciler::reconcile(const ManifestSet& set) {
  const auto loaded = co_await load_records(admin_);
  if (!loaded.ok()) co_return FileErrors{{"", loaded.error().message()}};
  Records stored = *loaded, records = stored;
  name_records(set, records);
  FileErrors errors = co_await check_set(set, records);
  if (errors.empty()) {
    co_await claim_objects(set, records);
    if (const auto saved = co_await save_records(admin_, stored, records); !saved.ok())
      co_return FileErrors{{"", saved.error().message()}};
    stored = records;
    errors = co_await apply_objects(set);
  }
  if (errors.empty()) errors = co_await prune(set, records);
  errors = redacted(std::move(errors), set);
  for (const auto& [key, path] : paths_) records[key].error = errors.contains(path) ? errors[path] : "";
  report_kept(records);
  if (const auto saved = co_await save_records(admin_, stored, records); !saved.ok())
    errors.emplace("", saved.error().message());
  co_return errors;
}

rt::Task<> Reconciler::review_kept() {
  if (reported_.empty()) co_return;
  const auto stored = co_await load_records(admin_);
  if (!stored.ok()) co_return;
  Records records = *stored;
  const ManifestSet none;
  Applier applier(admin_, none);
  for (const std::string& key : reported_)
    for (const std::string& object : std::exchange(records[key].kept, {}))
      if ((co_await settle(applier, object, Pruning::kNothing)).value_or(Fate::kKept) == Fate::kKept)
        records[key].kept.push_back(object);
  if ((co_await save_records(admin_, *stored, records)).ok()) report_kept(records);
}

void Reconciler::report_kept(const Records& records) {
  std::vector<std::string> reported;
  for (const auto& [key, path] : paths_) {
    const auto found = records.find(key);
    if (found == records.end() || found->second.kept.empty()) continue;
    const AppliedFile& record = found->second;
    const std::string subject = "manifest " + path;
    const bool is_empty = record.objects.empty() && !origin_.is_source();
    kept_.report(key, is_empty ? empty_file_finding(subject, origin_.folder + "/" + path, record.kept)
                               : lost_objects_finding(subject, record.kept));
    reported.push_back(key);
  }
  for (const std::string& key : reported_)
    if (std::ranges::count(reported, key) == 0) kept_.resolve(key);
  reported_ = std::move(reported);
}

}  // namespace mk::node
