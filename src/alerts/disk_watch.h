#pragma once

#include <set>

#include "context.h"
#include "mk/base/problems.h"

namespace mk::alerts {

// Samples the free space of machines once an hour, and reports those whose disk will soon be full.
class DiskWatch {
 public:
  explicit DiskWatch(Context& context) : context_(context) {}

  struct Nodes {
    std::set<std::string> all, ready;
  };
  // The sender watches all nodes. It passes nullptr while it does not know them, and the others always do.
  rt::Task<> sample(const Nodes* nodes);
  // Reports the forecasts of the ledger: those of all nodes, or only that of this server's own disk.
  void report(bool of_nodes);

 private:
  rt::Task<> sample_own_disk();
  rt::Task<> sample_node(std::string name);
  std::string own_subject() const { return "machine " + context_.settings.machine; }

  Context& context_;
  std::int64_t own_disk_due_ = 0, nodes_due_ = 0;  // in steady time
  std::set<std::string> reported_;
  ProblemReporter problems_;
};

}  // namespace mk::alerts
