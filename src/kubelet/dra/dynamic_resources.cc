#include "dra/dynamic_resources.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/log.h"

namespace mk::kubelet {
namespace {

constexpr Log kLog("kubelet");
constexpr auto kTakeBackEvery = std::chrono::seconds(60);

PreparedDevice read_prepared(const Fields& device) {
  PreparedDevice out{std::string(device.text(2)), std::string(device.text(3)), {}, {}, {}};
  for (const auto request : device.all(1)) out.requests.emplace_back(request);
  for (const auto name : device.all(4)) out.cdi_devices.emplace_back(name);
  if (device.has(5)) out.share = device.text(5);
  return out;
}

}  // namespace

// One at a time prepares a claim or takes it back. All are taken at once, so nobody waits for a circle.
struct DynamicResources::Hold {
  static rt::Task<Hold> take(DynamicResources& owner, std::vector<std::string> keys) {
    const auto is_busy = [&owner](const std::string& key) { return owner.busy_.count(key) != 0; };
    while (std::any_of(keys.begin(), keys.end(), is_busy)) co_await owner.freed_.wait();
    owner.busy_.insert(keys.begin(), keys.end());
    co_return Hold(owner, std::move(keys));
  }
  Hold(DynamicResources& owner, std::vector<std::string> keys) : owner_(&owner), keys_(std::move(keys)) {}
  Hold(Hold&& other) noexcept : owner_(std::exchange(other.owner_, nullptr)), keys_(std::move(other.keys_)) {}
  ~Hold() {
    if (owner_ == nullptr) return;
    for (const auto& key : keys_) owner_->busy_.erase(key);
    owner_->freed_.notify_all();
  }
  DynamicResources* owner_;
  std::vector<std::string> keys_;
};

DynamicResources::DynamicResources(Context& context, PluginRegistry& registry,
                                   std::function<void()> health_changed)
    : context_(context), drivers_(context, registry) {
  drivers_.on_health = [this, changed = std::move(health_changed)](const std::string& driver,
                                                                   const std::string& message) {
    if (message.empty() ? healths_.forget(driver) : healths_.report(driver, message, context_.clock.mono()))
      changed();
  };
}

void DynamicResources::start(rt::Group& group) {
  if (const auto text = read_file(path()); text.ok()) {
    auto claims = from_checkpoint(*text);
    if (claims.ok())
      claims_ = std::move(*claims);
    else
      kLog.error(
          "cannot read which ResourceClaims are prepared; they will not be unprepared when their pods "
          "terminate",
          "file", path(), "error", claims.error().message());
  }
  drivers_.start(group);
}

void DynamicResources::take_back_unless(rt::Group& group, std::function<bool(const std::string& uid)> known) {
  group.spawn("resource claims of lost pods", take_back(std::move(known)));
}

rt::Task<> DynamicResources::take_back(std::function<bool(const std::string& uid)> known) {
  while (true) {
    std::set<std::string> lost;
    for (const auto& [key, claim] : claims_)
      for (const auto& uid : claim.pods)
        if (!known(uid)) lost.insert(uid);
    for (const auto& uid : lost)
      if (const auto done = co_await unprepare(uid); !done.ok())
        kLog.warn("cannot unprepare the resources of a deleted pod, will retry", "pod", uid, "error",
                  done.error().message());
    co_await context_.clock.sleep_for(kTakeBackEvery);
  }
}

// Snapshots of the state reach the disk in their order.
rt::Task<Result<void>> DynamicResources::save() {
  std::vector<std::string> file{""};
  const Hold hold = co_await Hold::take(*this, std::move(file));
  auto work = [path = path(), text = to_checkpoint(claims_)] { return write_file(path, text, 0600); };
  auto done = co_await context_.pool.run(std::move(work));
  if (!done.ok()) co_return std::move(done).error().wrap("checkpoint ResourceClaim state");
  co_return ok();
}

// --- preparing ------------------------------------------------------------------------------------------

rt::Task<Result<void>> DynamicResources::prepare(api::Object pod) {
  auto done = co_await prepare_claims(std::move(pod));
  if (!done.ok()) co_return std::move(done).error().wrap("prepare dynamic resources");
  co_return ok();
}

// Nothing is remembered before all is known to be in order: a pod that cannot start can go at once.
rt::Task<Result<std::vector<DynamicResources::Request>>> DynamicResources::read_claims(api::Object pod) {
  std::vector<Request> out;
  MK_CO_ASSIGN(const auto wanted, api::dra::claims_of(pod));
  for (const auto& item : wanted) {
    const api::Key key(std::string(pod.ns()), item.claim);
    auto claim = co_await context_.client.get(api::dra::kResourceClaims, key);
    if (!claim.ok()) co_return std::move(claim).error().wrap("fetch ResourceClaim " + item.claim);
    MK_CO_ASSIGN(ClaimState state, check_claim(pod, item, *claim));
    for (const auto& [driver, devices] : state.drivers) MK_CO_TRY(drivers_.check(driver));
    out.push_back({std::move(state), key.str()});
  }
  co_return out;
}

rt::Task<Result<void>> DynamicResources::prepare_claims(api::Object pod) {
  MK_CO_ASSIGN(const std::vector<Request> requests, co_await read_claims(pod));
  if (requests.empty()) co_return ok();
  std::vector<std::string> keys, open;
  for (const auto& request : requests) keys.push_back(request.key);
  const Hold hold = co_await Hold::take(*this, keys);
  for (const auto& request : requests) {
    const auto [known, is_new] = claims_.try_emplace(request.key, request.claim);
    if (known->second.uid != request.claim.uid)
      co_return Error(Reason::kConflict,
                      fmt::format("old ResourceClaim with same name {} and different UID {} still exists "
                                  "(previous pod force-deleted?!)",
                                  request.claim.name, known->second.uid));
    known->second.pods.emplace(pod.uid());
    if (!known->second.prepared) open.push_back(request.key);
  }
  MK_CO_TRY(co_await save());
  if (open.empty()) co_return ok();
  MK_CO_TRY(co_await ask_all(true, open));
  for (const auto& key : open) claims_[key].prepared = true;
  co_return co_await save();
}

rt::Task<Result<void>> DynamicResources::ask_all(bool prepare, std::vector<std::string> keys) {
  std::map<std::string, std::vector<std::string>> batches;  // by driver
  for (const auto& key : keys)
    for (const auto& [driver, devices] : claims_[key].drivers) batches[driver].push_back(key);
  for (const auto& [driver, batch] : batches) MK_CO_TRY(co_await ask(driver, prepare, batch));
  co_return ok();
}

rt::Task<Result<void>> DynamicResources::ask(std::string driver, bool prepare,
                                             std::vector<std::string> keys) {
  const std::string method = prepare ? "NodePrepareResources" : "NodeUnprepareResources";
  Message request;
  for (const auto& key : keys) {
    const auto& claim = claims_[key];
    Message item;
    item.text(1, claim.ns).text(2, claim.uid).text(3, claim.name);
    request.message(1, item);
  }
  MK_CO_TRY(drivers_.check(driver));
  auto answer = co_await drivers_.call(driver, method, std::move(request));
  if (!answer.ok()) co_return std::move(answer).error().wrap(method);
  auto read = read_answer(driver, prepare, keys, *answer);
  if (!read.ok()) co_return Error(read.error().reason(), method + " " + read.error().message());
  co_return ok();
}

Result<void> DynamicResources::read_answer(const std::string& driver, bool prepare,
                                           const std::vector<std::string>& keys, const std::string& answer) {
  const auto fields = Fields::parse(answer);
  if (!fields) return Error(Reason::kInternalError, "returned a malformed message");
  std::set<std::string> left(keys.begin(), keys.end());
  for (const auto& [uid, bytes] : fields->map(1)) {
    const auto key = std::find_if(keys.begin(), keys.end(), [&, &wanted = uid](const auto& each) {
      return claims_[each].uid == wanted;
    });
    if (key == keys.end())
      return Error(Reason::kInternalError, "returned result for unknown claim UID " + uid);
    const auto result = Fields::parse(bytes);
    if (!result) return Error(Reason::kInternalError, "returned a malformed message");
    ClaimState& claim = claims_[*key];
    if (const auto error = result->text(prepare ? 2 : 1); !error.empty())
      return Error(Reason::kConflict, fmt::format("failed for ResourceClaim {}: {}", claim.name, error));
    left.erase(*key);
    if (!prepare) continue;
    auto& devices = claim.drivers[driver];
    devices.clear();
    for (const auto device : result->all(1))
      if (const auto parsed = Fields::parse(device)) devices.push_back(read_prepared(*parsed));
  }
  if (left.empty()) return ok();
  return Error(Reason::kInternalError, fmt::format("skipped {} ResourceClaims", left.size()));
}

rt::Task<Result<void>> DynamicResources::unprepare(std::string pod_uid) {
  std::vector<std::string> keys, last;
  for (const auto& [key, claim] : claims_)
    if (claim.pods.count(pod_uid) != 0) keys.push_back(key);
  if (keys.empty()) co_return ok();
  const Hold hold = co_await Hold::take(*this, keys);
  for (const auto& key : keys) {
    const auto found = claims_.find(key);
    if (found == claims_.end() || found->second.pods.count(pod_uid) == 0) continue;
    if (found->second.pods.size() > 1)
      found->second.pods.erase(pod_uid);
    else
      last.push_back(key);
  }
  auto done = co_await ask_all(false, last);
  if (!done.ok()) co_return std::move(done).error().wrap("unprepare dynamic resources");
  for (const auto& key : last) claims_.erase(key);
  co_return co_await save();
}

// --- containers -----------------------------------------------------------------------------------------

Result<std::vector<std::string>> DynamicResources::cdi_devices(const api::Object& pod,
                                                               corev1::Container container) const {
  std::vector<std::string> out;
  for (const auto& [name, requests] : requests_of(pod, container)) {
    const auto claim = claims_.find(std::string(pod.ns()) + "/" + name);
    if (claim == claims_.end())
      return Error(Reason::kConflict, fmt::format("ResourceClaim {} is not prepared", name));
    for (const auto& request : requests) {
      const auto devices = claim->second.cdi_devices(request);
      out.insert(out.end(), devices.begin(), devices.end());
    }
  }
  return out;
}

std::vector<Owned<corev1::ResourceStatus>> DynamicResources::health(const api::Object& pod,
                                                                    corev1::Container container) const {
  std::vector<Owned<corev1::ResourceStatus>> out;
  const auto wanted = api::dra::claims_of(pod).value_or({});
  for (const auto used : container.resources().claims()) {
    const auto name = used.name(), request = used.request();
    const auto named =
        std::find_if(wanted.begin(), wanted.end(), [&](const auto& each) { return each.name == name; });
    const auto claim =
        named == wanted.end() ? claims_.end() : claims_.find(std::string(pod.ns()) + "/" + named->claim);
    if (claim == claims_.end()) continue;
    api::Draft<corev1::ResourceStatus> status;
    std::set<std::string> ids;  // devices may share a CDI name, and the API refuses duplicates
    for (const auto& [driver, devices] : claim->second.drivers) {
      for (const auto& device : devices) {
        if (!device.belongs_to(request.substr(0, request.find('/')))) continue;
        const std::string id = device.cdi_devices.empty() ? driver + "/" + device.pool + "/" + device.name
                                                          : device.cdi_devices.front();
        if (!ids.insert(id).second) continue;
        const auto shown = status.resources().append();
        shown.resource_id().set(id);
        healths_.show(shown, driver, device.pool, device.name, context_.clock.mono());
      }
    }
    status.name().set_text(fmt::format("claim:{}{}{}", name, request.empty() ? "" : "/", request));
    if (!ids.empty()) out.emplace_back(status);
  }
  return out;
}

std::vector<const ClaimState*> DynamicResources::claims(const api::Object& pod,
                                                        corev1::Container container) const {
  std::vector<const ClaimState*> out;
  for (const auto& [name, requests] : requests_of(pod, container))
    if (const auto claim = claims_.find(std::string(pod.ns()) + "/" + name); claim != claims_.end())
      out.push_back(&claim->second);
  return out;
}

}  // namespace mk::kubelet
