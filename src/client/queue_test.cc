#include <malloc.h>

#include <catch2/catch.hpp>

#include "mk/client/event_recorder.h"
#include "mk/client/expectations.h"
#include "mk/client/fake_client.h"
#include "mk/client/measured_client.h"
#include "mk/client/work_queue.h"
#include "mk/rt/loop.h"

using namespace mk;
using namespace std::chrono_literals;

namespace {

struct QueueFixture {
  rt::Loop loop;
  rt::ManualClock clock;
  rt::Group group{loop.executor()};
  client::WorkQueue queue{clock, group, {}};
  std::vector<std::string> taken;

  rt::Task<> take_one() { taken.push_back(co_await queue.take()); }
  void take() {
    group.spawn("take", take_one());
    loop.poll();
  }
  ~QueueFixture() { rt::run_until_done(loop, group.stop()); }
};

api::Json pod(const char* name) {
  return api::JsonObject{{"metadata", api::JsonObject{{"name", name}, {"namespace", "ns"}}}};
}

}  // namespace

TEST_CASE_METHOD(QueueFixture, "a key is queued once and never handled twice at a time") {
  queue.add("a");
  queue.add("b");
  queue.add("a");
  CHECK(queue.size() == 2);
  take();
  take();
  CHECK(taken == std::vector<std::string>{"a", "b"});
  queue.add("a");
  take();
  CHECK(taken.size() == 2);
  queue.done("a");
  loop.poll();
  CHECK(taken.size() == 3);
  queue.done("b");
  CHECK(queue.size() == 0);
}

TEST_CASE_METHOD(QueueFixture, "delayed keys come when due, the earlier delay counts") {
  queue.add_after("late", 60s);
  queue.add_after("a", 10s);
  queue.add_after("a", 5s);
  queue.add_after("a", 20s);
  loop.poll();
  clock.advance(4s);
  loop.poll();
  CHECK(queue.size() == 0);
  clock.advance(1s);
  loop.poll();
  CHECK(queue.size() == 1);
  clock.advance(60s);
  loop.poll();
  take();
  take();
  take();
  CHECK(taken == std::vector<std::string>{"a", "late"});
}

TEST_CASE_METHOD(QueueFixture, "failures come back ever later until forgotten") {
  queue.add_rate_limited("x");
  loop.poll();
  clock.advance(5ms);
  loop.poll();
  take();
  CHECK(taken.size() == 1);
  for (int i = 0; i < 30; ++i) queue.add_rate_limited("x");
  CHECK(queue.failures("x") == 31);
  queue.forget("x");
  CHECK(queue.failures("x") == 0);
}

TEST_CASE("expectations hold a controller up until seen or old") {
  rt::ManualClock clock;
  client::Expectations expectations(clock);
  CHECK(expectations.satisfied("k"));
  expectations.expect_creations("k", 2);
  expectations.expect_deletions("k", {"u1"});
  expectations.creation_observed("k");
  expectations.creation_observed("k");
  CHECK(!expectations.satisfied("k"));
  expectations.deletion_observed("k", "other");
  expectations.deletion_observed("k", "u1");
  expectations.deletion_observed("k", "u1");
  CHECK(expectations.satisfied("k"));
  expectations.expect_creations("k", 1);
  clock.advance(5min + 1s);
  CHECK(expectations.satisfied("k"));
}

TEST_CASE("events are written, counted up, and limited") {
  rt::Loop loop;
  rt::ManualClock clock;
  rt::Group group(loop.executor());
  client::FakeClient fake(clock);
  client::EventRecorder recorder(fake, clock, group, "tester", "node-1");
  const auto about = fake.put(api::resources::kPods, pod("p"));
  recorder.normal(about, "Started", "it started");
  loop.poll();
  clock.advance(2s);
  recorder.normal(about, "Started", "it started");
  recorder.warning(about, "Failed", "it failed");
  loop.poll();
  auto events = fake.all(api::resources::kEvents);
  REQUIRE(events.size() == 2);
  CHECK(api::num(events[0].json(), "count") == 2);
  CHECK(api::str(events[0].json(), "lastTimestamp") != api::str(events[0].json(), "firstTimestamp"));
  CHECK(api::str(events[0].json(), "involvedObject.uid") == about.uid());
  CHECK(api::str(events[1].json(), "type") == "Warning");
  fake.erase(api::resources::kEvents, events[0].key());
  recorder.normal(about, "Started", "it started");
  loop.poll();
  CHECK(fake.all(api::resources::kEvents).size() == 2);
  for (int i = 0; i < 100; ++i) recorder.normal(about, "Noise", std::to_string(i));
  loop.poll();
  CHECK(fake.all(api::resources::kEvents).size() == 2 + 21);
  rt::run_until_done(loop, group.stop());
}

