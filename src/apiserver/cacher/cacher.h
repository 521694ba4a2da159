#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "budget/memory_budget.h"
#include "cacher/cache_watcher.h"
#include "cacher/encoded_items.h"
#include "cacher/object_compressor.h"
#include "cacher/object_table.h"
#include "cacher/watchers.h"
#include "mk/api/resource.h"
#include "mk/rt/channel.h"
#include "mk/rt/loop.h"

namespace mk::apiserver {

// How a version of a resource shows an object that is stored in another form.
using Show = std::function<api::Object(const api::Object& stored)>;

// All objects of one resource, as bytes, with the recent past for watches that resume.
class ResourceCache {
 public:
  using Handler = std::function<void(const CacheEvent&)>;

  explicit ResourceCache(std::shared_ptr<WatchMemory> memory);
  ~ResourceCache();
  ResourceCache(const ResourceCache&) = delete;
  ResourceCache& operator=(const ResourceCache&) = delete;

  api::Object get(const api::Key& key) const;  // empty: absent
  std::size_t size() const { return objects_.entries().size(); }
  // In the order of namespace and name.
  api::Objects list(const Filter& filter) const;
  // Whether the history reaches back to `revision`.
  bool remembers(store::Revision revision) const { return revision >= oldest_ && source_ == nullptr; }
  // Returns the first `limit` objects (0: all) behind `after` as they were at `revision`, which is the
  // current one or one that the cache remembers.
  ObjectTable::Page page(const Filter& filter, std::size_t limit, const api::Key& after,
                         store::Revision revision) const;
  std::size_t size_in(const std::string& ns) const { return objects_.size_in(ns); }
  // How many keys behind `after` the filter admits; what is inside is not looked at.
  std::size_t count_behind(const Filter& filter, const api::Key& after) const;
  // `visit` returns false to stop.
  void for_each(const std::string& ns, const std::function<bool(const api::Object&)>& visit) const;

  // Changes after `since`. kExpired when that is too long ago.
  Result<std::shared_ptr<CacheWatcher>> watch(Filter filter, store::Revision since);
  // For parts of the API server itself; runs before the writer resumes. Lives as long as the cache.
  void on_change(Handler handler) { handlers_.push_back(std::move(handler)); }
  void drop_handlers() { handlers_.clear(); }

  // The revision of the resource's last change.
  store::Revision changed() const { return changed_; }

  // Versions that show the stored objects in another form. A view's objects are made when it is first listed
  // or watched, and share the stored bytes where showing changes nothing.
  void add_view(std::string api_version, Show show);
  void add_view(std::string api_version, LateShow show);
  // Ends their watches too.
  void drop_views();

 private:
  friend class Cacher;
  struct View {
    std::string api_version;
    Show show;  // or
    LateShow later;
    std::shared_ptr<ResourceCache> cache;  // nullptr: nobody has asked yet
    std::shared_ptr<LateView> late;        // there when `cache` is filled by it
  };
  // nullptr: objects are shown as they are stored.
  View* view(const api::Gvr& gvr);
  ResourceCache& filled(View& view);
  void fill_later(View& view);
  static void forget(View& view);
  // A change that watches may resume from, as it is kept.
  struct Past {
    Past(const CacheEvent& event, std::shared_ptr<const WatchCharge> charge_);
    CacheEvent event() const;
    store::Revision revision;
    bool removed;
    api::Key key;
    api::Packed before, after;
    std::shared_ptr<const WatchCharge> charge;
  };

  // `object` as it was then; none: it was removed.
  void load(const api::Key& key, const api::Object& object, std::size_t size, store::Revision revision);
  void apply(CacheEvent event);
  void remember(const CacheEvent& event, std::shared_ptr<const WatchCharge> charge);
  void forget_oldest();
  void limit_histories();
  // Watches end, and none resumes from before `now`.
  void forget_past(store::Revision now);

