#include "serving/front_process.h"

#include <cstdlib>

#include "mk/base/fault.h"
#include "mk/base/strings.h"
#include "mk/rt/group.h"
#include "table/table.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kReplyMax = 512 << 10;  // enough for a list of all ports
constexpr rt::Duration kLastAnswers = std::chrono::seconds(3);
constexpr rt::Duration kTableTime = std::chrono::seconds(30);  // for the process to take over a table
constexpr rt::SandboxedProgram kFrontProgram{kGatewaySandbox, nullptr};  // main() calls run_front()

rt::ServerProcessOptions front_options(const std::string& bind_address) {
  rt::ServerProcessOptions out;
  out.arguments = {bind_address, std::to_string(kHttpPort), std::to_string(kHttpsPort)};
  // malloc has a quick way for seven blocks of a size, and many requests that begin and end together need
  // more: a twentieth of their time. It is told otherwise only by the environment; who has set that knows
  // better.
  if (std::getenv("GLIBC_TUNABLES") == nullptr)
    out.environment.emplace_back("GLIBC_TUNABLES=glibc.malloc.tcache_count=256");
  if (const char* failpoints = std::getenv("MK_FAILPOINTS"))  // only development builds act on it
    out.environment.push_back(std::string("MK_FAILPOINTS=") + failpoints);
  return out;
}

}  // namespace

FrontProcess::FrontProcess(rt::Clock& clock, const std::string& bind_address)
    : clock_(clock), process_(clock, kFrontProgram, front_options(bind_address)) {}

rt::Task<> FrontProcess::take_over() {
  listeners_ = co_await process_.take_over();
  if (is_running()) listeners_.clear();
}

rt::Task<Result<void>> FrontProcess::start() {
  std::vector<int> sockets;
  sockets.reserve(listeners_.size());
  for (const UniqueFd& each : listeners_) sockets.push_back(each.get());
  auto started = co_await process_.start(std::move(sockets));
  if (!started.ok() && !started.error().is(Reason::kConflict)) co_return started;
  listeners_.clear();
  if (started.ok() || !has_survivor()) co_return started;
  process_.kill_predecessors();  // a listener on 0.0.0.0 excludes one on ::
  co_return co_await process_.start(std::vector<int>());
}

rt::Task<Result<std::string>> FrontProcess::hear() {
  std::string said;
  while (!said.ends_with('\n')) {
    MK_CO_ASSIGN(const std::string more, co_await process_.channel().read_some(4096));
    if (more.empty()) co_return Error(Reason::kInternalError, "the gateway's process exited");
    said += more;
    if (said.size() > kReplyMax) co_return Error(Reason::kInternalError, "the gateway's reply is too long");
  }
  said.pop_back();
  co_return said;
}

rt::Task<Result<std::set<int>>> FrontProcess::tell(std::string line) {
  auto taken = co_await rt::with_timeout(clock_, kTableTime, exchange(std::move(line)));
  if (taken) co_return std::move(*taken);
  co_await rt::yield();  // throws if mk is stopping, which must not kill the process
  kill();
  co_return Error(Reason::kTimeout, "the gateway's process does not answer");
}

rt::Task<Result<std::set<int>>> FrontProcess::exchange(std::string line) {
  line.push_back('\n');
  MK_CO_TRY(co_await process_.channel().write_all(std::move(line)));
  MK_CO_ASSIGN(const std::string said, co_await hear());
  if (said.starts_with(kFailureMark))
    co_return UnitOfWork("gateway", "routing table")
        .fail(std::runtime_error("the gateway's process did not apply the table: " + said.substr(1)));
  std::set<int> taken;
  for (const auto word : split(said, ' '))
    if (const auto port = parse_int(word)) taken.insert(static_cast<int>(*port));
  co_return taken;
}

rt::Task<> FrontProcess::stop() {
  listeners_.clear();
  process_.kill_predecessors();
  if (is_running()) co_await rt::race(ask_to_stop(), clock_.sleep_for(kLastAnswers));
  kill();
}

rt::Task<> FrontProcess::ask_to_stop() {
  (void)co_await exchange(std::string(kStopLine));  // the process exits instead of a reply
}

// It says nothing unasked.
rt::Task<> FrontProcess::ended() {
  (void)co_await process_.channel().read_some(1);
  co_await rt::yield();  // who was cancelled got an error above, and has seen no end
}

}  // namespace mk::gateway
