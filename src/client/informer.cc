#include "mk/client/informer.h"

#include "mk/api/readable.h"
#include "mk/base/fault.h"
#include "mk/base/log.h"
#include "mk/base/quarantine.h"

namespace mk::client {
namespace {

constexpr Log kLog("client");
constexpr rt::Duration kDelayMin = std::chrono::milliseconds(800);
constexpr rt::Duration kDelayMax = std::chrono::seconds(30);
// After an outage, a node must not lag for half a minute behind a server that works again.
constexpr rt::Duration kOutageDelayMax = std::chrono::seconds(2);
constexpr std::size_t kYieldEvery = 32;  // objects; about a millisecond, when handlers look into them

bool is_outage(const Error& error) {
  return error.is(Reason::kServiceUnavailable) || error.is(Reason::kTimeout);
}

}  // namespace

Informer::Informer(Client& client, rt::Clock& clock, rt::Random& random, api::Gvr resource, std::string ns,
                   ListOptions filter)
    : client_(client),
      clock_(clock),
      random_(random),
      resource_(std::move(resource)),
      ns_(std::move(ns)),
      filter_(std::move(filter)) {}

Informer::~Informer() = default;

void Informer::on_change(Handler handler) {
  handlers_.push_back(std::move(handler));
}

void Informer::start(rt::Group& group) {
  group.spawn("informer " + resource_.qualified(), run());
  if (has_quarantine()) group.spawn("resync " + resource_.qualified(), resync_after_quarantine());
}

// Handlers that failed for a quarantined object would otherwise wait for its next change.
rt::Task<> Informer::resync_after_quarantine() {
  while (has_quarantine()) co_await clock_.sleep_for(std::chrono::seconds(5));
  std::vector<api::Key> keys;
  keys.reserve(objects_.size());
  for (const auto& [key, stored] : objects_) keys.push_back(key);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (const api::Object object = get(keys[i])) notify(object, object);
    if (i % kYieldEvery == 0) co_await rt::when_idle();
  }
}

rt::Task<> Informer::wait_synced() {
  while (!synced_) co_await synced_event_.wait();
}

// Lists when it must, watches otherwise. Whatever ends a watch, the next one goes on from the last version
// seen, unless the server has forgotten it.
rt::Task<> Informer::run() {
  co_await rt::yield();  // many are started at once, and requests get in between
  // Limits the next pause during an outage. Returns whether to log the error: the pauses of a long outage are
  // too short for a line each.
  const auto note_failure = [this](const Error& error) {
    if (!is_outage(error)) return true;
    const bool is_new = delay_ < kOutageDelayMax;
    delay_ = std::min(delay_, kOutageDelayMax / 2);
    return is_new;
  };
  for (;;) {
    if (version_.empty()) {
      auto listed = co_await list();
      if (!listed.ok()) {
        if (note_failure(listed.error()))
          kLog.warn("list failed", "resource", resource_.qualified(), "error", listed.error().message());
        co_await pause();
        continue;
      }
    }
    const auto began = clock_.mono();
    const Error ended = co_await watch();
    if (ended.is(Reason::kExpired)) {
      version_.clear();
      expired_ = true;
    } else if (!ended.is(Reason::kGone) && note_failure(ended)) {
      kLog.info("watch failed", "resource", resource_.qualified(), "error", ended.message());
    }
    if (!go_on_at_once(ended, clock_.mono() - began)) co_await pause();
  }
}

// After an orderly end, and the first time that the version was too old; neither may spin.
bool Informer::go_on_at_once(const Error& ended, rt::Duration lasted) {
  if (ended.is(Reason::kGone)) return lasted > std::chrono::seconds(1);
  return ended.is(Reason::kExpired) && !std::exchange(relisted_at_once_, true);
}

// Exponential, with as much again by chance, so that clients that lost one server do not return as one.
rt::Task<> Informer::pause() {
  delay_ = std::clamp(delay_ * 2, kDelayMin, kDelayMax);
  const auto jittered =
      static_cast<std::int64_t>(static_cast<double>(delay_.count()) * (1.0 + random_.unit()));
  co_await clock_.sleep_for(std::min(rt::Duration(jittered), kDelayMax));
}

