#pragma once

#include <string>
#include <vector>

#include "mk/api/json.h"
#include "mk/base/ip.h"
#include "mk/instance/options.h"
#include "mk/netlink/devices.h"
#include "mk/runtime/node_runtime.h"

// Whether a machine can run mk. All functions block.
namespace mk::preflight {

// `mk check`: prints what this machine lacks and what to do about it, and returns the exit code.
// `settings`: whether a start would accept the options.
int check(instance::Options options, bool is_json, Result<void> settings);

// What `mk check` says of one thing. Unlike a Finding, it may be good news.
struct CheckResult {
  enum class Mark { kOk, kNote, kMissing };  // a note: mk runs, with the limits that the text tells

  Mark mark = Mark::kOk;
  std::string subject;  // "clock"
  std::string text;     // one sentence
  std::string cure;     // one command; "": the text says it
};

using CheckResults = std::vector<CheckResult>;

// `mk check --upgrade`, which the install script runs before it replaces anything.
using ClusterCheck = CheckResults(const std::string& data_dir);
int check_upgrade(const instance::Options& options, bool is_json, ClusterCheck* check_cluster);

// The output of `mk check`. As text, each finding appears at once, because the next one may take a while.
class CheckReport {
 public:
  explicit CheckReport(bool is_json) : is_json_(is_json) {}

  void add(const CheckResults& findings);
  bool is_complete() const { return is_complete_; }  // nothing is missing so far
  void finish(const char* action = "run mk");

 private:
  const bool is_json_;
  bool is_complete_ = true;
  api::JsonArray items_;
};

// The checks that a rootless server repeats before it creates its namespaces.
CheckResults check_programs(const runtime::NodeRuntimeOptions& options);
CheckResult check_api_port(const instance::Options& options);
// "apt-get install runc", with whatever this machine installs packages.
std::string install_command(const std::string& package);

// A network of this machine that overlaps a range of the cluster.
struct RangeConflict {
  std::string text;   // names the flag, the device and both networks
  bool hides_device;  // the device's own address is in the range; otherwise only some of its neighbours are
};

// mk's own devices do not count. Nor does an address without a network, as node-local DNS caches and proxies
// hold them, unless it is `node_address`.
std::vector<RangeConflict> find_range_conflicts(const std::string& flag, const std::vector<IpRange>& ranges,
                                                const std::vector<netlink::Device>& devices,
                                                const std::string& node_address);

}  // namespace mk::preflight
