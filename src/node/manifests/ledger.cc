#include "manifests/ledger.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "mk/api/resource.h"
#include "mk/api/views/corev1.h"
#include "mk/base/strings.h"

namespace mk::node {
namespace {

constexpr std::size_t kFormerRunsMax = 1000;
constexpr std::string_view kSuccessWord = "succeeded";

std::string ledger_id(RecordedObject object) {
  if (object.key.ns.empty()) object.key.ns = "default";
  return short_digest(object.identity());
}

RecordedObject object_of(const Manifest& manifest) {
  return {manifest.gvk, manifest.key};
}

auto latest_of(auto& texts) {
  return std::ranges::max_element(texts, {}, [](const auto& each) { return each.second.run; });
}

bool is_same_work(const std::string& digest, const std::string& other) {
  return digest.substr(0, kShortDigestDigits) == other.substr(0, kShortDigestDigits);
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
    const std::string entry = base64_decode(text).value_or("");
    const auto words = split(entry, ' ');
    if (words.empty()) continue;
    const std::int64_t run = parse_int(words.front()).value_or(0);
    out.objects_[std::string(parts[0])].emplace(parts[1], Text{run, words.back() == kSuccessWord});
    out.last_run_ = std::max(out.last_run_, run);
  }
  out.stored_ = out.entries();
  co_return out;
}

std::map<std::string, std::string> Ledger::entries() const {
  std::map<std::string, std::string> out;
  for (const auto& [id, texts] : objects_)
    for (const auto& [digest, text] : texts)
      out[fmt::format("{}.{}", id, digest)] =
          fmt::format("{} {}", text.run, text.has_succeeded ? kSuccessWord : "");
  return out;
}

rt::Task<Result<void>> Ledger::save(client::Client& admin) {
  auto now = entries();
  api::JsonObject data;
  for (const auto& [name, entry] : stored_)
    if (!now.contains(name)) data[name] = nullptr;
  for (const auto& [name, entry] : now)
    if (!stored_.contains(name) || stored_.at(name) != entry) data[name] = api::text(base64_encode(entry));
  MK_CO_TRY(co_await patch_own_data(admin, api::resources::kSecrets, std::move(data)));
  stored_ = std::move(now);
  co_return ok();
}

const Ledger::Texts& Ledger::texts_of(const RecordedObject& object) const {
  static const Texts kNone;
  const auto found = objects_.find(ledger_id(object));
  return found == objects_.end() ? kNone : found->second;
}

bool Ledger::has(const Manifest& manifest) const {
  return texts_of(object_of(manifest)).contains(manifest.digest) || has_succeeded(manifest);
}

bool Ledger::is_latest(const Manifest& manifest) const {
  return has(manifest) && is_same_work(latest_of(texts_of(object_of(manifest)))->first, manifest.digest);
}

void Ledger::add(const Manifest& manifest) {
  if (manifest.runs_once) return add_run(manifest, manifest.digest);
  objects_[ledger_id(object_of(manifest))] = {{manifest.digest, {}}};
}

void Ledger::add_run(const Manifest& manifest, const std::string& digest) {
  Texts& texts = objects_[ledger_id(object_of(manifest))];
  std::erase_if(texts, [&digest](const auto& each) { return is_same_work(each.first, digest); });
  texts[digest].run = ++last_run_;
}

bool Ledger::has_succeeded(const Manifest& manifest) const {
  return std::ranges::any_of(texts_of(object_of(manifest)), [&manifest](const auto& each) {
    return each.second.has_succeeded && is_same_work(each.first, manifest.digest);
  });
}

bool Ledger::has_succeeded(const RecordedObject& object) const {
  const Texts& texts = texts_of(object);
  return !texts.empty() && latest_of(texts)->second.has_succeeded;
}

void Ledger::note_success(const RecordedObject& object) {
  if (Texts& texts = objects_[ledger_id(object)]; !texts.empty())
    latest_of(texts)->second.has_succeeded = true;
}

void Ledger::forget_run(const RecordedObject& object) {
  Texts& texts = objects_[ledger_id(object)];
  if (!texts.empty() && !has_succeeded(object)) texts.erase(latest_of(texts));
}

void Ledger::trim(const ManifestSet& set, const Records& records) {
  std::set<std::string> known;
  for (const auto& [path, file] : set.files)
    for (const Manifest& each : file.manifests) known.insert(ledger_id(object_of(each)));
  for (const auto& [key, record] : records)
    for (const auto* objects : {&record.objects, &record.kept})
      for (const std::string& each : *objects)
        if (const auto object = RecordedObject::parse(each)) known.insert(ledger_id(*object));
  std::multimap<std::int64_t, std::pair<Texts*, std::string>> former;
  for (auto& [id, texts] : objects_)
    for (const auto& [digest, text] : texts)
      if (!known.contains(id) || latest_of(texts)->first != digest)
        former.emplace(text.run, std::pair(&texts, digest));
  for (std::size_t left = former.size(); const auto& [run, place] : former)
    if (left-- > kFormerRunsMax || run == 0) place.first->erase(place.second);
}

}  // namespace mk::node
