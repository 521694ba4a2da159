#pragma once

#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cacher/cacher.h"
#include "mk/base/metrics.h"
#include "mk/rt/clock.h"
#include "requests/request_info.h"
#include "resources/resource_table.h"

namespace mk::apiserver {

// Kubernetes' metric names and labels, in Prometheus' text format.
class Metrics {
 public:
  // Upper bounds in seconds, some of Kubernetes' own; the last bucket is +Inf.
  static constexpr double kBounds[] = {0.005, 0.025, 0.1, 0.2, 0.4, 0.6, 1, 2, 5, 10, 30, 60};

  // Of answers' sizes, in bytes.
  static constexpr double kSizes[] = {1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9};

  // How long requests of a kind took, how much was read by them, and how many last for now.
  struct Latency {
    void add(rt::Duration took);
    void add_answer(std::size_t size);
    std::uint64_t requests = 0;
    std::uint64_t buckets[std::size(kBounds) + 1] = {};
    double seconds = 0;
    std::uint64_t answers = 0, sizes[std::size(kSizes) + 1] = {};
    double bytes = 0;
    std::int64_t lasting = 0;
    std::uint64_t refused = 0;  // with 429
    api::Gvr resource;          // without a name for requests that are about no resource
  };
  // A watch, a stream or the like: counted while this lives.
  class Lasting {
   public:
    Lasting() = default;
    explicit Lasting(std::shared_ptr<Latency> kind) : kind_(std::move(kind)) { ++kind_->lasting; }
    ~Lasting() {
      if (kind_ != nullptr) --kind_->lasting;
    }
    Lasting(Lasting&& other) noexcept : kind_(std::exchange(other.kind_, nullptr)) {}
    Lasting& operator=(Lasting&& other) noexcept {
      std::swap(kind_, other.kind_);
      return *this;
    }

   private:
    std::shared_ptr<Latency> kind_;
  };
  // Where requests of a kind with one outcome are counted.
  struct Series {
    void count(rt::Duration took) {
      ++requests;
      latency->add(took);
    }
    std::uint64_t requests = 0;
    std::shared_ptr<Latency> latency;
  };
  struct Request {
    RequestInfo info;
    bool applies = false, dry_run = false;
  };
  std::shared_ptr<Series> series(const Request& request, int code);
  Lasting lasts(const Request& request);
  // Somebody wants what Kubernetes would rather not have any more.
  void deprecated_requested(const RequestInfo& info);
  void request_started() { ++in_flight_; }
  void request_ended() { --in_flight_; }
  // A client has shown a certificate that is good for so long.
  void certificate_shown(std::int64_t seconds_left);
  // A request was sent away to protect the server.
  void request_refused(const Request& request);
  // Drops the series of the resources that `table` no longer has.
  void drop_unserved(const ResourceTable& table);
  std::string text(Cacher& cacher) const;
  // More text of the same format, asked for each time.
  void add_source(std::function<std::string()> source) { sources_.push_back(std::move(source)); }

 private:
  const std::shared_ptr<Latency>& latency(const std::string& labels, const RequestInfo& info);

  // A request in progress shares its series, which may be dropped before it ends.
  std::map<std::string, std::shared_ptr<Latency>> latencies_;              // by labels, as they are written
  std::map<std::pair<std::string, int>, std::shared_ptr<Series>> series_;  // by labels and code
  std::map<std::string, api::Gvr> deprecated_;                             // by labels
  std::int64_t in_flight_ = 0;
  MetricSet others_;
  std::vector<std::function<std::string()>> sources_;
};

}  // namespace mk::apiserver
