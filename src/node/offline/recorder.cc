#include "offline/recorder.h"

#include "mk/api/resource.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/retried_work.h"
#include "offline/start_rule.h"

namespace mk::node::offline {
namespace {

constexpr Log kLog("node");
constexpr auto kBatchDelay = std::chrono::seconds(2), kSaveRetry = std::chrono::seconds(30);
constexpr const char* kSecretsAnnotation = "mk.io/offline-secrets";  // of the Namespace kube-system

}  // namespace

rt::Task<Result<void>> permit_saved_secrets(client::Client& admin) {
  api::Json patch;
  api::set(patch, "metadata.annotations", api::JsonObject{{kSecretsAnnotation, "true"}});
  const api::Key key("", "kube-system");
  auto patched = co_await admin.patch(api::resources::kNamespaces, key, "", client::PatchType::kMerge,
                                      std::move(patch), client::WriteOptions());
  if (!patched.ok()) co_return std::move(patched).error();
  co_return ok();
}

Recorder::Recorder(rt::Loop& loop, rt::Clock& clock, std::string dir, const std::string& node_name,
                   Saving saving)
    : clock_(clock),
      dir_(std::move(dir)),
      own_pods_(own_pods_key(node_name)),
      saving_(saving),
      saved_(dir_, node_name),
      tasks_(loop.executor()) {}

void Recorder::start(client::Client& reader) {
  tasks_.spawn("save the node's state", saving_ == Saving::kNone ? discard() : run(reader));
}

rt::Task<> Recorder::stop() {
  co_await tasks_.stop();
  if (writing_ && (co_await flush()).ok()) (void)co_await thread_.run([this] { return saved_.save_all(); });
}

rt::Task<bool> Recorder::may_save_secrets(client::Client& reader) {
  while (saving_ == Saving::kAuto) {
    client::ListOptions options;
    options.field_selector = "metadata.name=kube-system";
    const auto found = co_await reader.list(api::resources::kNamespaces, "", std::move(options));
    if (found.ok())
      co_return !found->items.empty() && found->items.front().annotation(kSecretsAnnotation) == "true";
    co_await clock_.sleep_for(kBatchDelay);
  }
  co_return saving_ == Saving::kAll;
}

rt::Task<> Recorder::run(client::Client& reader) {
  const bool secrets = co_await may_save_secrets(reader);
  kLog.info("the node saves its state for a start without a server", "secrets", secrets ? "yes" : "no");
  Result<void> saved = co_await thread_.run([this, secrets] { return saved_.keep_secrets(secrets); });
  writing_ = true;
  RetriedWork work("node", "NodeStateNotSaved", "cannot save the node's state");

  for (;;) {
    work.record(saved);
    while (saved.ok() && batch_.lists.empty() && batch_.objects.empty()) co_await recorded_.wait();
    co_await clock_.sleep_for(saved.ok() ? kBatchDelay : kSaveRetry);
    saved = co_await flush();
  }
}

rt::Task<Result<void>> Recorder::flush() {
  auto work = [this, batch = std::exchange(batch_, {})] { return saved_.save(batch); };
  co_return co_await thread_.run(std::move(work));
}

void Recorder::record(const std::string& key, const api::Object& object) {
  if (saving_ == Saving::kNone) return;
  if (key.starts_with(own_pods_)) {
    stateful_pods_.erase(key);
    if (object && is_stateful(object)) stateful_pods_[key] = object.uid();
  }
  batch_.objects[key] = object ? api::Packed(object) : api::Packed();
  recorded_.notify_all();
}

void Recorder::record_list(const std::string& key, const std::vector<api::Object>& items) {
  if (saving_ == Saving::kNone) return;
  if (key == own_pods_) stateful_pods_.clear();
  auto& objects = batch_.objects;
  for (auto at = objects.lower_bound(key); at != objects.end() && at->first.starts_with(key);)
    at = objects.erase(at);
  batch_.lists.insert(key);
  for (const auto& item : items) record(key + item.key().str(), item);
  recorded_.notify_all();
}

rt::Task<Result<void>> Recorder::retire(api::Key pod) {
  const auto found = stateful_pods_.find(own_pods_ + pod.str());
  if (found == stateful_pods_.end()) co_return ok();
  auto work = [this, uid = found->second] { return saved_.retire(uid); };
  co_return co_await thread_.run(std::move(work));
}

rt::Task<std::optional<std::vector<std::string>>> Recorder::saved_pod_ips() {
  if (saving_ == Saving::kNone) {
    co_await discard();
    co_return std::nullopt;
  }
  co_return co_await thread_.run([this] {
    if (saving_ == Saving::kNoSecrets) (void)saved_.keep_secrets(false);  // a failure deletes the file
    return saved_.pod_ips();
  });
}

rt::Task<api::Object> Recorder::get(std::string key) {
  if (const auto found = batch_.objects.find(key); found != batch_.objects.end())
    co_return found->second.open();
  auto work = [this, key] { return saved_.get(key); };
  co_return co_await thread_.run(std::move(work));
}

rt::Task<std::optional<std::vector<api::Object>>> Recorder::list(std::string key) {
  auto work = [this, key] { return saved_.list(key); };
  co_return co_await thread_.run(std::move(work));
}

rt::Task<> Recorder::discard() {
  const auto removed = co_await thread_.run([this] { return remove_tree(dir_); });
  if (!removed.ok()) kLog.warn("cannot delete the node's saved state", "error", removed.error().message());
}

}  // namespace mk::node::offline
