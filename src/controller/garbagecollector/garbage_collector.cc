#include "garbagecollector/garbage_collector.h"

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "kit/finalizers.h"
#include "kit/objects.h"
#include "mk/rt/backoff.h"

namespace mk::controller {

using gc::Node;
using gc::Owner;

namespace {
constexpr std::size_t kYieldEvery = 128;  // objects; about a millisecond
constexpr auto kFirstListTimeout = std::chrono::seconds(30);
constexpr auto kAggregatedWatchTime = std::chrono::minutes(10);
}  // namespace

GarbageCollector::GarbageCollector(Context& context_)
    : Controller(context_, "generic-garbage-collector"),
      defined_(cache(kDefinitions)),
      aggregated_(context_, name()) {
  const auto changed = [this](const api::ResourceInfo& resource, bool served) {
    if (!started_) return;
    turns_.erase(&resource);
    unlisted_.erase(&resource);
    if (!served) return;
    begin_following(resource);
    for (const auto& uid : std::exchange(unresolved_, {})) enqueue(api::Key("", uid));
  };
  defined_.on_change(changed);
  aggregated_.on_change(changed);
}

void GarbageCollector::start() {
  started_ = true;
  for (const auto& resource : api::builtin_resources()) {
    // Events own nothing, are owned by nothing, and are many.
    if (resource.gvr.resource == "events") continue;
    if (!resource.has_verb("list") || !resource.has_verb("delete")) continue;
    begin_following(resource);
  }
  for (const auto* resource : defined_.all()) begin_following(*resource);
  for (const auto* resource : aggregated_.all()) begin_following(*resource);
  context().group.spawn("garbage collector", begin());
}

void GarbageCollector::begin_following(const api::ResourceInfo& resource) {
  if (!resource.has_verb("watch")) return;
  turns_[&resource] = ++last_turn_;
  ++unsynced_;
  unlisted_.insert(&resource);
  context().group.spawn("garbage collector", follow(&resource, last_turn_));
}

bool GarbageCollector::followed(const api::ResourceInfo* resource, std::uint64_t turn) const {
  const auto found = turns_.find(resource);
  return found != turns_.end() && found->second == turn;
}

// The resource is gone, and its objects with it; unless they are seen through another version by now.
void GarbageCollector::forget_all(const api::ResourceInfo* resource) {
  for (const auto& uid : std::exchange(uids_[resource], {})) {
    const auto* node = graph_.find(uid);
    if (node && node->resource == resource) look_at(graph_.remove(uid));
  }
  uids_.erase(resource);
}

rt::Task<> GarbageCollector::wait_synced() {
  while (unsynced_ > 0) co_await synced_.wait();
}

// Waiting for the first lists saves a request for each owner. It is not needed for safety, because an owner
// that the graph lacks is read from the server.
rt::Task<> GarbageCollector::begin() {
  co_await rt::race(wait_synced(), clock().sleep_for(kFirstListTimeout));
  Controller::start();
}

rt::Task<> GarbageCollector::follow(const api::ResourceInfo* resource, std::uint64_t turn) {
  bool first = true;
  rt::Backoff retry(std::chrono::seconds(1), std::chrono::seconds(60));
  const auto seen_once = [&] {
    if (std::exchange(first, false) && --unsynced_ == 0) synced_.notify_all();
  };
  co_await rt::yield();
  while (followed(resource, turn)) {
    const auto version = co_await list(resource);
    if (version.ok() || version.error().is(Reason::kNotFound) || version.error().is(Reason::kForbidden)) {
      seen_once();
      unlisted_.erase(resource);
    } else if (followed(resource, turn)) {
      unlisted_.insert(resource);
      log().warn(
          "the garbage collector cannot list a resource and continues without it; check its conversion "
          "webhook or its APIService",
          "resource", resource->gvr.qualified(), "error", version.error().message());
    }
    if (version.ok()) {
      retry.reset();
      const auto error = co_await watch_for_a_while(resource, *version);
      log().debug("watch ended", "resource", resource->gvr.qualified(), "why", error.message());
      if (followed(resource, turn)) unlisted_.insert(resource);
    }
    if (!followed(resource, turn)) break;
    co_await clock().sleep_for(retry.next());
  }
  seen_once();
  if (!turns_.contains(resource)) forget_all(resource);
}

rt::Task<Result<std::string>> GarbageCollector::list(const api::ResourceInfo* resource) {
  std::unordered_set<std::string> vanished = uids_[resource];
  std::size_t observed = 0;
  // Whole: the API shares the objects of its cache, and would read every page but the first from the disk.
  MK_CO_ASSIGN(auto all, co_await client_for(resource).list(resource->gvr, "", client::ListOptions()));
  for (auto& item : all.items) {
    const api::Object object = std::exchange(item, {});  // a handle keeps what it has opened
    observe(*resource, object, false);
    vanished.erase(std::string(object.uid()));
    if (++observed % kYieldEvery == 0) co_await rt::when_idle();
  }
  for (const auto& uid : vanished) {
    uids_[resource].erase(uid);
    look_at(graph_.remove(uid));
  }
  co_return all.resource_version;
}

// Another server can vanish without closing its connection.
rt::Task<Error> GarbageCollector::watch_for_a_while(const api::ResourceInfo* resource, std::string version) {
  if (!aggregated_.contains(*resource)) co_return co_await watch_from(resource, std::move(version));
  const auto error =
      co_await rt::with_timeout(clock(), kAggregatedWatchTime, watch_from(resource, std::move(version)));
  co_return error.value_or(Error(Reason::kTimeout, "the resource is listed again"));
}

rt::Task<Error> GarbageCollector::watch_from(const api::ResourceInfo* resource, std::string version) {
  while (true) {
    client::WatchOptions options;
    options.resource_version = version;
    auto watch = co_await client_for(resource).watch(resource->gvr, "", std::move(options));
    if (!watch.ok()) co_return std::move(watch).error();
    bool ended = false;
    while (!ended) {
      auto event = co_await (*watch)->next();
      if (!event.ok()) {
        // The pause before the next list keeps another server that ends each watch from causing a busy loop.
        if (!event.error().is(Reason::kGone) || aggregated_.contains(*resource))
          co_return std::move(event).error();
        ended = true;  // in the ordinary way: go on from where it stopped
        continue;
      }
      version = std::string(event->object.resource_version());
      if (event->type == client::WatchEvent::Type::kBookmark) continue;
      observe(*resource, event->object, event->type == client::WatchEvent::Type::kDeleted);
    }
    co_await rt::yield();
  }
}

void GarbageCollector::observe(const api::ResourceInfo& resource, const api::Object& object, bool gone) {
  auto node = gc::node_of(resource, object);
  if (node.uid.empty()) return;
  if (gone) {
    uids_[&resource].erase(node.uid);
    unresolved_.erase(node.uid);
    graph_.note_deleted(node.uid);
    look_at(graph_.remove(node.uid));
  } else {
    uids_[&resource].insert(node.uid);
    look_at(graph_.put(std::move(node)));
  }
}

void GarbageCollector::look_at(const std::vector<std::string>& uids) {
  for (const auto& uid : uids) enqueue(api::Key("", uid));
}

rt::Task<Result<void>> GarbageCollector::reconcile(api::Key key) {
  const auto* found = graph_.find(key.name);
  if (!found) co_return ok();
  const Node node = *found;
  if (node.deleting && node.orphan) co_return co_await finish_orphan(node);
  if (node.deleting && node.foreground) co_return co_await finish_foreground(node);
  // The change that ends one of these owners brings the object back.
  const auto lives = [&](const Owner& owner) {
    const auto* known = graph_.find(owner.uid);
    return known != nullptr && !known->deleting && known->key.ns == node.key.ns;
  };
  if (node.deleting || std::all_of(node.owners.begin(), node.owners.end(), lives)) co_return ok();
  co_return co_await collect(node);
}

// An owner not in the graph may be newer than our watch, or of a kind we do not watch: the server knows.
rt::Task<Result<GarbageCollector::State>> GarbageCollector::state_of(const Node& dependent,
                                                                     const Owner& owner) {
  const auto* found = graph_.find(owner.uid);
  const auto* resource = found ? found->resource : nullptr;
  const auto kind = api::parse_gvk(owner.api_version, owner.kind);
  if (!resource) resource = api::find_builtin(kind);
  if (!resource) resource = defined_.find(kind);
  if (!resource) resource = aggregated_.find(kind);
  // A cluster-scoped object cannot belong to a namespaced one, so such a reference never resolves.
  if (resource && resource->namespaced && dependent.key.ns.empty()) co_return State::kSolid;
  if (found) {
    if (resource->namespaced && found->key.ns != dependent.key.ns) co_return State::kAbsent;
    co_return found->deleting && found->foreground ? State::kWaiting : State::kSolid;
  }
  if (!resource) {
    // A definition is often deleted together with its last objects. Without that evidence the owner stays.
    if (!dependent.key.ns.empty() && graph_.seen_deleted(owner.uid)) co_return State::kAbsent;
    unresolved_.insert(dependent.uid);
    co_return State::kSolid;
  }
  api::Key key(resource->namespaced ? dependent.key.ns : "", owner.name);
  auto live = co_await client_for(resource).get(resource->gvr, std::move(key));
  if (live.ok()) {
    const Node node = gc::node_of(*resource, *live);
    if (node.uid != owner.uid) co_return State::kAbsent;
    co_return node.deleting&& node.foreground ? State::kWaiting : State::kSolid;
  }
  if (live.error().is(Reason::kNotFound)) co_return State::kAbsent;
  co_return std::move(live).error();
}

rt::Task<Result<void>> GarbageCollector::collect(Node stale) {
  // The latest word on its owners: what is deleted is gone for good.
  auto live = co_await client_for(stale.resource).get(stale.resource->gvr, stale.key);
  if (!live.ok()) {
    if (live.error().is(Reason::kNotFound)) co_return ok();
    co_return std::move(live).error();
  }
  const Node node = gc::node_of(*stale.resource, *live);
  if (node.uid != stale.uid || node.deleting) co_return ok();
  const std::string version(live->resource_version());
  gc::Owners owners;
  std::vector<std::string> not_solid;
  for (const auto& owner : node.owners) {
    MK_CO_ASSIGN(const auto state, co_await state_of(node, owner));
    if (state == State::kSolid) ++owners.solid;
    if (state == State::kWaiting) ++owners.waiting;
    if (state == State::kAbsent) ++owners.absent;
    if (state != State::kSolid) not_solid.push_back(owner.uid);
  }
  switch (gc::judge(owners, !graph_.dependents(node.uid).empty())) {
    case gc::Verdict::kKeep:
      break;
    case gc::Verdict::kDropReferences:
      co_return co_await drop_references(node, std::move(not_solid));
    case gc::Verdict::kDeleteForeground:
      MK_CO_TRY(co_await unblock_cycle(node));
      co_return co_await remove(node, version, "Foreground");
    case gc::Verdict::kDelete:
      co_return co_await remove(node, version,
                                node.orphan       ? "Orphan"
                                : node.foreground ? "Foreground"
                                                  : "Background");
  }
  co_return ok();
}

rt::Task<Result<void>> GarbageCollector::finish_foreground(Node node) {
  // A dependent that is being deleted needs nothing more. In a circle it would queue this object again.
  for (const auto& uid : graph_.dependents(node.uid)) {
    if (const auto* dependent = graph_.find(uid); dependent && !dependent->deleting)
      enqueue(api::Key("", uid));
  }
  if (graph_.blocked(node.uid)) co_return ok();  // the end of the last dependent brings us back
  co_return co_await drop_finalizer(node, "foregroundDeletion");
}

// A dependent that kept its reference would be deleted once its resource can be listed again. A list of one
// namespace often succeeds where that of the cluster fails, because it has nothing to convert.
rt::Task<Result<void>> GarbageCollector::find_unlisted_dependents(Node owner) {
  if (auto complete = aggregated_.check_complete(); !complete.ok())
    co_return std::move(complete).error().wrap(owner.key.str() + " keeps its finalizer \"orphan\"");
  for (const auto* resource : std::vector(unlisted_.begin(), unlisted_.end())) {
    if (!owner.key.ns.empty() && !resource->namespaced) continue;
    auto listed = co_await client_for(resource).list(resource->gvr, owner.key.ns, client::ListOptions());
    if (!listed.ok()) {
      if (listed.error().is(Reason::kNotFound)) continue;
      co_return std::move(listed).error().wrap(owner.key.str() + " keeps its finalizer \"orphan\" until " +
                                               resource->gvr.qualified() + " can be listed");
    }
    for (const auto& object : listed->items) {
      const Node node = gc::node_of(*resource, object);
      if (std::any_of(node.owners.begin(), node.owners.end(),
                      [&owner](const Owner& each) { return each.uid == owner.uid; }))
        MK_CO_TRY(co_await drop_references(node, std::vector(1, owner.uid)));
    }
  }
  co_return ok();
}

rt::Task<Result<void>> GarbageCollector::finish_orphan(Node node) {
  MK_CO_TRY(co_await find_unlisted_dependents(node));
  for (const auto& uid : graph_.dependents(node.uid)) {
    const auto* dependent = graph_.find(uid);
    if (!dependent) continue;
    MK_CO_TRY(co_await drop_references(*dependent, std::vector(1, node.uid)));
  }
  co_return co_await drop_finalizer(node, "orphan");
}

// A dependent that is itself an owner being deleted closes a circle: it must not wait for us while we wait
// for it.
rt::Task<Result<void>> GarbageCollector::unblock_cycle(Node node) {
  bool circle = false;
  for (const auto& uid : graph_.dependents(node.uid)) {
    const auto* dependent = graph_.find(uid);
    circle = circle || (dependent && dependent->deleting && dependent->foreground);
  }
  const auto blocks = [](const Owner& owner) { return owner.blocks; };
  if (!circle || std::none_of(node.owners.begin(), node.owners.end(), blocks)) co_return ok();
  auto live = co_await client_for(node.resource).get(node.resource->gvr, node.key);
  if (!live.ok() || live->uid() != node.uid) co_return ok();
  api::Draft<api::AnyObject> changed(*live);
  changed.metadata().owner_references().for_each(
      [](auto, auto owner) { owner.block_owner_deletion().set(false); });
  co_return client::ignore_not_found(
      co_await client_for(node.resource)
          .update(node.resource->gvr, changed.finish(), "", client::WriteOptions()));
}

rt::Task<Result<void>> GarbageCollector::drop_references(Node node, std::vector<std::string> owners) {
  auto live = co_await client_for(node.resource).get(node.resource->gvr, node.key);
  if (!live.ok()) {
    if (live.error().is(Reason::kNotFound)) co_return ok();
    co_return std::move(live).error();
  }
  if (live->uid() != node.uid) co_return ok();
  api::Draft<api::AnyObject> changed(*live);
  std::ranges::sort(owners);
  const auto is_dropped = [&owners](auto reference) {
    return std::ranges::binary_search(owners, reference.uid());
  };
  if (!api::erase_elements(changed.metadata().owner_references(), is_dropped)) co_return ok();
  co_return client::ignore_not_found(
      co_await client_for(node.resource)
          .update(node.resource->gvr, changed.finish(), "", client::WriteOptions()));
}

rt::Task<Result<void>> GarbageCollector::drop_finalizer(Node node, std::string finalizer) {
  auto live = co_await client_for(node.resource).get(node.resource->gvr, node.key);
  if (!live.ok()) {
    if (live.error().is(Reason::kNotFound)) co_return ok();
    co_return std::move(live).error();
  }
  if (live->uid() != node.uid) co_return ok();
  co_return co_await write_finalizer(client_for(node.resource), node.resource->gvr, *live, finalizer, false);
}

// The object may have gained an owner, or been orphaned, since `version`: the conflict brings it back.
rt::Task<Result<void>> GarbageCollector::remove(Node node, std::string version, std::string propagation) {
  client::DeleteOptions options;
  options.uid = node.uid;
  options.resource_version = std::move(version);
  options.propagation = std::move(propagation);
  co_return client::ignore_not_found(
      co_await client_for(node.resource).remove(node.resource->gvr, node.key, std::move(options)));
}

}  // namespace mk::controller
