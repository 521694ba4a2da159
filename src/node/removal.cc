#include "removal.h"

#include "mk/base/log.h"
#include "mk/node/commands.h"

namespace mk::node {
namespace {

constexpr Log kLog("node");

// No other refusal proves a removal. The words are the same in earlier releases, both in a server's answer to
// an agent and in the note that a removed server leaves in its store.
bool is_removal(const Error& error) {
  return error.is(Reason::kForbidden) &&
         error.message().find("was removed from the cluster") != std::string::npos;
}

class RemovalDetector : public instance::Role {
 public:
  RemovalDetector(instance::Role& role, bool& removed) : role_(role), removed_(removed) {}

  rt::Task<Result<void>> start() override {
    auto started = co_await role_.start();
    removed_ = !started.ok() && is_removal(started.error());
    co_return started;
  }
  rt::Task<> stop() override { return role_.stop(); }

 private:
  instance::Role& role_;
  bool& removed_;
};

}  // namespace

int run_unless_removed(const instance::Options& options, const MakeRole& make_role) {
  bool removed = false;
  int exit_code = 0;
  {
    instance::Process process;
    const auto role = make_role(process);
    RemovalDetector detector(*role, removed);
    exit_code = instance::run(process, detector);
  }
  if (removed && !options.disable_agent) {
    kLog.info("stopping the pods of this removed node");
    stop_pods(options);
  }
  return exit_code;
}

}  // namespace mk::node
