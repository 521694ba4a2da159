#include "offline/node_state.h"

#include "mk/api/pod_references.h"
#include "mk/api/resource.h"
#include "mk/base/log.h"
#include "mk/instance/data_directory.h"
#include "offline/recorder.h"

namespace mk::node::offline {
namespace {

constexpr Log kLog("node");
constexpr const char* kSavedListVersion = "saved";

using Answer = rt::Task<Result<api::Object>>;

Error no_server() {
  return Error(Reason::kServiceUnavailable, "no server is reachable");
}

Answer refuse() {
  co_return no_server();
}

class RecordingWatch final : public client::Watch {
 public:
  RecordingWatch(Recorder& recorder, std::string list, std::unique_ptr<client::Watch> inner)
      : recorder_(recorder), list_(std::move(list)), inner_(std::move(inner)) {}

  rt::Task<Result<client::WatchEvent>> next() override {
    using Type = client::WatchEvent::Type;
    auto event = co_await inner_->next();
    if (event.ok() && event->type != Type::kBookmark)
      recorder_.record(list_ + event->object.key().str(),
                       event->type == Type::kDeleted ? api::Object() : event->object);
    co_return event;
  }

 private:
  Recorder& recorder_;
  const std::string list_;
  const std::unique_ptr<client::Watch> inner_;
};

// Answers from the disk until it has a server's client, and records that client's answers afterwards.
class RecordingClient final : public client::Client {
 public:
  RecordingClient(Recorder& recorder, rt::Group& tasks) : recorder_(recorder), tasks_(tasks) {}

  void connect(client::Client& server) {
    server_ = &server;
    changed_.notify_all();
  }
  bool pods_confirmed() const { return pods_confirmed_; }

  // An object without a name records that there is no such object, which optional references need to know.
  Answer get(api::Gvr resource, api::Key key) override {
    if (resource == api::resources::kLeases) co_await until_connected();
    std::string saved_key = get_key(resource, key);
    Result<api::Object> answer = no_server();
    if (server_ != nullptr)
      answer = co_await server_->get(resource, key);
    else if (resource == api::resources::kNodes)
      saved_key = list_key(resource, "", "", "") + key.name;
    if (saved_key.empty()) co_return answer;
    if (answer.ok() || answer.error().is(Reason::kNotFound)) {
      recorder_.record(saved_key, answer.ok() ? *answer : api::Object(api::Json(api::JsonObject())));
    } else if (answer.error().is(Reason::kServiceUnavailable) || answer.error().is(Reason::kTimeout)) {
      api::Object saved = co_await recorder_.get(saved_key);
      if (!saved.name().empty()) co_return saved;
      if (saved) co_return Error(Reason::kNotFound, resource.qualified() + " \"" + key.name + "\" not found");
    }
    co_return answer;
  }

  // A list that is not saved waits for a server: an empty answer would open what a NetworkPolicy closes.
  rt::Task<Result<client::ObjectList>> list(api::Gvr resource, std::string ns,
                                            client::ListOptions options) override {
    const std::string key = list_key(resource, ns, options.label_selector, options.field_selector);
    const bool whole = options.limit == 0;
    if (server_ == nullptr) {
      if (!whole) co_return no_server();
      auto items = co_await recorder_.list(key);
      if (items) co_return client::ObjectList{std::move(*items), kSavedListVersion, ""};
      co_await until_connected();
    }
    auto listed = co_await server_->list(std::move(resource), std::move(ns), std::move(options));
    if (listed.ok() && whole) recorder_.record_list(key, listed->items);
    if (listed.ok() && key == recorder_.own_pods() && !pods_confirmed_)
      tasks_.spawn("save what running pods have read", fetch_references(listed->items));
    co_return listed;
  }

  rt::Task<Result<std::unique_ptr<client::Watch>>> watch(api::Gvr resource, std::string ns,
                                                         client::WatchOptions options) override {
    co_await until_connected();
    if (options.resource_version == kSavedListVersion)
      co_return Error(Reason::kExpired, "the list came from the node's disk");
    std::string key = list_key(resource, ns, options.label_selector, options.field_selector);
    if (key == recorder_.own_pods()) {  // an informer watches after it has delivered its list
      pods_confirmed_ = true;
      changed_.notify_all();
    }
    MK_CO_ASSIGN(auto inner, co_await server_->watch(std::move(resource), std::move(ns), std::move(options)));
    co_return std::unique_ptr<client::Watch>(
        std::make_unique<RecordingWatch>(recorder_, std::move(key), std::move(inner)));
  }

  Answer create_subresource(api::Gvr resource, api::Key key, std::string subresource,
                            api::Object object) override {
    const std::string saved_key = subresource == "token" ? token_key(object) : "";
    if (server_ == nullptr) {
      api::Object saved = co_await recorder_.get(saved_key);
      if (saved) co_return saved;
      co_return no_server();
    }
    auto answer = co_await server_->create_subresource(std::move(resource), std::move(key),
                                                       std::move(subresource), std::move(object));
    if (answer.ok() && !saved_key.empty()) recorder_.record(saved_key, *answer);
    co_return answer;
  }

  Answer patch(api::Gvr resource, api::Key key, std::string subresource, client::PatchType type,
               api::Json patch, client::WriteOptions options) override {
    if (resource == api::resources::kPods) {
      const auto phase = api::str(patch, "status.phase");
      MK_CO_TRY(co_await before_pod_write(key, phase == "Failed" || phase == "Succeeded"));
    }
    if (server_ == nullptr) co_return no_server();
    co_return co_await server_->patch(std::move(resource), std::move(key), std::move(subresource), type,
                                      std::move(patch), std::move(options));
  }

