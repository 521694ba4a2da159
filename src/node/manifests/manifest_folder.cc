#include "manifests/manifest_folder.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "manifests/pruning.h"
#include "mk/base/c_string.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/pki/certificate.h"
#include "mk/rt/contain.h"

namespace mk::node {
namespace {

namespace fs = std::filesystem;

constexpr Log kLog("node");
constexpr auto kLookEvery = std::chrono::seconds(15);
constexpr auto kSoon = std::chrono::seconds(2);  // after a failure: a definition may just have been made
constexpr int kSoonTimes = 5;
constexpr std::uintmax_t kFileMax = 4 << 20;
constexpr const char* kManager = "mk-manifests";  // of fields, and the name of the ConfigMap

const api::Gvr kDefinitions{"apiextensions.k8s.io", "v1", "customresourcedefinitions"};

api::Key record_key() {
  return {"kube-system", kManager};
}

bool is_manifest(const fs::path& path) {
  const std::string extension = to_lower(path.extension().string());
  return (extension == ".yaml" || extension == ".yml" || extension == ".json") &&
         !path.filename().string().starts_with('.');
}

// Names of files as keys of a ConfigMap, which cannot begin with two dots.
std::string key_of(const std::string& name) {
  std::string out;
  for (const char c : name) {
    const bool fine =
        (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '.';
    out += fine && (c != '.' || out != ".") ? std::string(1, c) : "_" + hex({&c, 1});
  }
  return out.substr(0, 253);
}

Result<std::string> read_manifest_file(const std::string& path) {
  std::error_code code;
  if (const auto size = fs::file_size(c_string(path), code); !code && size > kFileMax)
    return Error(Reason::kRequestEntityTooLarge,
                 fmt::format("{} has {} bytes; {} are the limit", path, size, kFileMax));
  return read_foreign_file(path, kFileMax);
}

// It is the same in each version of the object's API.
std::string identity_of(const api::Gvk& gvk, const api::Key& key) {
  return fmt::format("{} {} {}", gvk.group, gvk.kind, key.str());
}

// Each object is there with and without a namespace, because only the API knows whether it has one.
void add_identities(const std::vector<Manifest>& manifests, std::set<std::string>& out) {
  for (const Manifest& each : manifests) {
    out.insert(identity_of(each.gvk, {"", each.key.name}));
    out.insert(identity_of(each.gvk, {each.key.ns.empty() ? "default" : each.key.ns, each.key.name}));
  }
}

// A file that seems cut off is not applied, because its last object may have lost fields too.
Result<std::vector<Manifest>> read_whole_manifests(std::string_view text,
                                                   const std::set<std::string>& earlier) {
  MK_ASSIGN(auto manifests, read_manifests(text));
  if (manifests.empty() || !ends_within_line(text)) return manifests;
  std::set<std::string> present;
  add_identities(manifests, present);
  for (const std::string& each : earlier)
    if (const auto object = RecordedObject::parse(each);
        object && !present.contains(identity_of(object->gvk, object->key)))
      return Error(Reason::kInvalid, "the file seems cut off, because it ends within a line and lacks " +
                                         each + "; if it is complete, end it with a line break");
  return manifests;
}

}  // namespace

ManifestFolder::Listing ManifestFolder::look(const std::string& folder) {
  Listing out;
  std::error_code code;
  for (fs::recursive_directory_iterator
           at(c_string(folder), fs::directory_options::follow_directory_symlink, code),
       end;
       !code && at != end; at.increment(code)) {
    if (!is_manifest(at->path()) || file_exists(at->path().string() + ".skip")) continue;
    // A link without a target is listed, so that it counts as a file that cannot be read.
    struct stat info {};
    if (sys::stat(at->path().string(), &info) == 0 && !S_ISREG(info.st_mode)) continue;
    // The name is that of a link and not of its target. Files of the Nix store all have one modification
    // time.
    out.marks[at->path().lexically_relative(folder).string()] =
        fmt::format("{} {} {}.{}", info.st_ino, info.st_size, info.st_ctim.tv_sec, info.st_ctim.tv_nsec);
  }
  if (code && file_exists(folder)) out.error = fmt::format("cannot list {}: {}", folder, code.message());
  return out;
}

Result<std::set<std::string>> ManifestFolder::declared_in(const std::string& folder) {
  const Listing listing = look(folder);
  if (!listing.error.empty()) return Error(Reason::kInvalid, "it is not deleted while mk " + listing.error);
  std::set<std::string> out;
  for (const auto& [name, mark] : listing.marks) {
    const auto text = read_manifest_file(folder + "/" + name);
    const auto manifests = read_manifests(text.value_or(""));
    if (!text.ok() || trim(*text).empty() || !manifests.ok())
      return Error(Reason::kInvalid,
                   "it is not deleted while " + name + ", which may have it now, is empty or invalid");
    add_identities(*manifests, out);
  }
  return out;
}

rt::Task<> ManifestFolder::run() {
  for (int failures = 0;;) {
    const bool fine = co_await apply_changes();
    failures = fine ? 0 : failures + 1;
    co_await clock_.sleep_for(!fine && failures <= kSoonTimes ? rt::Duration(kSoon)
                                                              : rt::Duration(kLookEvery));
  }
}

// False: something is to be tried again.
rt::Task<bool> ManifestFolder::apply_changes() {
  const Listing listing = co_await pool_.run([folder = folder_] { return look(folder); });
  listing.error.empty() ? applying_.end() : applying_.fail(listing.error);
  for (const auto& [name, file] : files_) {
    if (listing.marks.contains(name)) continue;
    applying_.end("manifest " + name);
    kept_.resolve(name);
  }
  std::erase_if(files_, [&](const auto& known) { return !listing.marks.contains(known.first); });
  bool fine = true;
  for (const auto& [name, mark] : listing.marks) {
    File& file = files_[name];
    if (file.state == State::kApplied && file.mark == mark) continue;
    file = {mark, State::kFailed};
    const State state = (co_await rt::contain("manifests", name, apply_file(name))).value_or(State::kFailed);
    files_[name].state = state;
    if (state != State::kFailed) applying_.end("manifest " + name);
    fine = fine && state != State::kFailed;
  }
  co_return fine;
}

rt::Task<ManifestFolder::State> ManifestFolder::apply_file(std::string name) {
  const std::string key = key_of(name);
  const auto before = co_await recall(key);
  if (!before.ok()) {
    applying_.fail(before.error().message(), "manifest " + name);
    co_return State::kFailed;
  }
  const auto text = co_await pool_.run([path = folder_ + "/" + name] { return read_manifest_file(path); });
  AppliedFile after = *before;
  if (!text.ok()) {
    after.sum.clear();
    after.error = text.error().message();
  } else if (before->sum != pki::sha256_hex(*text)) {
    after = co_await apply(*text, *before);
    if (after.error.empty()) kLog.info("manifest applied", "file", name, "objects", after.objects.size());
  }
  after.kept = co_await still_kept(after.kept);
  report_kept(name, after);
  if (!after.error.empty()) applying_.fail(after.error, "manifest " + name);
  if (after != *before) {
    if (const auto remembered = co_await remember(key, after); !remembered.ok()) {
      kLog.warn("cannot record which manifests are applied", "error", remembered.error().message());
      co_return State::kFailed;
    }
  }
  if (!after.error.empty()) co_return State::kFailed;
  co_return after.kept.empty() ? State::kApplied : State::kKeepsObjects;
}

void ManifestFolder::report_kept(const std::string& name, const AppliedFile& file) const {
  if (file.kept.empty() || !file.error.empty())
    kept_.resolve(name);
  else if (file.objects.empty())
    kept_.report(name, empty_file_finding("manifest " + name, folder_ + "/" + name, file.kept));
  else
    kept_.report(name, lost_objects_finding("manifest " + name, file.kept));
}

rt::Task<AppliedFile> ManifestFolder::apply(std::string text, AppliedFile before) {
  AppliedFile after;
  std::set<std::string> earlier(before.objects.begin(), before.objects.end());
  earlier.insert(before.kept.begin(), before.kept.end());
  auto manifests = read_whole_manifests(text, earlier);
  if (!manifests.ok()) {
    after = before;
    after.sum.clear();
    after.error = manifests.error().message();
    co_return after;
  }
  // A failed download leaves such a file, so it is no evidence that the owner wants nothing.
  if (manifests->empty()) {
    after.kept.assign(earlier.begin(), earlier.end());
    after.sum = pki::sha256_hex(text);
    co_return after;
  }
  std::set<std::string> now;
  for (Manifest& manifest : *manifests) {
    const std::string what = manifest.gvk.kind + " " + manifest.key.str();
    const bool is_secret = manifest.gvk.group.empty() && manifest.gvk.kind == "Secret";
    auto applied = co_await apply_one(std::move(manifest));
    // Such an error can quote a key or a value, and it goes into the log and into alerts.
    if (is_secret && !applied.ok() && !applied.error().is(Reason::kNotFound) &&
        !applied.error().is(Reason::kServiceUnavailable))
      applied = Error(applied.error().reason(),
                      "the API refuses it; mk kubectl apply --dry-run=server -f FILE shows why");
    if (applied.ok())
      now.insert(*applied);
    else if (after.error.empty())
      after.error = what + ": " + applied.error().message();
  }
  Result<std::set<std::string>> declared = std::set<std::string>();
  if (after.error.empty() && !earlier.empty())
    declared = co_await pool_.run([folder = folder_] { return declared_in(folder); });
  for (const auto& object : earlier) {
    if (now.contains(object)) continue;
    // While something fails it is not known what else the file has.
    if (after.error.empty() && !declared.ok()) after.error = object + ": " + declared.error().message();
    if (after.error.empty()) {
      const auto fate = co_await settle(object, *declared, Pruning::kWhatIsSafe);
      if (!fate.ok()) after.error = object + ": " + fate.error().message();
      if (fate.ok() && *fate == Fate::kKept) after.kept.push_back(object);
    }
    if (!after.error.empty()) now.insert(object);
  }
  after.objects.assign(now.begin(), now.end());
  if (after.error.empty()) after.sum = pki::sha256_hex(text);
  co_return after;
}

// Its name among the objects of a file.
rt::Task<Result<std::string>> ManifestFolder::apply_one(Manifest manifest) {
  MK_CO_ASSIGN(const api::ResourceInfo resource, co_await resource_of(manifest.gvk));
  api::Key key = manifest.key;
  if (!resource.namespaced) key.ns.clear();
  if (resource.namespaced && key.ns.empty()) key.ns = "default";
  client::WriteOptions options;
  options.field_manager = kManager;
  options.force = true;
  const std::string name = fmt::format("{} {} {}", manifest.gvk.api_version(), manifest.gvk.kind, key.str());
  MK_CO_TRY(co_await admin_.patch(resource.gvr, std::move(key), "", client::PatchType::kApply,
                                  std::move(manifest.object), std::move(options)));
  co_return name;
}

// Leaves out the objects that the owner has deleted, or has put into a file.
rt::Task<std::vector<std::string>> ManifestFolder::still_kept(std::vector<std::string> kept) {
  if (kept.empty()) co_return kept;
  const auto found = co_await pool_.run([folder = folder_] { return declared_in(folder); });
  const std::set<std::string> declared = found.value_or({});
  std::vector<std::string> out;
  for (const std::string& object : kept)
    if ((co_await settle(object, declared, Pruning::kNothing)).value_or(Fate::kKept) == Fate::kKept)
      out.push_back(object);
  co_return out;
}

// Decides about an object that its file no longer has.
rt::Task<Result<ManifestFolder::Fate>> ManifestFolder::settle(std::string object,
                                                              const std::set<std::string>& declared,
                                                              Pruning pruning) {
  const auto recorded = RecordedObject::parse(object);
  if (!recorded) co_return Fate::kSettled;
  if (declared.contains(identity_of(recorded->gvk, recorded->key)))
    co_return Fate::kSettled;  // It has moved.
  const auto resource = co_await resource_of(recorded->gvk);
  if (!resource.ok() && resource.error().is(Reason::kNotFound))
    co_return Fate::kSettled;  // its kind went, and all of it
  if (!resource.ok()) co_return resource.error();
  const auto present = co_await admin_.get(resource->gvr, recorded->key);
  if (!present.ok() && present.error().is(Reason::kNotFound)) co_return Fate::kSettled;
  if (!present.ok()) co_return present.error();
  if (present->deleting()) co_return Fate::kSettled;
  if (pruning == Pruning::kNothing) co_return Fate::kKept;
  MK_CO_ASSIGN(const bool is_safe, co_await is_safe_to_delete(admin_, recorded->gvk, *present));
  if (!is_safe) co_return Fate::kKept;
  client::DeleteOptions options;
  options.uid = present->uid();
  options.propagation = "Background";
  MK_CO_TRY(
      client::ignore_not_found(co_await admin_.remove(resource->gvr, recorded->key, std::move(options))));
  co_return Fate::kSettled;
}

rt::Task<Result<api::ResourceInfo>> ManifestFolder::resource_of(api::Gvk gvk) {
  if (const auto* builtin = api::find_builtin(gvk); builtin != nullptr) co_return *builtin;
  MK_CO_ASSIGN(const auto definitions, co_await admin_.list(kDefinitions, "", client::ListOptions()));
  for (const auto& definition : definitions.items)
    for (auto& resource : api::defined_resources(definition))
      if (resource.gvk() == gvk) co_return std::move(resource);
  co_return Error(Reason::kNotFound,
                  fmt::format("no matches for kind \"{}\" in version \"{}\"", gvk.kind, gvk.api_version()));
}

rt::Task<Result<AppliedFile>> ManifestFolder::recall(std::string key) {
  const auto record = co_await admin_.get(api::resources::kConfigMaps, record_key());
  if (!record.ok() && record.error().is(Reason::kNotFound)) co_return AppliedFile();
  if (!record.ok()) co_return record.error();
  const auto* data = api::find(record->json(), "data");
  const auto* text = data == nullptr ? nullptr : api::member(*data, key);
  co_return text == nullptr || !text->is_string() ? AppliedFile() : AppliedFile::parse(text->get_string());
}

rt::Task<Result<void>> ManifestFolder::remember(std::string key, AppliedFile file) {
  api::JsonObject data;
  data[key] = file.str();
  api::JsonObject patch{{"data", std::move(data)}};
  auto written = co_await admin_.patch(api::resources::kConfigMaps, record_key(), "",
                                       client::PatchType::kMerge, patch, client::WriteOptions());
  if (written.ok()) co_return ok();
  if (!written.error().is(Reason::kNotFound)) co_return written.error();
  patch["apiVersion"] = "v1";
  patch["kind"] = "ConfigMap";
  patch["metadata"] = api::JsonObject{{"name", kManager}};
  MK_CO_TRY(co_await admin_.create(api::resources::kConfigMaps, "kube-system",
                                   api::Object(api::Json(std::move(patch))), client::WriteOptions()));
  co_return ok();
}

}  // namespace mk::node
