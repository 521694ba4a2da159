#pragma once

#include <set>
#include <string>

#include "mk/base/result.h"
#include "mk/rt/server_process.h"

namespace mk::gateway {

inline constexpr rt::Sandbox kGatewaySandbox{"gateway", 2ULL << 30, rt::NetworkAccess::kListen, true};
inline constexpr auto kDrainTime = std::chrono::minutes(10);  // for the connections of a replaced process
inline constexpr std::string_view kStopLine = "stop";
inline constexpr char kFailureMark = '!';  // begins the reply to a table that was not applied

// The process that answers requests, as its parent has it. The process outlives this object.
class FrontProcess {
 public:
  FrontProcess(rt::Clock& clock, const std::string& bind_address);

  rt::Task<> take_over();  // from an earlier mk; call this first
  bool has_survivor() const { return process_.has_survivor(); }
  bool is_running() const { return process_.is_running(); }
  // Started, and has its ports. An error is what it says about them.
  rt::Task<Result<void>> start();
  rt::Task<> retire_predecessors() { return process_.retire_predecessors(kDrainTime); }

  // A table of routes. The ports of it that another program has. An error means that the table
  // is not in force. A process that does not answer is killed.
  rt::Task<Result<std::set<int>>> tell(std::string line);
  rt::Task<> stop();  // ends the predecessors at once, and the process after its present requests
  void kill() { process_.kill(); }
  rt::Task<> ended();

 private:
  rt::Task<Result<std::set<int>>> exchange(std::string line);
  rt::Task<> ask_to_stop();
  rt::Task<Result<std::string>> hear();  // a line

  rt::Clock& clock_;
  rt::ServerProcess process_;
  std::vector<UniqueFd> listeners_;  // of predecessors, until start() passes them on
};

}  // namespace mk::gateway
