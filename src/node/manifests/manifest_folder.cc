#include "manifests/manifest_folder.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <set>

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

}  // namespace

ManifestFolder::Marks ManifestFolder::look(const std::string& folder) {
  Marks out;
  std::error_code code;
  for (fs::recursive_directory_iterator
           at(c_string(folder), fs::directory_options::follow_directory_symlink, code),
       end;
       !code && at != end; at.increment(code)) {
    struct stat info {};
    if (!is_manifest(at->path()) || sys::stat(at->path().string(), &info) != 0 || !S_ISREG(info.st_mode) ||
        file_exists(at->path().string() + ".skip"))
      continue;
    // The name is that of a link and not of its target. Files of the Nix store all have one modification
    // time.
    out[at->path().lexically_relative(folder).string()] =
        fmt::format("{} {} {}.{}", info.st_ino, info.st_size, info.st_ctim.tv_sec, info.st_ctim.tv_nsec);
  }
  return out;
}

// Each object is there with and without a namespace, because only the API knows whether it has one.
Result<std::set<std::string>> ManifestFolder::declared_in(const std::string& folder) {
  std::set<std::string> out;
  for (const auto& [name, mark] : look(folder)) {
    const auto text = read_manifest_file(folder + "/" + name);
    const auto manifests = read_manifests(text.value_or(""));
    if (!text.ok() || !manifests.ok())
      return Error(Reason::kInvalid,
                   "it is not deleted while " + name + ", which may have it now, is invalid");
    for (const Manifest& each : *manifests) {
      out.insert(identity_of(each.gvk, {"", each.key.name}));
      out.insert(identity_of(each.gvk, {each.key.ns.empty() ? "default" : each.key.ns, each.key.name}));
    }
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
  const auto marks = co_await pool_.run([folder = folder_] { return look(folder); });
  for (const auto& [name, file] : files_)
    if (!marks.contains(name)) applying_.end("manifest " + name);
  std::erase_if(files_, [&](const auto& known) { return !marks.contains(known.first); });
  bool fine = true;
  for (const auto& [name, mark] : marks) {
    File& file = files_[name];
    if (file.done && file.mark == mark) continue;
    file = {mark, false};
    const bool done = (co_await rt::contain("manifests", name, apply_file(name))).value_or(false);
    files_[name].done = done;
    if (done) applying_.end("manifest " + name);
    fine = fine && done;
  }
  co_return fine;
}

rt::Task<bool> ManifestFolder::apply_file(std::string name) {
  const std::string key = key_of(name);
  const AppliedFile before = co_await recall(key);
  const auto text = co_await pool_.run([path = folder_ + "/" + name] { return read_manifest_file(path); });
  AppliedFile after = before;
  if (text.ok()) {
    if (before.sum == pki::sha256_hex(*text)) co_return true;
    after = co_await apply(*text, before);
  } else {
    after.sum.clear();
    after.error = text.error().message();
  }
  if (!after.error.empty()) applying_.fail(after.error, "manifest " + name);
  if (after == before) co_return after.error.empty();
  if (after.error.empty()) kLog.info("manifest applied", "file", name, "objects", after.objects.size());

  const auto remembered = co_await remember(key, after);
  if (!remembered.ok())
    kLog.warn("cannot record which manifests are applied", "error", remembered.error().message());
  co_return after.error.empty() && remembered.ok();
}

rt::Task<AppliedFile> ManifestFolder::apply(std::string text, AppliedFile before) {
  AppliedFile after;
  auto manifests = read_manifests(text);
  if (!manifests.ok()) {
    after = before;
    after.sum.clear();
    after.error = manifests.error().message();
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
  if (after.error.empty() && !before.objects.empty())
    declared = co_await pool_.run([folder = folder_] { return declared_in(folder); });
  for (const auto& object : before.objects) {
    if (now.contains(object)) continue;
    // While something fails it is not known what else the file has.
    if (after.error.empty() && !declared.ok()) after.error = object + ": " + declared.error().message();
    const auto removed = after.error.empty() ? co_await remove_one(object, *declared)
                                             : Result<void>(Error(Reason::kUnknown, ""));
    if (!removed.ok()) now.insert(object);
    if (!removed.ok() && after.error.empty()) after.error = object + ": " + removed.error().message();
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

rt::Task<Result<void>> ManifestFolder::remove_one(std::string object, const std::set<std::string>& declared) {
  const auto words = split(object, ' ');
  if (words.size() != 3) co_return ok();
  const auto resource = co_await resource_of(api::parse_gvk(words[0], words[1]));
  if (!resource.ok() && resource.error().is(Reason::kNotFound))
    co_return ok();  // its kind went, and all of it
  if (!resource.ok()) co_return resource.error();
  const auto slash = words[2].find('/');
  api::Key key = slash == std::string_view::npos ? api::Key("", std::string(words[2]))
                                                 : api::Key(std::string(words[2].substr(0, slash)),
                                                            std::string(words[2].substr(slash + 1)));
  if (declared.contains(identity_of(resource->gvk(), key))) co_return ok();  // It has only moved.
  client::DeleteOptions options;
  options.propagation = "Background";
  co_return client::ignore_not_found(
      co_await admin_.remove(resource->gvr, std::move(key), std::move(options)));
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

rt::Task<AppliedFile> ManifestFolder::recall(std::string key) {
  const auto record = co_await admin_.get(api::resources::kConfigMaps, record_key());
  if (!record.ok()) co_return AppliedFile();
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
