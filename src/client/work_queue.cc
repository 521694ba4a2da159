#include "mk/client/work_queue.h"

#include <deque>
#include <set>
#include <unordered_map>
#include <unordered_set>

#include "mk/rt/backoff.h"

namespace mk::client {

namespace {

constexpr Metric kAdds{"workqueue_adds_total", "counter", "Total number of adds handled by workqueue"};
constexpr Metric kDepth{"workqueue_depth", "gauge", "Current depth of workqueue"};
constexpr Metric kRetries{"workqueue_retries_total", "counter",
                          "Total number of retries handled by workqueue"};
constexpr Metric kWaited{"workqueue_queue_duration_seconds", "histogram",
                         "How long in seconds an item stays in workqueue before being requested.",
                         kWorkSeconds};
constexpr Metric kWorked{"workqueue_work_duration_seconds", "histogram",
                         "How long in seconds processing an item from workqueue takes.", kWorkSeconds};

// What a queue is measured by; nothing until it has metrics.
class Meter {
 public:
  explicit Meter(rt::Clock& clock) : clock_(clock) {}
  void begin(MetricSet& metrics, std::string_view name) {
    metrics_ = &metrics;
    label_ = metric_label("name", name);
    for (const auto& metric : {kAdds, kRetries}) metrics.add(metric, label_, 0);
    metrics.set(kDepth, label_, 0);
  }
  void queued(const std::string& key, std::size_t depth) {
    if (metrics_ == nullptr) return;
    metrics_->add(kAdds, label_);
    metrics_->set(kDepth, label_, static_cast<double>(depth));
    waiting_.try_emplace(key, clock_.mono());
  }
  void taken(const std::string& key, std::size_t depth) {
    if (metrics_ == nullptr) return;
    metrics_->set(kDepth, label_, static_cast<double>(depth));
    end(waiting_, key, kWaited);
    working_[key] = clock_.mono();
  }
  void done(const std::string& key) { end(working_, key, kWorked); }
  void failed() {
    if (metrics_ != nullptr) metrics_->add(kRetries, label_);
  }

 private:
  using Since = std::unordered_map<std::string, rt::MonoTime>;
  void end(Since& table, const std::string& key, const Metric& metric) {
    const auto found = table.find(key);
    if (found == table.end()) return;
    metrics_->observe(metric, label_, std::chrono::duration<double>(clock_.mono() - found->second).count());
    table.erase(found);
  }

  rt::Clock& clock_;
  MetricSet* metrics_ = nullptr;
  std::string label_;
  Since waiting_, working_;
};

}  // namespace

struct WorkQueue::State {
  State(rt::Clock& clock_, Backoff backoff_) : clock(clock_), backoff(backoff_), meter(clock_) {}

  rt::Clock& clock;
  Backoff backoff;
  std::deque<std::string> queue;               // to be taken, in order; every one of them is in `dirty`
  std::unordered_set<std::string> dirty;       // needs to be handled
  std::unordered_set<std::string> processing;  // taken and not done
  rt::Event ready;
  std::set<std::pair<rt::MonoTime, std::string>> delayed;
  std::unordered_map<std::string, rt::MonoTime> due;  // the same by key
  rt::Event timers_changed;                           // another delay is the shortest now
  std::unordered_map<std::string, int> failures;
  // Of add_batched(): when a key was or will be queued, and the earliest time after that.
  struct Batch {
    rt::MonoTime due, next;
  };
  std::unordered_map<std::string, Batch> batches;
  std::size_t batches_after_sweep = 0;
  Meter meter;

  void add(const std::string& key);
  void push(const std::string& key);
  void add_at(std::string key, rt::MonoTime when);
  void release_due();
};

void WorkQueue::State::add(const std::string& key) {
  if (!dirty.insert(key).second || processing.count(key) > 0) return;  // done() queues it again
  push(key);
}

void WorkQueue::State::push(const std::string& key) {
  queue.push_back(key);
  meter.queued(key, queue.size());
  ready.notify_one();
}

void WorkQueue::State::add_at(std::string key, rt::MonoTime when) {
  auto [known, fresh] = due.try_emplace(key, when);
  if (!fresh) {
    if (known->second <= when) return;
    delayed.erase({known->second, key});
    known->second = when;
  }
  const auto place = delayed.emplace(when, std::move(key)).first;
  if (place == delayed.begin()) timers_changed.notify_all();
}

void WorkQueue::State::release_due() {
  const auto now = clock.mono();
  while (!delayed.empty() && delayed.begin()->first <= now) {
    const std::string key = delayed.begin()->second;
    delayed.erase(delayed.begin());
    due.erase(key);
    add(key);
  }
}

WorkQueue::WorkQueue(rt::Clock& clock, rt::Group& group, Backoff backoff)
    : state_(std::make_shared<State>(clock, backoff)) {
  group.spawn("work queue timers", run_timers(state_));
}

// One task for all delays.
rt::Task<> WorkQueue::run_timers(std::shared_ptr<State> state) {
  for (;;) {
    state->release_due();
    if (state->delayed.empty()) {
      co_await state->timers_changed.wait();
    } else {
      const auto first = state->delayed.begin()->first;
      co_await state->clock.wait_until(state->timers_changed, first);
    }
  }
}

void WorkQueue::measure(MetricSet& metrics, std::string_view name) {
  state_->meter.begin(metrics, name);
}

void WorkQueue::add(std::string key) {
  state_->add(key);
}

void WorkQueue::add_after(std::string key, rt::Duration delay) {
  if (delay <= rt::Duration::zero()) return state_->add(key);
  state_->add_at(std::move(key), state_->clock.mono() + delay);
}

void WorkQueue::add_batched(std::string key, rt::Duration period) {
  const auto now = state_->clock.mono();
  auto& batches = state_->batches;
  if (batches.size() > 2 * state_->batches_after_sweep) {
    std::erase_if(batches, [now](const auto& entry) { return entry.second.next <= now; });
    state_->batches_after_sweep = batches.size();
  }
  if (state_->dirty.contains(key)) return;
  auto& batch = batches[key];
  if (batch.due <= now) {
    batch.due = std::max(now, batch.next);
    batch.next = batch.due + period;
  }
  if (batch.due == now) return state_->add(key);
  state_->add_at(std::move(key), batch.due);
}

void WorkQueue::add_rate_limited(std::string key) {
  const int count = ++state_->failures[key];
  state_->meter.failed();
  add_after(std::move(key), rt::Backoff(state_->backoff.base, state_->backoff.most).after(count));
}

void WorkQueue::forget(const std::string& key) {
  state_->failures.erase(key);
}

int WorkQueue::failures(const std::string& key) const {
  const auto found = state_->failures.find(key);
  return found == state_->failures.end() ? 0 : found->second;
}

rt::Task<std::string> WorkQueue::take() {
  auto state = state_;
  while (state->queue.empty()) co_await state->ready.wait();
  std::string key = std::move(state->queue.front());
  state->queue.pop_front();
  state->dirty.erase(key);
  state->processing.insert(key);
  state->meter.taken(key, state->queue.size());
  co_return key;
}

void WorkQueue::done(const std::string& key) {
  state_->processing.erase(key);
  state_->meter.done(key);
  if (state_->dirty.count(key) != 0) state_->push(key);
}

std::size_t WorkQueue::size() const {
  return state_->queue.size();
}

}  // namespace mk::client