  Answer remove(api::Gvr resource, api::Key key, client::DeleteOptions options) override {
    if (resource == api::resources::kPods) MK_CO_TRY(co_await before_pod_write(key, true));
    if (server_ == nullptr) co_return no_server();
    co_return co_await server_->remove(std::move(resource), std::move(key), std::move(options));
  }

  Answer get_subresource(api::Gvr resource, api::Key key, std::string subresource) override {
    if (server_ == nullptr) return refuse();
    return server_->get_subresource(std::move(resource), std::move(key), std::move(subresource));
  }

  Answer create(api::Gvr resource, std::string ns, api::Object object,
                client::WriteOptions options) override {
    if (server_ == nullptr) return refuse();
    return server_->create(std::move(resource), std::move(ns), std::move(object), std::move(options));
  }

  Answer update(api::Gvr resource, api::Object object, std::string subresource,
                client::WriteOptions options) override {
    if (server_ == nullptr) return refuse();
    return server_->update(std::move(resource), std::move(object), std::move(subresource),
                           std::move(options));
  }

  rt::Task<Result<void>> remove_collection(api::Gvr resource, std::string ns, client::ListOptions which,
                                           client::DeleteOptions options) override {
    if (server_ == nullptr) co_return no_server();
    co_return co_await server_->remove_collection(std::move(resource), std::move(ns), std::move(which),
                                                  std::move(options));
  }

 private:
  rt::Task<> until_connected() {
    while (server_ == nullptr) co_await changed_.wait();
  }

  // A write that was computed from a saved pod fails, but only when a retry can succeed at once.
  rt::Task<Result<void>> before_pod_write(api::Key pod, bool ends_pod) {
    const bool outdated = server_ == nullptr;
    while (!pods_confirmed_) co_await changed_.wait();
    if (outdated) co_return Error(Reason::kServiceUnavailable, "no server was reachable");
    if (ends_pod) co_return co_await recorder_.retire(std::move(pod));
    co_return ok();
  }

  // The kubelet reads these objects only when it creates a container, so adopted pods would lack them.
  rt::Task<> fetch_references(api::Objects pods) {
    std::set<std::pair<api::Gvr, api::Key>> wanted;
    for (const api::Object& pod : pods) {
      const auto want = [&wanted](const api::Gvr& resource, std::string_view ns, std::string_view name) {
        if (!name.empty()) wanted.emplace(resource, api::Key(std::string(ns), std::string(name)));
      };
      want({"node.k8s.io", "v1", "runtimeclasses"}, "", pod.text_at("spec.runtimeClassName"));
      const auto spec = api::corev1::Pod(pod).spec();
      for (const auto containers : {spec.init_containers(), spec.containers()})
        for (const auto container : containers)
          for (const auto& [kind, name] : api::references_of(container))
            want(kind == "secret" ? api::resources::kSecrets : api::resources::kConfigMaps, pod.ns(), name);
    }
    for (const auto& each : wanted) (void)co_await get(each.first, each.second);
  }

  Recorder& recorder_;
  rt::Group& tasks_;
  client::Client* server_ = nullptr;
  bool pods_confirmed_ = false;
  rt::Event changed_;
};

class RecordedNodeState final : public NodeState {
 public:
  RecordedNodeState(rt::Loop& loop, rt::Clock& clock, std::string dir, const std::string& node_name,
                    Saving saving)
      : recorder_(loop, clock, std::move(dir), node_name, saving), tasks_(loop.executor()) {}

  client::Client& client(User user) override {
    return user == User::kKubelet ? kubelet_ : user == User::kProxy ? proxy_ : gateway_;
  }

  rt::Task<bool> start_offline() override {
    pod_ips_ = co_await recorder_.saved_pod_ips();
    if (pod_ips_) kLog.warn("the API is unavailable, so the node starts from its saved state");
    co_return pod_ips_.has_value();
  }

  void connect(client::Client& kubelet, client::Client& proxy, client::Client& gateway) override {
    kubelet_.connect(kubelet);
    proxy_.connect(proxy);
    gateway_.connect(gateway);
    recorder_.start(proxy);
  }

  rt::Task<> discard() override { return recorder_.discard(); }
  rt::Task<> stop() override {
    co_await tasks_.stop();
    co_await recorder_.stop();
  }
  bool offline() const override { return pod_ips_ && !kubelet_.pods_confirmed(); }
  std::vector<std::string> saved_pod_ips() const override {
    return offline() ? *pod_ips_ : std::vector<std::string>();
  }

 private:
  Recorder recorder_;
  rt::Group tasks_;
  RecordingClient kubelet_{recorder_, tasks_}, proxy_{recorder_, tasks_}, gateway_{recorder_, tasks_};
  std::optional<std::vector<std::string>> pod_ips_;  // set by a start from the saved state
};

}  // namespace

Result<Saving> parse_saving(const std::string& flag) {
  if (flag == "auto") return Saving::kAuto;
  if (flag == "all") return Saving::kAll;
  if (flag == "no-secrets") return Saving::kNoSecrets;
  if (flag == "none") return Saving::kNone;
  return Error(Failure::kBadSetting,
               "--offline-state must be auto, all, no-secrets or none, not \"" + flag + "\"");
}

std::unique_ptr<NodeState> make_node_state(rt::Loop& loop, rt::Clock& clock, const std::string& data_dir,
                                           const std::string& node_name, Saving saving) {
  return std::make_unique<RecordedNodeState>(loop, clock, instance::DataDirectory(data_dir).offline_state(),
                                             node_name, saving);
}

}  // namespace mk::node::offline
