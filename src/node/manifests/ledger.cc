#include "manifests/ledger.h"

#include <algorithm>
#include <set>

#include "mk/api/resource.h"
#include "mk/api/views/corev1.h"
#include "mk/base/strings.h"

namespace mk::node {
namespace {

constexpr std::size_t kFormerRunsMax = 1000;

std::string ledger_id(RecordedObject object) {
  if (object.key.ns.empty()) object.key.ns = "default";
  return short_digest(object.identity());
}

std::string ledger_id(const Manifest& manifest) {
  return ledger_id(RecordedObject{manifest.gvk, manifest.key});
}

auto latest_of(const std::map<std::string, std::int64_t>& texts) {
  return std::ranges::max_element(texts, {}, [](const auto& each) { return each.second; });
}

}  // namespace

rt::Task<Result<Ledger>> Ledger::load(client::Client& admin) {
  const auto stored = co_await admin.get(api::resources::kSecrets, {"kube-system", kManifestManager});
  Ledger out;
  if (!stored.ok() && stored.error().is(Reason::kNotFound)) co_return out;
  if (!stored.ok()) co_return stored.error();
  for (const auto& [name, text] : api::corev1::Secret(*stored).data()) {
    const auto parts = split(name, '.');
    if (parts.size() != 2) continue;
    const std::int64_t run = parse_int(base64_decode(text).value_or("")).value_or(0);
    out.objects_[std::string(parts[0])].emplace(parts[1], run);
    out.last_run_ = std::max(out.last_run_, run);
  }
  out.stored_ = out.entries();
  co_return out;
}

std::map<std::string, std::int64_t> Ledger::entries() const {
  std::map<std::string, std::int64_t> out;
  for (const auto& [id, texts] : objects_)
    for (const auto& [digest, run] : texts) out.emplace(std::string(id).append(".").append(digest), run);
  return out;
}

rt::Task<Result<void>> Ledger::save(client::Client& admin) {
  auto now = entries();
  api::JsonObject data;
  for (const auto& [name, run] : stored_)
    if (!now.contains(name)) data[name] = nullptr;
  for (const auto& [name, run] : now)
    if (!stored_.contains(name)) data[name] = api::text(base64_encode(std::to_string(run)));
  MK_CO_TRY(co_await patch_own_data(admin, api::resources::kSecrets, std::move(data)));
  stored_ = std::move(now);
  co_return ok();
}

const Ledger::Texts& Ledger::texts_of(const Manifest& manifest) const {
  static const Texts kNone;
  const auto found = objects_.find(ledger_id(manifest));
  return found == objects_.end() ? kNone : found->second;
}

bool Ledger::has(const Manifest& manifest) const {
  return texts_of(manifest).contains(manifest.digest);
}

bool Ledger::is_latest(const Manifest& manifest) const {
  return has(manifest) && latest_of(texts_of(manifest))->first == manifest.digest;
}

void Ledger::add(const Manifest& manifest, const std::string& digest) {
  Texts& texts = objects_[ledger_id(manifest)];
  if (!manifest.runs_once) texts.clear();
  texts.emplace(digest, manifest.runs_once ? ++last_run_ : 0);
}

void Ledger::forget(const RecordedObject& object) {
  objects_.erase(ledger_id(object));
}

void Ledger::trim(const ManifestSet& set, const Records& records) {
  std::set<std::string> known;
  for (const auto& [path, file] : set.files)
    for (const Manifest& each : file.manifests) known.insert(ledger_id(each));
  for (const auto& [key, record] : records)
    for (const auto* objects : {&record.objects, &record.kept})
      for (const std::string& each : *objects)
        if (const auto object = RecordedObject::parse(each)) known.insert(ledger_id(*object));
  std::multimap<std::int64_t, std::pair<Texts*, std::string>> former;
  for (auto& [id, texts] : objects_)
    for (const auto& [digest, run] : texts)
      if (!known.contains(id) || latest_of(texts)->first != digest)
        former.emplace(run, std::pair(&texts, digest));
  for (std::size_t left = former.size(); const auto& [run, place] : former)
    if (left-- > kFormerRunsMax || run == 0) place.first->erase(place.second);
}

}  // namespace mk::node