rt::Task<Result<void>> Informer::list() {
  ListOptions options = filter_;
  options.resource_version = expired_ ? "" : "0";
  auto listed = co_await client_.list(resource_, ns_, std::move(options));
  if (!listed) co_return std::move(listed).error();
  co_await replace_all(std::move(listed->items));
  version_ = std::move(listed->resource_version);
  expired_ = false;
  if (!synced_) {
    synced_ = true;
    synced_event_.notify_all();
  }
  co_return ok();
}

rt::Task<Error> Informer::watch() {
  WatchOptions options;
  options.label_selector = filter_.label_selector;
  options.field_selector = filter_.field_selector;
  options.resource_version = version_;
  auto opened = co_await client_.watch(resource_, ns_, std::move(options));
  if (!opened) co_return std::move(opened).error();
  for (;;) {
    auto event = co_await (*opened)->next();
    if (!event) co_return std::move(event).error();
    delay_ = {};  // it works
    relisted_at_once_ = false;
    apply(*event);
  }
}

rt::Task<> Informer::replace_all(std::vector<api::Object> items) {
  std::set<api::Key> present;
  std::size_t handled = 0;
  const bool first = objects_.empty();
  for (auto& item : items) {
    if (!first) present.insert(item.key());
    put(std::move(item));
    if (++handled % kYieldEvery == 0) co_await rt::when_idle();
  }
  if (first) co_return;
  std::vector<api::Key> gone;
  for (const auto& [key, object] : objects_)
    if (present.count(key) == 0) gone.push_back(key);
  for (const auto& key : gone) {
    erase(key);
    if (++handled % kYieldEvery == 0) co_await rt::when_idle();
  }
}

void Informer::apply(const WatchEvent& event) {
  switch (event.type) {
    case WatchEvent::Type::kAdded:
    case WatchEvent::Type::kModified:
      put(event.object);
      break;
    case WatchEvent::Type::kDeleted:
      erase(event.object.key());
      break;
    case WatchEvent::Type::kBookmark:
      break;
  }
  const auto version = event.object.resource_version();
  if (!version.empty()) version_ = version;
}

void Informer::put(api::Object object) {
  if (api::is_unreadable(object)) return;  // a component would act on the placeholder's empty spec
  Entry& entry = *objects_.try_emplace(object.key()).first;
  const api::Object before = entry.second.object.open();
  if (before && before.resource_version() == object.resource_version() && before.uid() == object.uid())
    return;
  entry.second.object = object;
  reindex(entry, object);
  notify(before, object);
}

void Informer::erase(const api::Key& key) {
  const auto found = objects_.find(key);
  if (found == objects_.end()) return;
  const api::Object before = found->second.object.open();
  reindex(*found, api::Object());
  objects_.erase(found);
  notify(before, api::Object());
}

void Informer::notify(const api::Object& before, const api::Object& after) {
  const std::string name = unit_name(after ? after : before);
  for (const auto& handler : handlers_) (void)contain("informer", name, [&] { handler(before, after); });
}

std::string Informer::unit_name(const api::Object& object) const {
  return resource_.resource + " " + object.key().str();
}

api::Object Informer::get(const api::Key& key) const {
  const auto found = objects_.find(key);
  return found == objects_.end() ? api::Object() : found->second.object.open();
}

api::Objects Informer::all() const {
  api::Objects out;
  out.reserve(objects_.size());
  for (const auto& [key, stored] : objects_) out.push_back(stored.object);
  return out;
}

api::Objects Informer::in_namespace(const std::string& ns) const {
  api::Objects out;
  for (auto at = objects_.lower_bound(api::Key(ns, "")); at != objects_.end() && at->first.ns == ns; ++at)
    out.push_back(at->second.object);
  return out;
}

}  // namespace mk::client
