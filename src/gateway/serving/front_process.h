#pragma once

#include <string>
#include <vector>

#include "mk/base/result.h"
#include "mk/rt/server_process.h"
#include "serving/port_binder.h"
#include "steps/problems.h"

namespace mk::gateway {

inline constexpr rt::Sandbox kGatewaySandbox{"gateway", 2ULL << 30, rt::NetworkAccess::kListen, true,
                                             api::kGatewayGroup};
inline constexpr auto kDrainTime = std::chrono::minutes(10);  // for the connections of a replaced process

// The first byte of a message to the process. A line follows all but kSockets, and a line is the reply.
enum class FrontMessage : char {
  kSockets = 'S',  // with descriptors, for the next table
  kTable = 'T',
  kEndpoints = 'E',
  kProblems = 'P',  // asks for them
  kStop = 'X',      // the process exits instead of a reply
};
inline constexpr char kFailureMark = '!';  // begins the reply to a table that was not applied
inline constexpr char kNewsMark = '\a';    // comes at any time when the problems have changed

// The process that answers requests, as its parent has it. The process outlives this object.
class FrontProcess {
 public:
  FrontProcess(rt::Loop& loop, rt::Clock& clock, const GatewayOptions& options);  // they outlive it

  rt::Task<> take_over();  // from an earlier mk; call this first
  bool has_survivor() const { return process_.has_survivor(); }
  bool is_running() const { return process_.is_running(); }
  rt::Task<Result<void>> start();
  rt::Task<> retire_predecessors() { return process_.retire_predecessors(kDrainTime); }

  void bind(std::vector<Binding>& bindings) { binder_.bind(bindings); }  // those of the next table
  // An error means that the line is not in force. A process that does not answer is killed.
  rt::Task<Result<void>> tell(FrontMessage kind, std::string line);
  bool has_news() const { return has_news_; }
  rt::Task<Result<std::vector<Problem>>> problems();

  rt::Task<> stop();  // ends the predecessors at once, and the process after its present requests
  void kill();
  rt::Task<> wait();  // until has_news(), or else until the process has ended

 private:
  rt::Task<Result<std::string>> ask(FrontMessage kind, std::string line);
  rt::Task<Result<std::string>> exchange(FrontMessage kind, std::string line);
  Result<void> begin_message(FrontMessage kind);
  rt::Task<> ask_to_stop();

  rt::Clock& clock_;
  rt::ServerProcess process_;
  PortBinder binder_;
  bool has_news_ = false;
};

}  // namespace mk::gateway
