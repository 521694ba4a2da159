#include "manifests/reconciler.h"

#include <fmt/format.h>

#include <algorithm>

#include "manifests/pruning.h"
#include "manifests/single_run.h"
#include "mk/base/files.h"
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

rt::Task<Result<void>> dry_run_file(Applier& applier, const ManifestFile& file,
                                    Applier::UnknownKinds unknown) {
  for (const Manifest& each : file.manifests) MK_CO_TRY(co_await applier.dry_run(each, unknown));
  co_return ok();
}

std::string doubt_about(const std::string& object, const std::string& path) {
  return fmt::format(
      "{0}: it is not deleted while {1}, which may have it now, looks like a failed download; complete that "
      "file and end it with a line break, or add a file {1}.skip",
      object, path);
}

// Enters what an earlier release has applied. The outcome of its Jobs is unknown once they have gone.
void inherit_records(const ManifestSet& set, const Records& records, Ledger& ledger) {
  std::set<std::string> sums;
  for (const auto& [key, record] : records) sums.insert(record.sum);
  for (const auto& [path, file] : set.files)
    for (const Manifest& each : file.manifests) {
      if (!sums.contains(file.sum) || ledger.has(each)) continue;
      ledger.add(each);
      if (each.runs_once) ledger.note_success({each.gvk, each.key});
    }
}

bool starts_a_run(const ManifestSet& set, const Ledger& ledger) {
  const auto is_new_run = [&ledger](const Manifest& each) { return each.runs_once && !ledger.has(each); };
  return std::ranges::any_of(
      set.files, [&](const auto& file) { return std::ranges::any_of(file.second.manifests, is_new_run); });
}

bool is_run(const RecordedObject& object) {
  return api::find_builtin(object.gvk) != nullptr && (object.gvk.kind == "Job" || object.gvk.kind == "Pod");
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
  for (const auto& [key, record] : records) {
    if (origin_.is_source() != key.starts_with(kSourceKeyPrefix)) continue;
    // Earlier releases applied the files of hidden directories.
    const std::string path = path_of_key(key);
    if (origin_.is_source() || path.starts_with('.') || path.find("/.") != std::string::npos)
      paths_[key] = path;
  }
  for (const auto& [path, file] : set.files) paths_[key_of(path)] = path;
}