TEST_CASE_METHOD(QueueFixture, "a queue that is measured tells of its length, waits and retries") {
  MetricSet metrics;
  queue.measure(metrics, "pods");
  queue.add("a");
  queue.add("b");
  clock.advance(2s);
  take();
  clock.advance(500ms);
  queue.done("a");
  queue.add_rate_limited("a");
  const std::string text = metrics.text();
  for (const char* line : {"workqueue_adds_total{name=\"pods\"} 2\n", "workqueue_depth{name=\"pods\"} 1\n",
                           "workqueue_retries_total{name=\"pods\"} 1\n",
                           "workqueue_queue_duration_seconds_sum{name=\"pods\"} 2\n",
                           "workqueue_work_duration_seconds_sum{name=\"pods\"} 0.5\n"}) {
    INFO(line);
    CHECK(text.find(line) != std::string::npos);
  }
}

TEST_CASE("requests are counted by method and outcome") {
  rt::Loop loop;
  rt::ManualClock clock;
  MetricSet metrics;
  client::FakeClient api(clock);
  const auto client = client::make_measured_client(api, clock, metrics, "10.0.0.1:6443");
  const auto ask = [](client::Client& asked) -> rt::Task<> {
    const api::Gvr pods{"", "v1", "pods"};
    CHECK((co_await asked.create(pods, "ns", api::Object(pod("a")), {})).ok());
    CHECK((co_await asked.get(pods, api::Key("ns", "a"))).ok());
    CHECK(!(co_await asked.get(pods, api::Key("ns", "b"))).ok());
    CHECK((co_await asked.list(pods, "", {})).value().items.size() == 1);
  };
  rt::run_until_done(loop, ask(*client));
  const std::string text = metrics.text(), from = "rest_client_requests_total{code=";
  const std::string host = ",host=\"10.0.0.1:6443\",method=";
  CHECK(text.find(from + "\"201\"" + host + "\"POST\"} 1\n") != std::string::npos);
  CHECK(text.find(from + "\"200\"" + host + "\"GET\"} 2\n") != std::string::npos);
  CHECK(text.find(from + "\"404\"" + host + "\"GET\"} 1\n") != std::string::npos);
}

TEST_CASE("an idle event recorder frees what it knows of old events, but keeps its limits") {
  rt::Loop loop;
  rt::ManualClock clock;
  rt::Group group(loop.executor());
  client::FakeClient fake(clock);
  client::EventRecorder recorder(fake, clock, group, "tester", "");
  const auto noisy = fake.put(api::resources::kPods, pod("noisy"));
  const auto make_noise = [&] {
    const auto before = fake.all(api::resources::kEvents).size();
    for (int i = 0; i < 100; ++i) recorder.normal(noisy, "Noise", std::to_string(i));
    loop.poll();
    return fake.all(api::resources::kEvents).size() - before;
  };
  CHECK(make_noise() == 25);
  for (int i = 0; i < 500; ++i)
    recorder.normal(fake.put(api::resources::kPods, pod(("p" + std::to_string(i)).c_str())), "Scheduled",
                    "assigned");
  loop.poll();
  const std::size_t busy = ::mallinfo2().uordblks;  // 0 with a sanitizer's allocator
  clock.advance(11min);
  loop.poll();
  CHECK((busy == 0 || ::mallinfo2().uordblks + 500 * 400 < busy));
  CHECK(make_noise() == 2);
  rt::run_until_done(loop, group.stop());
}

TEST_CASE("a recorder without limits writes every event whole") {
  rt::Loop loop;
  rt::ManualClock clock;
  rt::Group group(loop.executor());
  client::FakeClient fake(clock);
  client::EventRecorder recorder(fake, clock, group, "tester", "", client::EventRecorder::Limits::kNone);
  const auto about = fake.put(api::resources::kPods, pod("p"));
  for (std::size_t i = 0; i < 50; ++i) recorder.normal(about, "Noise", std::string(2000 + i, 'x'));
  loop.poll();
  const auto events = fake.all(api::resources::kEvents);
  REQUIRE(events.size() == 50);
  CHECK(api::str(events[0].json(), "message").size() >= 2000);
  rt::run_until_done(loop, group.stop());
}

TEST_CASE("a backlog of events is written completely, and repeated events still count up") {
  rt::Loop loop;
  rt::ManualClock clock;
  rt::Group group(loop.executor());
  client::FakeClient fake(clock);
  client::EventRecorder recorder(fake, clock, group, "tester", "");
  for (int i = 0; i < 500; ++i) {
    const auto about = fake.put(api::resources::kPods, pod(("p" + std::to_string(i)).c_str()));
    recorder.normal(about, "Scheduled", "assigned");
    if (i % 100 == 0) recorder.normal(about, "Scheduled", "assigned");
  }
  loop.poll();
  std::int64_t occurrences = 0;
  for (const auto& event : fake.all(api::resources::kEvents)) occurrences += api::num(event.json(), "count");
  CHECK(fake.all(api::resources::kEvents).size() == 500);
  CHECK(occurrences == 505);
  rt::run_until_done(loop, group.stop());
}
