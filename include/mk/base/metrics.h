#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace mk {

// What is measured, under the name, labels and buckets that Kubernetes has for it.
struct Metric {
  std::string_view name, type, help;  // type: "counter", "gauge" or "histogram"
  std::span<const double> bounds = {};
};

inline constexpr double kRequestSeconds[] = {0.005, 0.025, 0.1, 0.25, 0.5, 1, 2, 4, 8, 15, 30, 60};
inline constexpr double kWorkSeconds[] = {1e-8, 1e-7, 1e-6, 1e-5, 1e-4, 1e-3, 0.01, 0.1, 1, 10, 100, 1000};
// From a millisecond on, each twice the one before.
inline constexpr double kStepSeconds[] = {0.001, 0.002, 0.004, 0.008, 0.016, 0.032, 0.064, 0.128,
                                          0.256, 0.512, 1.024, 2.048, 4.096, 8.192, 16.384};

// name="value", as the text format spells it; several are joined by commas.
std::string metric_label(std::string_view name, std::string_view value);

// The metrics of one component, in Prometheus' text format. Any thread may use it once its sources are added.
class MetricSet {
 public:
  void add(const Metric& metric, std::string_view labels = "", double count = 1);
  void set(const Metric& metric, std::string_view labels, double value);
  void observe(const Metric& metric, std::string_view labels, double value);
  // More text of the same format, asked for each time.
  void add_source(std::function<std::string()> source) { sources_.push_back(std::move(source)); }
  std::string text() const;

 private:
  struct Series {
    double value = 0;  // of a histogram: the sum
    std::vector<std::uint64_t> buckets;
  };
  struct Family {
    Metric metric;
    std::map<std::string, Series, std::less<>> series;  // by labels
  };
  Series& series(const Metric& metric, std::string_view labels);

  mutable std::mutex mutex_;
  std::map<std::string_view, Family> families_;
  std::vector<std::function<std::string()>> sources_;
};

// process_* of this process, as every Prometheus client library has them, and its contained faults.
std::string process_metrics();

}  // namespace mk
