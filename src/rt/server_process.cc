#include "mk/rt/server_process.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/rt/descriptors.h"
#include "mk/rt/frames.h"
#include "process_records.h"

namespace mk::rt {
namespace {

constexpr Log kProcessLog("sandbox");
constexpr auto kGreetingTimeout = std::chrono::seconds(5), kStartTimeout = std::chrono::seconds(60);
constexpr std::size_t kStatusMax = 4096;

std::string process_identity(const ServerProcessOptions& options) {
  struct stat file {};
  sys::stat("/proc/self/exe", &file);  // no other file gets this inode while a process runs from it
  return join({std::to_string(file.st_dev), std::to_string(file.st_ino), join(options.arguments, " "),
               join(options.environment, " "), options.settings},
              "\n");
}

}  // namespace

ServerProcess::ServerProcess(Clock& clock, const SandboxedProgram& program, ServerProcessOptions options)
    : clock_(clock), program_(program), options_(std::move(options)), identity_(process_identity(options_)) {}

Task<std::vector<UniqueFd>> ServerProcess::take_over() {
  std::vector<UniqueFd> sockets;
  if (!has_sandboxed_processes()) co_return sockets;
  auto lock = lock_records(program_.sandbox.name);
  if (!lock.ok()) {
    kProcessLog.warn(name() + " will end with mk", "error", lock.error().message());
    co_return sockets;
  }
  lock_ = std::move(*lock);
  const Executor executor = co_await this_executor();
  for (const std::string& record : list_records(program_.sandbox.name)) {
    UniqueFd socket = connect_control_socket(record);
    if (!socket) {  // the process drains, or has ended
      predecessors_.push_back({record, std::nullopt});
      continue;
    }
    AsyncFd channel(executor, socket.release());
    auto greeting = co_await with_timeout(clock_, kGreetingTimeout, await_descriptors(channel));
    co_await yield();  // throws if the wait ended because this task was cancelled
    if (!greeting || !*greeting || (*greeting)->byte != kHandoverVersion) {
      kProcessLog.warn("killing the running " + name() + ", which does not hand over its sockets");
      kill_recorded_process(record);
      continue;
    }
    for (UniqueFd& each : (*greeting)->descriptors)
      if (sockets.size() + 1 < kPassedMax) sockets.push_back(std::move(each));
    const bool is_current = read_file(record).value_or("") == identity_ && !maps_deleted_file(record);
    if (is_current && !is_running() && send_descriptors(channel.native(), kAdoptCommand, {STDERR_FILENO})) {
      kProcessLog.info("adopted the running " + name());
      record_ = record;
      channel_.emplace(std::move(channel));
    } else {
      kProcessLog.info("replacing the running " + name() + ", whose executable or settings differ");
      predecessors_.push_back({record, std::move(channel)});
    }
  }
  co_return sockets;
}

Task<Result<void>> ServerProcess::start(std::vector<int> sockets) {
  MK_ASSERT(!is_running());
  const Executor executor = co_await this_executor();
  const auto spawn = [&](const std::vector<int>& descriptors) -> Result<void> {
    MK_ASSIGN(child_,
              SandboxedProcess::start(program_, descriptors, options_.arguments, options_.environment));
    return ok();
  };
  // If mk crashes before the record exists, the process exits, because it has no state yet.
  const auto spawn_recorded = [&](std::vector<int> descriptors) -> Result<void> {
    MK_ASSIGN(const UniqueFd control, bind_control_socket(program_.sandbox.name));
    descriptors.push_back(control.get());
    MK_TRY(spawn(descriptors));
    MK_ASSIGN(record_, add_record(program_.sandbox.name, child_->pid(), identity_));
    child_->detach();
    return ok();
  };
  if (const auto spawned = lock_ ? spawn_recorded(sockets) : ok(); !spawned.ok())
    kProcessLog.warn(name() + " will end with mk", "error", spawned.error().message());
  if (record_.empty()) {
    child_.reset();
    MK_CO_TRY(spawn(sockets));
  }
  const int channel = ::fcntl(child_->channel(), F_DUPFD_CLOEXEC, 0);
  std::optional<Result<void>> status;
  if (channel < 0) {
    status = Error(Reason::kInternalError, "cannot talk to " + name() + ": " + std::strerror(errno));
  } else {
    channel_.emplace(executor, channel);
    status = co_await with_timeout(clock_, kStartTimeout, read_status());
  }
  if (!status) status = Error(Reason::kTimeout, name() + " did not start within a minute");
  if (!status->ok()) kill();
  co_return std::move(*status);
}

Task<Result<void>> ServerProcess::read_status() {
  FrameBuffer buffer(kStatusMax);
  for (;;) {
    MK_CO_ASSIGN(const std::string more, co_await channel_->read_some(kStatusMax));
    if (more.empty()) co_return Error(Reason::kInternalError, name() + " ended while it started");
    buffer.append(more);
    MK_CO_ASSIGN(const auto status, buffer.next());
    if (status && status->payload.empty()) co_return ok();
    if (status) co_return Error(Reason::kConflict, printable_text(status->payload));
  }
}

void ServerProcess::kill() {
  if (!record_.empty()) kill_recorded_process(std::exchange(record_, ""));
  channel_.reset();
  child_.reset();
}

bool ServerProcess::has_survivor() const {
  const auto serves = [](const Predecessor& each) {
    return each.channel && is_recorded_process_alive(each.record);
  };
  return (is_running() && !child_) || std::any_of(predecessors_.begin(), predecessors_.end(), serves);
}

Task<> ServerProcess::retire_predecessors(Duration limit) {
  if (predecessors_.empty()) co_return;
  for (Predecessor& each : predecessors_) {
    if (each.channel) send_descriptors(each.channel->native(), kDrainCommand, {});
    each.channel.reset();
  }
  co_await clock_.sleep_for(limit);
  kill_predecessors();
}

void ServerProcess::kill_predecessors() {
  for (const Predecessor& each : predecessors_) kill_recorded_process(each.record);
  predecessors_.clear();
}

void stop_server_processes(const std::string& name) {
  if (!has_sandboxed_processes() || !file_exists(records_directory(name))) return;
  const auto lock = lock_records(name);
  if (!lock.ok()) return;
  for (const std::string& record : list_records(name)) kill_recorded_process(record);
  (void)remove_tree(records_directory(name));
}

}  // namespace mk::rt
