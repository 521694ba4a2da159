#include "mk/quorum/cross_thread_store.h"

#include <atomic>

#include "mk/base/crash.h"
#include "mk/base/log.h"
#include "mk/rt/contain.h"

namespace mk::quorum {
namespace {

constexpr Log kLog("quorum");

// The caller's unit of work would contain the exception, and leave the store in the middle of a change.
template <class T>
rt::Task<T> abort_on_exception(rt::Task<T> task) {
  try {
    co_return co_await std::move(task);
  } catch (const std::exception& error) {
    if (rt::is_cancellation(error)) throw;
    kLog.error("the store crashed", "error", error.what(), "stack", stack_of(error));
    std::abort();
  }
}

// Everything that the consensus thread tells is posted to one queue, and so are the results of calls. A
// commit or a read point therefore resumes its caller only after the feed has delivered what came before it.
class CrossThreadStore : public ReplicatedStore {
 public:
  using Revision = store::Revision;

  // On the consensus thread.
  CrossThreadStore(rt::Loop& own, rt::LoopThread& thread, std::unique_ptr<ReplicatedStore> inner)
      : own_(own), thread_(thread), inner_(std::move(inner)) {
    inner_->set_members_changed([this] { post_members(); });
    inner_->set_leading_changed([this](bool leading) {
      post([this, leading] {
        if (leading_changed_) leading_changed_(leading);
      });
    });
    inner_->set_skipped([this](Revision up_to) {
      post([this, up_to] {
        if (skipped_) skipped_(up_to);
      });
    });
    post_members();
  }

  ~CrossThreadStore() override {
    thread_.call([this] { inner_.reset(); });
  }

  void set_feed(Feed feed) override {
    if (std::exchange(feed_, std::move(feed))) return;
    thread_.call([this] {
      revision_ = inner_->revision();
      inner_->set_feed([this](const std::vector<store::Change>& changes) { post_changes(changes); });
    });
  }
  void set_renew(Renew renew) override {
    renew_ = std::move(renew);
    thread_.call([this] {
      inner_->set_renew([this](Revision now) {
        return rt::run_on<Result<void>>(own_, [this, now] { return renew_to(now); });
      });
    });
  }
  void set_skipped(Skipped skipped) override { skipped_ = std::move(skipped); }
  void set_leading_changed(std::function<void(bool)> changed) override {
    leading_changed_ = std::move(changed);
  }
  void set_members_changed(std::function<void()> changed) override { members_changed_ = std::move(changed); }
  void set_failed(std::function<void(Error)> failed) override {
    thread_.call([&] { inner_->set_failed(std::move(failed)); });
  }

  // Any other member, a learner too, may have acknowledged a write that is still in the queue.
  bool current() const override { return leads_alone_ && memberships_queued_ == 0; }
  Revision revision() const override { return feed_ ? revision_ : read(&Store::revision); }
  Revision compacted() const override { return read(&Store::compacted); }
  std::uint64_t sync_count() const override { return read(&Store::sync_count); }
  Status status() const override { return read(&ReplicatedStore::status); }
  Figures figures() const override { return read(&ReplicatedStore::figures); }

  rt::Task<Result<Revision>> commit(std::vector<store::Operation> operations,
                                    store::Durability durability) override {
    return call(&Store::commit, operations, durability);
  }
  rt::Task<Result<store::Range>> range(std::string prefix, std::string after, std::size_t limit,
                                       Revision at) override {
    return call(&Store::range, prefix, after, limit, at);
  }
  rt::Task<Result<void>> linearize() override { return call(&Store::linearize); }
  rt::Task<Result<std::vector<store::Change>>> history(Revision since, std::size_t limit) override {
    return call(&Store::history, since, limit);
  }
  rt::Task<Result<std::vector<store::Change>>> replay(Revision after, std::size_t limit) override {
    return call(&Store::replay, after, limit);
  }
  rt::Task<Result<void>> compact(Revision up_to) override { return call(&Store::compact, up_to); }
  rt::Task<Result<void>> add(Peer peer) override { return call(&ReplicatedStore::add, peer); }
  rt::Task<Result<void>> promote(ServerId id) override { return call(&ReplicatedStore::promote, id); }
  rt::Task<Result<void>> remove(ServerId id) override { return call(&ReplicatedStore::remove, id); }
  rt::Task<Result<void>> transfer_leadership(ServerId to) override {
    return call(&ReplicatedStore::transfer_leadership, to);
  }
  rt::Task<Result<store::SnapshotFile>> save_snapshot(std::string path) override {
    return call(&ReplicatedStore::save_snapshot, path);
  }
  rt::Task<> stop() override {
    return rt::run_on(thread_.loop(), [this] { return inner_->stop(); });
  }

 private:
  static constexpr std::size_t kQueuedBytesMax = 16 << 20;

  template <class T, class Base>
  T read(T (Base::*get)() const) const {
    T out{};
    thread_.call([&] { out = (*inner_.*get)(); });
    return out;
  }

  // Moves the arguments.
  template <class T, class Base, class... Arguments>
  rt::Task<T> call(rt::Task<T> (Base::*verb)(Arguments...), Arguments&... arguments) {
    return rt::run_on<T>(thread_.loop(), [this, verb, ... moved = std::move(arguments)]() mutable {
      return abort_on_exception((*inner_.*verb)(std::move(moved)...));
    });
  }

  rt::Task<Result<void>> renew_to(Revision now) {
    MK_CO_TRY(co_await renew_(now));
    revision_ = std::max(revision_, now);
    co_return ok();
  }

  // The remaining functions run on the consensus thread.
  void post(std::function<void()> work) {
    own_.post([this, alive = std::weak_ptr(alive_), revision = inner_->revision(), work = std::move(work)] {
      if (alive.expired()) return;
      revision_ = std::max(revision_, revision);
      work();
    });
  }

  void post_members() {
    ++memberships_queued_;
    post([this, alone = inner_->current() && inner_->status().members.size() == 1] {
      leads_alone_ = alone;
      --memberships_queued_;
      if (members_changed_) members_changed_();
    });
  }

  // A user that cannot keep up with the other servers' writes slows this server down instead of filling its
  // memory.
  void post_changes(const std::vector<store::Change>& changes) {
    while (queued_bytes_ > kQueuedBytesMax && !thread_.has_blocked_caller())
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    std::size_t bytes = 0;
    for (const auto& change : changes) bytes += sizeof change + change.value.size();
    queued_bytes_ += bytes;
    post([this, bytes, queued = changes] {
      feed_(queued);
      queued_bytes_ -= bytes;
    });
  }

  rt::Loop& own_;
  rt::LoopThread& thread_;
  std::unique_ptr<ReplicatedStore> inner_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>();
  std::atomic<int> memberships_queued_ = 0;
  std::atomic<std::size_t> queued_bytes_ = 0;

  // The user's loop owns these.
  Revision revision_ = 0;
  bool leads_alone_ = false;
  Feed feed_;
  Skipped skipped_;
  Renew renew_;
  std::function<void(bool)> leading_changed_;
  std::function<void()> members_changed_;
};

}  // namespace

Result<std::unique_ptr<ReplicatedStore>> open_cross_thread_store(
    rt::Loop& own, rt::LoopThread& thread,
    const std::function<Result<std::unique_ptr<ReplicatedStore>>()>& open) {
  Result<std::unique_ptr<ReplicatedStore>> out = std::unique_ptr<ReplicatedStore>();
  thread.call([&] {
    out = open();
    if (out.ok()) *out = std::make_unique<CrossThreadStore>(own, thread, std::move(*out));
  });
  return out;
}

}  // namespace mk::quorum
