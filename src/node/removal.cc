#include "removal.h"

#include <unistd.h>

#include <atomic>
#include <csignal>

#include "mk/base/log.h"
#include "mk/base/removal.h"
#include "mk/instance/health_notes.h"
#include "mk/node/commands.h"

namespace mk::node {
namespace {

constexpr Log kLog("node");

std::atomic<bool> g_removed = false;

class RemovalDetector : public instance::Role {
 public:
  explicit RemovalDetector(instance::Role& role) : role_(role) {}

  rt::Task<Result<void>> start() override {
    auto started = co_await role_.start();
    if (!started.ok() && is_removal(started.error())) g_removed = true;
    co_return started;
  }
  rt::Task<> stop() override { return role_.stop(); }

 private:
  instance::Role& role_;
};

}  // namespace

bool is_removal(const Error& error) {
  return (error.is(Reason::kForbidden) || error.is(Reason::kUnauthorized)) &&
         error.message().find(kRemovedFromCluster) != std::string::npos;
}

void exit_as_removed(const Error& why) {
  kLog.error("the cluster has removed this node", "why", why.message());
  instance::set_health_note(instance::HealthNote::kFailure, "mk exited: " + why.message());
  g_removed = true;
  ::kill(::getpid(), SIGTERM);
}

int run_unless_removed(const instance::Options& options, const MakeRole& make_role) {
  int exit_code = 0;
  {
    instance::Process process;
    const auto role = make_role(process);
    RemovalDetector detector(*role);
    exit_code = instance::run(process, detector);
  }
  if (!g_removed) return exit_code;
  if (!options.disable_agent) {
    kLog.info("stopping the pods of this removed node");
    stop_pods(options);
  }
  return 1;
}

}  // namespace mk::node
