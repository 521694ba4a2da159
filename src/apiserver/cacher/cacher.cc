#include "cacher/cacher.h"

#include <algorithm>
#include <set>

#include "cacher/autoscaler_versions.h"
#include "cacher/cached_object.h"
#include "cacher/event_versions.h"
#include "mk/base/fault.h"
#include "mk/base/strings.h"
#include "mk/rt/all.h"
#include "mk/store/packing.h"

namespace mk::apiserver {
namespace {

constexpr std::size_t kLoadPage = 1000;
constexpr std::size_t kChangeOverhead = 300;  // bytes around the object of a change that is kept
// This much of a resource's history never expires, so that watches of quiet resources still resume.
constexpr std::size_t kLastingHistory = 128 << 10;
const std::string kEvents = "events";
// How much of the past is replayed at a start: enough for watches to resume, few enough to be ready at once.
constexpr store::Revision kReplayMax = 5000;
// Events and heartbeats may be lost by a power cut (store::Durability::kLazy): they tell of a past that
// nobody depends on. Leases of other namespaces may elect a leader.
constexpr std::string_view kLazyKeys[] = {"events/", "leases.coordination.k8s.io/kube-node-lease/"};

bool is_lazy_key(std::string_view key) {
  return std::ranges::any_of(kLazyKeys, [key](std::string_view keys) { return key.starts_with(keys); });
}

bool is_builtin(const std::string& qualified) {
  static const auto kNames = [] {
    std::set<std::string> out;
    for (const auto& resource : api::builtin_resources()) out.insert(resource.gvr.qualified());
    return out;
  }();
  return kNames.contains(qualified);
}

bool is_lazy(const store::Operation& operation) {
  return is_lazy_key(operation.key);
}

}  // namespace

ResourceCache::ResourceCache(std::shared_ptr<WatchMemory> memory) : memory_(std::move(memory)) {
  memory_->caches.push_back(this);
}

ResourceCache::~ResourceCache() {
  memory_->history -= recent_bytes_;
  std::erase(memory_->caches, this);
}

api::Object ResourceCache::get(const api::Key& key) const {
  const auto found = objects_.entries().find(key);
  return found == objects_.entries().end() ? api::Object() : found->second.object.open();
}

void ResourceCache::for_each(const std::string& ns,
                             const std::function<bool(const api::Object&)>& visit) const {
  auto at = objects_.entries().lower_bound(api::Key(ns, ""));
  for (; at != objects_.entries().end() && (ns.empty() || at->first.ns == ns); ++at) {
    if (!visit(at->second.object.open())) return;
  }
}

api::Objects ResourceCache::list(const Filter& filter) const {
  return objects_.page(filter, 0, api::Key(), {}).items;
}

ObjectTable::Page ResourceCache::page(const Filter& filter, std::size_t limit, const api::Key& after,
                                      store::Revision revision) const {
  ObjectTable::Earlier earlier;
  for (auto past = recent_.rbegin(); past != recent_.rend() && past->revision > revision; ++past)
    if (filter.admits(past->key) && after < past->key) earlier[past->key] = past->before;
  return objects_.page(filter, limit, after, earlier);
}

std::size_t ResourceCache::count_behind(const Filter& filter, const api::Key& after) const {
  std::size_t count = 0;
  for (auto at = objects_.entries().upper_bound(after); at != objects_.entries().end(); ++at) {
    if (!filter.ns.empty() && at->first.ns != filter.ns) break;
    if (filter.admits(at->first)) ++count;
  }
  return count;
}

Result<std::shared_ptr<CacheWatcher>> ResourceCache::watch(Filter filter, store::Revision since) {
  if (since < oldest_)
    return Error(Reason::kExpired,
                 "too old resource version: " + std::to_string(since) + " (" + std::to_string(oldest_) + ")");
  auto watcher = std::make_shared<CacheWatcher>(std::move(filter), memory_);
  watcher->seen_ = since;
  const auto first =
      std::upper_bound(recent_.begin(), recent_.end(), since,
                       [](store::Revision value, const Past& past) { return value < past.revision; });
  watcher->source_ = source_;
  for (auto past = first; past != recent_.end(); ++past) watcher->offer(past->event(), past->charge);
  watchers_.add(watcher->filter_, watcher);
  return watcher;
}

ResourceCache::Past::Past(const CacheEvent& event, std::shared_ptr<const WatchCharge> charge_)
    : revision(event.revision),
      removed(event.removed),
      key(event.key),
      before(event.before),
      after(event.after),
      charge(std::move(charge_)) {}

CacheEvent ResourceCache::Past::event() const {
  CacheEvent out;
  out.revision = revision;
  out.removed = removed;
  out.key = key;
  out.before = before.open();
  out.after = after.open();
  return out;
}

void ResourceCache::load(const api::Key& key, const api::Object& object, std::size_t size,
                         store::Revision revision) {
  objects_.put(key, object, size);
  changed_ = std::max(changed_, revision);
}

void ResourceCache::remember(const CacheEvent& event, std::shared_ptr<const WatchCharge> charge) {
  recent_bytes_ += charge->bytes;
  memory_->history += charge->bytes;
  recent_.emplace_back(event, std::move(charge));
  if (recent_.size() > kRememberMax) forget_oldest();
}

void ResourceCache::forget_oldest() {
  const Past& past = recent_.front();
  oldest_ = std::max(oldest_, past.revision);
  recent_bytes_ -= past.charge->bytes;
  memory_->history -= past.charge->bytes;
  recent_.pop_front();
}

// The largest history gives way, so a busy resource cannot displace the history of the others.
void ResourceCache::limit_histories() {
  while (memory_->history > memory_->history_max) {
    ResourceCache* largest = this;
    for (ResourceCache* cache : memory_->caches)
      if (cache->recent_bytes_ > largest->recent_bytes_) largest = cache;
    largest->forget_oldest();
  }
}

void ResourceCache::apply(CacheEvent event) {
  for (auto& view : views_) {
    if (!view.cache) continue;
    CacheEvent shown = event;
    if (view.late) {
      view.late->push(LateView::Step(std::move(shown), false));
      continue;
    }
    shown.after = view.show(event.after);
    view.cache->apply(std::move(shown));
  }
  const auto replaced = objects_.put(event.key, event.removed ? api::Object() : event.after, event.size);
  event.before = replaced.object.open();
  changed_ = std::max(changed_, event.revision);
  // Successive changes of an object share a version; a removal has a copy of the last one.
  const std::size_t bytes = event.removed ? 2 * replaced.size : std::max(replaced.size, event.size);
  const auto charge = std::make_shared<const WatchCharge>(*memory_, bytes + kChangeOverhead);
  const std::string name = handlers_.empty() ? "" : event.key.str();
  for (const auto& handler : handlers_) (void)contain("storage", name, [&] { handler(event); });
  remember(event, charge);
  limit_histories();
  watchers_.for_each(event, [&](CacheWatcher& watcher) { watcher.offer(event, charge); });
}

void ResourceCache::forget_past(store::Revision now) {
  watchers_.close_all();
  while (!recent_.empty()) forget_oldest();
  oldest_ = now;
  for (auto& view : views_) {
    if (view.late) {
      forget(view);
    } else if (view.cache) {
      view.cache->forget_past(now);
    }
  }
}

void ResourceCache::add_view(std::string api_version, Show show) {
  auto contained = [api_version, show = std::move(show)](const api::Object& object) {
    auto shown = contain("storage", object.key().str(), [&] { return show(object); });
    return shown.ok() ? std::move(shown).value()
                      : placeholder_for(object, api_version, shown.error().message());
  };
  views_.push_back(View{std::move(api_version), std::move(contained), {}, nullptr, nullptr});
}

void ResourceCache::add_view(std::string api_version, LateShow show) {
  views_.push_back(View{std::move(api_version), {}, std::move(show), nullptr, nullptr});
}

void ResourceCache::drop_views() {
  for (auto& view : std::exchange(views_, {})) forget(view);
}

// The next to ask begins anew; who watches lists again.
void ResourceCache::forget(View& view) {
  if (view.cache) view.cache->watchers_.close_all();
  if (view.late) view.late->drop();
  view.cache.reset();
  view.late.reset();
}

ResourceCache::View* ResourceCache::view(const api::Gvr& gvr) {
  if (views_.empty()) return nullptr;
  const auto version = gvr.api_version();
  const auto found = std::find_if(views_.begin(), views_.end(),
                                  [&](const View& view) { return view.api_version == version; });
  return found == views_.end() ? nullptr : &*found;
}

// Watches cannot resume from before it: what happened then is not converted.
void ResourceCache::fill_later(View& view) {
  view.cache = std::make_shared<ResourceCache>(memory_);
  const std::weak_ptr<ResourceCache> into = view.cache;
  const auto deliver = [into](LateView::Step step) {
    const auto cache = into.lock();
    if (!cache) return;
    CacheEvent& event = step.event;
    if (step.initial) return cache->load(event.key, event.after, event.size, event.revision);
    if (event.removed) {
      const api::Object last = cache->get(event.key);
      if (!last) return;
      event.after = at_revision(last, event.revision);
    }
    cache->apply(std::move(event));
  };
  // Who watches would wait for what never comes.
  const auto broke = [into] {
    if (const auto cache = into.lock()) cache->watchers_.close_all();
  };
  view.late = std::make_shared<LateView>(view.later, deliver, broke);
  view.cache->source_ = view.late;
  view.cache->oldest_ = changed_;
  for (const auto& [key, entry] : objects_.entries()) {
    CacheEvent event;
    event.revision = changed_;
    event.key = key;
    event.after = entry.object.open();
    event.size = entry.size;
    view.late->push(LateView::Step(std::move(event), true));
  }
}

ResourceCache& ResourceCache::filled(View& view) {
  if (view.late && view.late->broken()) forget(view);
  if (!view.cache && view.later.convert) fill_later(view);
  if (view.cache) return *view.cache;
  view.cache = std::make_shared<ResourceCache>(memory_);
  ResourceCache& cache = *view.cache;
  for (const auto& [key, entry] : objects_.entries())
    cache.objects_.put(key, view.show(entry.object.open()), entry.size);
  for (const Past& past : recent_) {
    CacheEvent event = past.event();
    event.after = view.show(event.after);
    if (event.before) event.before = view.show(event.before);
    cache.remember(event, std::make_shared<WatchCharge>(*memory_, past.charge->bytes));
  }
  cache.oldest_ = oldest_;
  cache.changed_ = changed_;
  limit_histories();
  return cache;
}

Cacher::Cacher(store::Store& store, MemoryBudget budget) : store_(store), budget_(std::move(budget)) {
  watch_memory_->history_max = budget_.history_max();
  watch_memory_->used_max = budget_.history_max() + budget_.watch_buffers_max();
  budget_.count_objects_with([this] {
    std::size_t count = 0;
    for (const auto& [name, cache] : resources_) count += cache->size();
    return count;
  });
  stored(kEvents).add_view("events.k8s.io/v1", [](const api::Object& object) {
    return api::Object(event_for_view(object.json()));
  });
  stored(std::string(kAutoscalers)).add_view(std::string(kOldAutoscaling), [](const api::Object& object) {
    return api::Object(autoscaler_for_view(object.json()));
  });
  // What comes while the past is read is part of it then.
  store_.set_feed([this](const std::vector<store::Change>& changes) {
    if (!loading_) feed(changes);
  });
  store_.set_skipped([this](store::Revision up_to) { skipped(up_to); });
  store_.set_renew([this](store::Revision now) { return renew(now); });
}

rt::Task<Result<store::Revision>> Cacher::commit(std::vector<store::Operation> operations) {
  const bool lazy = std::all_of(operations.begin(), operations.end(), is_lazy);
  return store_.commit(std::move(operations), lazy ? store::Durability::kLazy : store::Durability::kDurable);
}

bool Cacher::may_be_behind(std::string_view resource_version) const {
  if (store_.current()) return false;
  return resource_version.empty() || parse_int(resource_version).value_or(0) > revision();
}

rt::Task<Result<void>> Cacher::catch_up(const api::ResourceInfo& resource, std::string resource_version) {
  if (may_be_behind(resource_version)) MK_CO_TRY(co_await store_.linearize());
  const auto* view = late_view(resource);
  auto before = view == nullptr ? nullptr : view->late;
  // A definition that changes meanwhile makes another view.
  while (late_view(resource) != nullptr) {
    (void)this->resource(resource.gvr);
    const auto late = late_view(resource)->late;
    const auto caught_up = co_await LateView::catch_up(late);
    if (!caught_up.ok()) {
      // What was asked for others before this request may have failed for a reason that is over.
      if (std::exchange(before, nullptr) == late) continue;
      co_return caught_up.error();
    }
    if (const auto* now = late_view(resource); now != nullptr && now->late == late) break;
  }
  co_return ok();
}

// nullptr: its objects are shown at once.
const ResourceCache::View* Cacher::late_view(const api::ResourceInfo& resource) const {
  if (!resource.extension) return nullptr;
  const auto found = resources_.find(resource.gvr.qualified());
  const auto* view = found == resources_.end() ? nullptr : found->second->view(resource.gvr);
  return view != nullptr && view->later.convert ? view : nullptr;
}

rt::Task<Result<api::Objects>> Cacher::show_all(const api::ResourceInfo& resource,
                                                std::vector<store::Entry> entries) {
  api::Objects out;
  const auto* late = late_view(resource);
  for (const auto& entry : entries) {
    const api::Object object = keep_stored(entry.key, entry.value, entry.revision);
    out.push_back(late ? object : show(resource.gvr, object));
  }
  if (!late) co_return out;
  const auto convert = late->later.convert;
  co_return co_await convert(std::move(out));
}

rt::Task<Result<void>> Cacher::load() {
  loading_ = true;
  MK_CO_ASSIGN(const store::Revision last, co_await last_change());
  loaded_ = std::max(store_.compacted(), last - kReplayMax);
  for (auto& [name, cache] : resources_) cache->oldest_ = loaded_;
  MK_CO_TRY(co_await replay());
  loading_ = false;
  skipped(store_.revision());
  co_return ok();
}

void Cacher::end_watches() {
  for (const auto& [name, cache] : resources_) {
    cache->watchers_.close_all();
    for (auto& view : cache->views_)
      if (view.cache) view.cache->watchers_.close_all();
  }
}

// Watchers may have seen lazily written changes that are not here: lost with a server, or replaced by a later
// one before they were written. Only a new list tells them.
void Cacher::skipped(store::Revision up_to) {
  for (const std::string_view keys : kLazyKeys) {
    ResourceCache& cache = stored(std::string(keys.substr(0, keys.find('/'))));
    cache.oldest_ = std::max(cache.oldest_, up_to);
    cache.watchers_.close_all();  // some may have seen elsewhere what is lost
    for (auto& view : cache.views_) {
      if (!view.cache) continue;
      view.cache->oldest_ = cache.oldest_;
      view.cache->watchers_.close_all();
    }
  }
}

// What differs is gathered first and then applied at once: nobody sees half of it.
rt::Task<Result<void>> Cacher::renew(store::Revision now) {
  const store::Revision known = store_.revision();
  // The cache may hold a lazy update or removal that the cluster has lost. The stored object is then the
  // older.
  const auto lacks = [this](const store::Entry& entry) {
    if (!is_lazy_key(entry.key)) return false;
    const api::Object cached = stored(entry.key.substr(0, entry.key.find('/'))).get(object_key(entry.key));
    return !cached || parse_int(cached.resource_version()) != entry.revision;
  };
  std::set<std::string> live;
  std::vector<store::Change> news;
  std::string after;
  for (bool more = true; more;) {
    MK_CO_ASSIGN(auto page, co_await store_.range("", after, kLoadPage, now));
    more = page.more;
    if (more) after = page.entries.back().key;
    for (auto& entry : page.entries) {
      live.insert(entry.key);
      if (entry.revision <= known && !lacks(entry)) continue;
      news.push_back({entry.revision, std::move(entry.key), entry.create_revision, false, entry.value});
    }
  }
  const auto earlier = [](const auto& left, const auto& right) { return left.revision < right.revision; };
  std::sort(news.begin(), news.end(), earlier);
  for (const auto& [name, cache] : resources_) {
    for (const auto& [key, entry] : cache->objects_.entries()) {
      std::string gone = name + "/" + key.ns + "/" + key.name;
      if (!live.contains(gone)) news.push_back({now, std::move(gone), 0, true, SharedBytes()});
    }
    cache->forget_past(now);
  }
  feed(news);
  for (const auto& [name, cache] : resources_) cache->forget_past(now);
  co_return ok();
}

// The revision of the last change that history has (of compaction, if it has none): after a crash, the
// store's own revision is ahead of it.
rt::Task<Result<store::Revision>> Cacher::last_change() {
  store::Revision low = store_.compacted(), high = store_.revision();
  // Invariant: no change is above `high`, and if any is above compacted(), the last is above or at `low`.
  while (low < high) {
    const store::Revision probe = high - 1 - (high == store_.revision() ? 0 : (high - 1 - low) / 2);
    auto found = co_await store_.history(probe, 1);
    if (!found.ok() && found.error().is(Reason::kExpired)) {  // a compaction has passed the probe meanwhile
      low = std::max(probe + 1, store_.compacted());
      continue;
    }
    MK_CO_ASSIGN(const auto changes, std::move(found));
    if (changes.empty()) {
      high = probe;
    } else {
      low = changes.front().revision;
    }
  }
  co_return low;
}

// While one page is taken in, the store's own thread reads the next.
rt::Task<Result<void>> Cacher::replay() {
  std::optional<Result<std::vector<store::Change>>> next;
  store::Revision after = 0, asked_at = 0;
  for (;;) {
    if (!next) {
      asked_at = store_.revision();
      co_await read_changes(after, next);
    }
    MK_CO_ASSIGN(const auto changes, std::move(*std::exchange(next, std::nullopt)));
    if (changes.empty() && asked_at == store_.revision()) co_return ok();
    if (changes.empty()) continue;  // something was fed meanwhile, and not to us
    after = changes.back().revision;
    std::vector<rt::Task<>> both;
    if (changes.size() == kLoadPage) {
      asked_at = store_.revision();
      both.push_back(read_changes(after, next));
    }
    both.push_back(take(changes));
    co_await rt::all(std::move(both));
  }
}

rt::Task<> Cacher::read_changes(store::Revision after,
                                std::optional<Result<std::vector<store::Change>>>& changes) {
  changes.emplace(co_await store_.replay(after, kLoadPage));
}

// Watches may go on from loaded_: what came before is only taken in.
rt::Task<> Cacher::take(const std::vector<store::Change>& changes) {
  const auto recent = std::find_if(changes.begin(), changes.end(),
                                   [&](const store::Change& change) { return change.revision > loaded_; });
  for (auto change = changes.begin(); change != recent; ++change) load_one(*change);
  feed({recent, changes.end()});
  co_return;
}

void Cacher::load_one(const store::Change& change) {
  const api::Object object =
      change.removed ? api::Object() : keep_stored(change.key, change.value, change.revision);
  stored(change.key.substr(0, change.key.find('/')))
      .load(object_key(change.key), object, store::unpacked_size(change.value), change.revision);
}

ResourceCache& Cacher::resource(const api::Gvr& gvr) {
  ResourceCache& cache = stored(stored_as(gvr).qualified());
  auto* view = cache.view(gvr);
  return view ? cache.filled(*view) : cache;
}

api::Object Cacher::get(const api::Gvr& gvr, const api::Key& key) {
  ResourceCache& cache = stored(stored_as(gvr).qualified());
  auto* view = cache.view(gvr);
  if (!view) return cache.get(key);
  if (view->later.convert) return cache.filled(*view).get(key);
  if (view->cache) return view->cache->get(key);
  const api::Object object = cache.get(key);
  return object ? view->show(object) : object;
}

std::size_t Cacher::stored_size(const api::Gvr& gvr, const api::Key& key) {
  const auto cache = resources_.find(stored_as(gvr).qualified());
  if (cache == resources_.end()) return 0;
  const auto& entries = cache->second->objects_.entries();
  const auto found = entries.find(key);
  return found == entries.end() ? 0 : found->second.size;
}

void Cacher::expire_history(store::Revision revision) {
  for (ResourceCache* cache : watch_memory_->caches) {
    while (cache->recent_bytes_ > kLastingHistory && cache->recent_.front().revision <= revision)
      cache->forget_oldest();
  }
  std::erase_if(resources_, [&](const auto& entry) {
    const ResourceCache& cache = *entry.second;
    const bool used = cache.size() != 0 || !cache.views_.empty() || !cache.handlers_.empty();
    if (used || cache.changed_ > revision || is_builtin(entry.first)) return false;
    dropped_ = std::max({dropped_, cache.changed_, cache.oldest_});
    return true;
  });
}

void Cacher::drop_unused_indexes() {
  for (ResourceCache* cache : watch_memory_->caches) cache->objects_.drop_unused_indexes();
}

api::Object Cacher::show(const api::Gvr& gvr, const api::Object& object) {
  auto* view = stored(stored_as(gvr).qualified()).view(gvr);
  return view && view->show ? view->show(object) : object;
}

ResourceCache& Cacher::stored(const std::string& qualified) {
  auto& cache = resources_[qualified];
  if (!cache) {
    cache = std::make_unique<ResourceCache>(watch_memory_);
    cache->oldest_ = is_builtin(qualified) ? loaded_ : std::max(loaded_, dropped_);
  }
  return *cache;
}

void Cacher::feed(std::span<const store::Change> changes) {
  for (const auto& change : changes) {
    CacheEvent event;
    event.revision = change.revision;
    event.removed = change.removed;
    event.key = object_key(change.key);
    if (!change.removed) event.size = store::unpacked_size(change.value);
    ResourceCache& cache = stored(change.key.substr(0, change.key.find('/')));
    if (!change.removed || !change.value.empty()) {
      event.after = keep_stored(change.key, change.value, change.revision);
    } else if (const api::Object before = cache.get(event.key)) {
      event.after = at_revision(before, change.revision);
    } else {
      continue;  // of what nobody here has seen
    }
    if (change.key.starts_with("pods/")) pod_compressor_.prepare(event, cache.objects_);
    if (change.key.starts_with("events/")) event_compressor_.prepare(event, cache.objects_);
    cache.apply(std::move(event));
  }
}

std::string Cacher::store_prefix(const api::Gvr& gvr, const std::string& ns) {
  // Cluster-scoped objects have an empty namespace part, so that every key has the same three.
  const std::string prefix = stored_as(gvr).qualified() + "/";
  return ns.empty() ? prefix : prefix + ns + "/";
}

std::string Cacher::store_key(const api::Gvr& gvr, const api::Key& key) {
  return stored_as(gvr).qualified() + "/" + key.ns + "/" + key.name;
}

api::Key Cacher::object_key(std::string_view store_key) {
  const auto first = store_key.find('/'), second = store_key.find('/', first + 1);
  return api::Key(std::string(store_key.substr(first + 1, second - first - 1)),
                  std::string(store_key.substr(second + 1)));
}

}  // namespace mk::apiserver