// Compares a file with what it had before, which shows a download that has failed.
Result<void> Reconciler::check_history(const ManifestFile& file, const AppliedFile& earlier) const {
  if (earlier.objects.empty()) return ok();
  if (file.content == Content::kOther)
    return Error(Reason::kInvalid, "the file had objects, and is no manifest now");
  if (origin_.is_source() && file.manifests.empty())
    return Error(Reason::kInvalid, "the file had objects, and is empty now; to delete them, remove the file");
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

// The record of a removed file stays, so it counts only while the file exists.
Result<void> Reconciler::check_ownership(const ManifestFile& file, const Records& records) const {
  if (!origin_.yields_to_source && origin_.yields_to_folder.empty()) return ok();
  Declared declared;
  for (const Manifest& each : file.manifests) declared.add(each);
  for (const auto& [key, record] : records) {
    if (origin_.is_source() == key.starts_with(kSourceKeyPrefix)) continue;
    for (const std::string& object : record.objects) {
      if (!declared.has(object)) continue;
      if (!origin_.is_source()) return Error(Reason::kInvalid, object + ": the source has it too");
      if (const std::string path = origin_.yields_to_folder + "/" + path_of_key(key); file_exists(path))
        return Error(Reason::kInvalid,
                     fmt::format("{}: {} has it too; remove that file first", object, path));
    }
  }
  return ok();
}

// An object that the set has lost may have moved to a file that is incomplete.
FileErrors Reconciler::check_losses(const ManifestSet& set, const Records& records) const {
  const auto is_doubtful = [&](const auto& each) {
    const auto earlier = records.find(key_of(each.first));
    const bool is_new = earlier == records.end() || earlier->second.objects.empty();
    return each.second.may_be_failed_download ? origin_.is_source() : is_new && each.second.ends_within_line;
  };
  const auto doubtful = std::ranges::find_if(set.files, is_doubtful);
  if (doubtful == set.files.end() || set.was_in_force) return {};
  const Declared declared(set);
  for (const auto& [key, record] : records) {
    const auto file = set.files.find(path_of_key(key));
    const bool is_pruned =
        origin_.is_source() || (file != set.files.end() && !file->second.manifests.empty());
    if (!is_pruned || origin_.is_source() != key.starts_with(kSourceKeyPrefix)) continue;
    for (const std::string& object : record.objects)
      if (!declared.has(object)) return {{doubtful->first, doubt_about(object, doubtful->first)}};
  }
  return {};
}

rt::Task<FileErrors> Reconciler::check_set(const ManifestSet& set, const Records& records, Ledger& ledger,
                                           Applier::UnknownKinds unknown) {
  Applier applier(admin_, set, ledger);
  FileErrors out;
  if (origin_.is_source() && !set.has_objects()) out.emplace("", "it has no object");
  for (const auto& [path, file] : set.files) {
    Result<void> checked = file.error.empty() ? ok() : Error(Reason::kInvalid, file.error);
    if (const auto earlier = records.find(key_of(path)); checked.ok() && earlier != records.end())
      checked = set.was_in_force ? ok() : check_history(file, earlier->second);
    if (checked.ok()) checked = check_ownership(file, records);
    if (checked.ok()) checked = co_await rt::contain("manifests", path, dry_run_file(applier, file, unknown));
    if (!checked.ok()) out.emplace(path, checked.error().message());
  }
  if (out.size() > 1) out.erase("");  // A file's error is the cause.
  co_return out.empty() ? check_losses(set, records) : out;
}

rt::Task<FileErrors> Reconciler::check(const ManifestSet& set) {
  const auto records = co_await load_records(admin_);
  if (!records.ok()) co_return FileErrors{{"", records.error().message()}};
  auto ledger = co_await Ledger::load(admin_);
  if (!ledger.ok()) co_return FileErrors{{"", ledger.error().message()}};
  co_return redacted(co_await check_set(set, *records, *ledger, Applier::UnknownKinds::kRefuse), set);
}

rt::Task<Result<std::vector<std::string>>> Reconciler::past_runs(const ManifestSet& set) {
  MK_CO_ASSIGN(Ledger ledger, co_await Ledger::load(admin_));
  MK_CO_ASSIGN(const Records records, co_await load_records(admin_));
  std::set<std::string> in_force;
  for (const auto& [key, record] : records) in_force.insert(record.objects.begin(), record.objects.end());
  Applier applier(admin_, set, ledger);
  std::vector<std::string> out;
  for (const auto& [path, file] : set.files)
    for (const Manifest& each : file.manifests) {
      if (!ledger.has_succeeded(each)) continue;
      std::string object = (co_await applier.recorded(each)).str();
      if (!in_force.contains(object) || !ledger.is_latest(each)) out.push_back(std::move(object));
    }
  co_return out;
}

// An object that has moved leaves its former record, so that file cannot delete it.
rt::Task<> Reconciler::claim_objects(const ManifestSet& set, Records& records, Applier& applier) {
  const Declared declared(set);
  const auto is_declared = [&declared](const std::string& object) { return declared.has(object); };
  for (auto& [key, record] : records) {
    if (std::erase_if(record.objects, is_declared) > 0) record.sum.clear();
    std::erase_if(record.kept, is_declared);
  }
  for (const auto& [path, file] : set.files) {
    std::vector<std::string>& objects = records[key_of(path)].objects;
    for (const Manifest& each : file.manifests) objects.push_back((co_await applier.recorded(each)).str());
    std::ranges::sort(objects);
  }
}

rt::Task<FileErrors> Reconciler::apply_objects(const ManifestSet& set, Ledger& ledger) {
  Applier applier(admin_, set, ledger);
  changed_live_.clear();
  running_.clear();
  FileErrors out;
  for (const Stage stage : {Stage::kCarriers, Stage::kOthers, Stage::kWorkloads})
    for (const auto& [path, file] : set.files)
      for (const Manifest& each : file.manifests) {
        if (stage_of(each.gvk) != stage) continue;
        if (!origin_.may_write()) co_return FileErrors{{"", "another server has taken the lead"}};
        // A Secret may keep live values although its text has changed.
        if (ledger.has(each) || each.is_secret()) changed_live_.push_back(each);
        if (each.runs_once) running_.push_back(each);
        if (const auto applied = co_await applier.apply(each); !applied.ok())
          out.emplace(path, applied.error().message());
      }
  if (const auto saved = co_await ledger.save(admin_); !saved.ok()) out.emplace("", saved.error().message());
  co_await report_live_changes(applier);
  co_return out;
}

rt::Task<> Reconciler::report_live_changes(Applier& applier) {
  const std::string key = "/live";  // No record has this key.
  std::vector<std::string> objects;
  for (Manifest& each : std::exchange(changed_live_, {})) {
    if (!co_await applier.differs(each)) continue;
    objects.push_back((co_await applier.recorded(each)).str());
    changed_live_.push_back(std::move(each));
  }
  if (objects.empty()) co_return kept_.resolve(key);
  kept_.report(key, live_changes_finding(origin_.is_source() ? "source" : "manifest directory", objects));
}

// Decides about an object that the set no longer has.
rt::Task<Result<Reconciler::Fate>> Reconciler::settle(Applier& applier, Ledger& ledger, std::string object,
                                                      Pruning pruning) {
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
  const bool is_running = is_run(*recorded) && state_of_run(recorded->gvk, *present) == RunState::kUnfinished;
  const auto deleted = [&]() -> Result<Fate> {
    if (is_running && pruning == Pruning::kRuns)
      return Error(Reason::kServiceUnavailable, "it must end before a new Job starts");
    return Fate::kSettled;
  };
  if (present->deleting()) co_return deleted();
  if (pruning == Pruning::kNothing) co_return Fate::kKept;
  MK_CO_ASSIGN(const bool is_safe, co_await is_safe_to_delete(admin_, recorded->gvk, *present));
  if (!is_safe) co_return Fate::kKept;
  if (!origin_.may_write()) co_return Error(Reason::kConflict, "another server has taken the lead");
  client::DeleteOptions options;
  options.uid = present->uid();
  options.propagation = is_running ? "Foreground" : "Background";
  MK_CO_TRY(
      client::ignore_not_found(co_await admin_.remove(resource->gvr, recorded->key, std::move(options))));
  if (is_run(*recorded)) end_run(ledger, *recorded, *present);
  co_return deleted();
}

rt::Task<Result<void>> Reconciler::prune_file(Applier& applier, Ledger& ledger, const Declared& declared,
                                              std::string doubtful_file, AppliedFile& record,
                                              Pruning pruning) {
  std::vector<std::string> lost = record.kept;
  for (const std::string& each : record.objects)
    if (!declared.has(each)) lost.push_back(each);
  for (const std::string& object : lost) {
    if (pruning == Pruning::kRuns && !is_run(RecordedObject::parse(object).value_or(RecordedObject())))
      continue;
    const bool was_kept = std::ranges::count(record.kept, object) > 0;
    if (!doubtful_file.empty() && was_kept) continue;
    if (!doubtful_file.empty()) co_return Error(Reason::kInvalid, doubt_about(object, doubtful_file));
    auto fate = co_await settle(applier, ledger, object, pruning);
    if (!fate.ok()) co_return std::move(fate).error().wrap(object);
    std::erase(record.objects, object);
    std::erase(record.kept, object);
    if (*fate == Fate::kKept) record.kept.push_back(object);
  }
  co_return ok();
}

rt::Task<FileErrors> Reconciler::prune(const ManifestSet& set, Records& records, Ledger& ledger,
                                       Pruning pruning) {
  Applier applier(admin_, set, ledger);
  const Declared declared(set);
  std::string doubtful_file;
  for (const auto& [path, file] : set.files)
    if (file.may_be_failed_download && !origin_.is_source()) doubtful_file = path;
  FileErrors out;
  for (const auto& [key, path] : paths_) {
    AppliedFile& record = records[key];
    // A failed download leaves a file without objects, so it is no evidence that the owner wants nothing.
    if (!origin_.is_source() && (!set.files.contains(path) || set.files.at(path).manifests.empty())) {
      std::ranges::move(std::exchange(record.objects, {}), std::back_inserter(record.kept));
      continue;
    }
    if (const auto pruned = co_await prune_file(applier, ledger, declared, doubtful_file, record, pruning);
        !pruned.ok())
      out.emplace(path, pruned.error().message());
  }
  co_return out;
}

rt::Task<FileErrors> Reconciler::reconcile(const ManifestSet& set) {
  auto ledger = co_await Ledger::load(admin_);  // The records come second, so they cover its objects.
  if (!ledger.ok()) co_return FileErrors{{"", ledger.error().message()}};
  const auto loaded = co_await load_records(admin_);
  if (!loaded.ok()) co_return FileErrors{{"", loaded.error().message()}};
  Records stored = *loaded, records = stored;
  name_records(set, records);
  if (!origin_.is_source()) inherit_records(set, records, *ledger);
  if (const auto saved = co_await ledger->save(admin_); !saved.ok())
    co_return FileErrors{{"", saved.error().message()}};
  FileErrors errors = co_await check_set(set, records, *ledger, Applier::UnknownKinds::kWait);
  if (errors.empty()) {
    Applier applier(admin_, set, *ledger);
    co_await claim_objects(set, records, applier);
    if (const auto saved = co_await save_records(admin_, stored, records); !saved.ok())
      co_return FileErrors{{"", saved.error().message()}};
    stored = records;
    // A renamed migration must not run beside its predecessor.
    if (starts_a_run(set, *ledger)) errors = co_await prune(set, records, *ledger, Pruning::kRuns);
    if (errors.empty()) errors = co_await apply_objects(set, *ledger);
  }
  if (errors.empty()) errors = co_await prune(set, records, *ledger, Pruning::kWhatIsSafe);
  ledger->trim(set, records);
  if (const auto saved = co_await ledger->save(admin_); !saved.ok())
    errors.emplace("", saved.error().message());
  errors = redacted(std::move(errors), set);
  for (const auto& [key, path] : paths_) records[key].error = errors.contains(path) ? errors[path] : "";
  report_kept(records);
  if (const auto saved = co_await save_records(admin_, stored, records); !saved.ok())
    errors.emplace("", saved.error().message());
  co_return errors;
}

rt::Task<> Reconciler::watch_runs() {
  auto ledger = co_await Ledger::load(admin_);
  if (!ledger.ok()) co_return;
  Applier applier(admin_, ManifestSet(), *ledger);
  for (Manifest& each : std::exchange(running_, {}))
    if (co_await applier.watch_run(each)) running_.push_back(std::move(each));
}

rt::Task<> Reconciler::review() {
  if (!running_.empty()) co_await watch_runs();
  const ManifestSet none;
  Ledger unused;
  Applier applier(admin_, none, unused);
  if (!changed_live_.empty()) co_await report_live_changes(applier);
  if (reported_.empty()) co_return;
  const auto stored = co_await load_records(admin_);
  if (!stored.ok()) co_return;
  Records records = *stored;
  for (const std::string& key : reported_)
    for (const std::string& object : std::exchange(records[key].kept, {}))
      if ((co_await settle(applier, unused, object, Pruning::kNothing)).value_or(Fate::kKept) == Fate::kKept)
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
    if (!may_belong_to_set(path) && !origin_.is_source())
      kept_.report(key, hidden_file_finding(subject, record.kept));
    else
      kept_.report(key, is_empty ? empty_file_finding(subject, origin_.folder + "/" + path, record.kept)
                                 : lost_objects_finding(subject, record.kept));
    reported.push_back(key);
  }
  for (const std::string& key : reported_)
    if (std::ranges::count(reported, key) == 0) kept_.resolve(key);
  reported_ = std::move(reported);
}

}  // namespace mk::node