  static constexpr std::size_t kRememberMax = 1000;  // changes kept for resuming watches
  const std::shared_ptr<WatchMemory> memory_;
  ObjectTable objects_;
  std::deque<Past> recent_;
  std::size_t recent_bytes_ = 0;
  store::Revision oldest_ = 0;  // watches may resume from here on
  store::Revision changed_ = 0;
  Watchers watchers_;
  std::vector<Handler> handlers_;
  std::vector<View> views_;
  std::shared_ptr<const LateView> source_;  // of a view that is filled later
};

// The API server's copy of the store, fed by it: reads and watches are answered from here, writes go to the
// store.
class Cacher {
 public:
  explicit Cacher(store::Store& store, MemoryBudget budget = MemoryBudget());

  // Reads everything; call once, before anything else. Recent changes are replayed from the store's history,
  // so that watches from before a restart resume without a gap.
  rt::Task<Result<void>> load();

  ResourceCache& resource(const api::Gvr& gvr);
  api::Object get(const api::Gvr& gvr, const api::Key& key);
  // Returns the uncompressed size of a stored object, or 0 if there is none.
  std::size_t stored_size(const api::Gvr& gvr, const api::Key& key);
  // Frees most of the history up to `revision`, and the caches of custom resources that have been empty and
  // unserved since then. References to those caches must not be kept across a suspension.
  void expire_history(store::Revision revision);
  // Frees the indexes that were not used since the last call.
  void drop_unused_indexes();
  MemoryBudget& budget() { return budget_; }
  EncodedItems& encoded_items() { return encoded_items_; }
  // All of them; clients go on where they were, and are asked anew who they are.
  void end_watches();
  // What is stored, whatever the version of the resource; by its qualified name.
  ResourceCache& stored(const std::string& qualified);
  // A stored object as this version of its resource shows it.
  api::Object show(const api::Gvr& gvr, const api::Object& object);
  // The same of many, in their order, whoever has to be asked.
  rt::Task<Result<api::Objects>> show_all(const api::ResourceInfo& resource,
                                          std::vector<store::Entry> entries);
  store::Revision revision() const { return store_.revision(); }
  // Must the store's linearize() come before an answer that is to be no older than this resourceVersion ("":
  // than the request)? Never where one server is all there is.
  bool may_be_behind(std::string_view resource_version) const;
  // The same of catch_up(), which is for one resource: some have versions that a webhook converts.
  bool may_be_behind(const api::ResourceInfo& resource, std::string_view resource_version) const {
    return late_view(resource) != nullptr || may_be_behind(resource_version);
  }
  // `resource` outlives the task.
  rt::Task<Result<void>> catch_up(const api::ResourceInfo& resource, std::string resource_version);
  // As the store's; what may be lost by a power cut is written lazily.
  rt::Task<Result<store::Revision>> commit(std::vector<store::Operation> operations);
  store::Store& store() { return store_; }

  static std::string store_key(const api::Gvr& gvr, const api::Key& key);
  static std::string store_prefix(const api::Gvr& gvr, const std::string& ns);
  // The key of an object from its store key.
  static api::Key object_key(std::string_view store_key);

 private:
  rt::Task<Result<store::Revision>> last_change();
  rt::Task<Result<void>> replay();
  rt::Task<> read_changes(store::Revision after, std::optional<Result<std::vector<store::Change>>>& changes);
  rt::Task<> take(const std::vector<store::Change>& changes);
  void load_one(const store::Change& change);
  void feed(std::span<const store::Change> changes);
  void skipped(store::Revision up_to);
  const ResourceCache::View* late_view(const api::ResourceInfo& resource) const;
  rt::Task<Result<void>> renew(store::Revision now);

  store::Store& store_;
  MemoryBudget budget_;
  EncodedItems encoded_items_{budget_};
  const std::shared_ptr<WatchMemory> watch_memory_ = std::make_shared<WatchMemory>();
  std::unordered_map<std::string, std::unique_ptr<ResourceCache>> resources_;
  ObjectCompressor pod_compressor_, event_compressor_;
  store::Revision loaded_ = 0;
  store::Revision dropped_ = 0;  // the last change of any cache that was freed
  bool loading_ = false;
};

}  // namespace mk::apiserver
