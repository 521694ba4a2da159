#include "process_records.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"

namespace mk::rt {
namespace {

constexpr const char* kNewSocket = "/new.sock";
constexpr int kKillWaitMilliseconds = 2000;

Error record_error(const std::string& what) {
  return Error(Reason::kInternalError, what + ": " + std::strerror(errno));
}

sockaddr_un control_address(const std::string& path) {
  sockaddr_un out{};
  out.sun_family = AF_UNIX;
  MK_ASSERT(path.size() < sizeof out.sun_path);
  path.copy(out.sun_path, path.size());
  return out;
}

pid_t recorded_pid(const std::string& record) {
  const std::string name = record.substr(record.rfind('/') + 1);
  return static_cast<pid_t>(parse_int(name.substr(0, name.find('-'))).value_or(0));
}

struct ProcessStat {
  std::string record_name = "none";  // "/PID-STARTTIME"
  bool is_zombie = false;
};

ProcessStat stat_process(pid_t pid) {
  constexpr std::size_t kState = 1, kStartTime = 20;  // counted from the name; proc_pid_stat(5)
  const std::string text = read_file("/proc/" + std::to_string(pid) + "/stat").value_or("");
  const auto fields = split(std::string_view(text).substr(text.rfind(')') + 1), ' ');
  if (fields.size() <= kStartTime) return {};
  return {"/" + std::to_string(pid) + "-" + std::string(fields[kStartTime]), fields[kState] == "Z"};
}

}  // namespace

std::string records_directory(const std::string& name) {
  struct stat network {};
  sys::stat("/proc/self/ns/net", &network);
  return "/run/mk/" + name + "-" + std::to_string(network.st_ino);
}

Result<UniqueFd> lock_records(const std::string& name) {
  const std::string path = records_directory(name);
  MK_TRY(make_dirs("/run/mk"));
  MK_TRY(make_dirs(path, 0700));
  UniqueFd directory(sys::open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  if (!directory || ::flock(directory.get(), LOCK_EX | LOCK_NB) != 0) return record_error("lock " + path);
  return directory;
}

std::vector<std::string> list_records(const std::string& name) {
  const std::string directory = records_directory(name) + "/";
  std::vector<std::string> out;
  for (const std::string& file : names_in(directory))
    if (file.find('.') == std::string::npos) out.push_back(directory + file);
  return out;
}

Result<UniqueFd> bind_control_socket(const std::string& name) {
  const std::string path = records_directory(name) + kNewSocket;
  const sockaddr_un address = control_address(path);
  sys::unlink(path);
  UniqueFd out(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (!out || ::bind(out.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      sys::chmod(path, 0600) != 0 || ::listen(out.get(), SOMAXCONN) != 0)
    return record_error("listen on " + path);
  return out;
}

Result<std::string> add_record(const std::string& name, pid_t pid, const std::string& identity) {
  const std::string directory = records_directory(name), file = stat_process(pid).record_name;
  if (!file.starts_with('/')) return Error(Reason::kInternalError, "/proc does not show mk-" + name);
  std::string record = directory + file;
  MK_TRY(write_file(record, identity, 0600));
  if (sys::rename(directory + kNewSocket, record + ".sock") != 0)
    return record_error("create " + record + ".sock");
  return record;
}

UniqueFd connect_control_socket(const std::string& record) {
  const sockaddr_un address = control_address(record + ".sock");
  UniqueFd out(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (::connect(out.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) out.reset();
  return out;
}

bool is_recorded_process_alive(const std::string& record) {
  const ProcessStat process = stat_process(recorded_pid(record));
  return record.ends_with(process.record_name) && !process.is_zombie;
}

bool maps_deleted_file(const std::string& record) {
  const std::string maps = read_file("/proc/" + std::to_string(recorded_pid(record)) + "/maps").value_or("");
  return maps.find(" (deleted)\n") != std::string::npos;
}

void kill_recorded_process(const std::string& record) {
  if (const pid_t pid = recorded_pid(record); pid > 0 && record.ends_with(stat_process(pid).record_name)) {
    ::kill(pid, SIGKILL);
    for (int waited = 0; waited < kKillWaitMilliseconds && is_recorded_process_alive(record); ++waited)
      ::usleep(1000);
    ::waitpid(pid, nullptr, WNOHANG);  // fails for the child of an earlier mk
  }
  sys::unlink(record + ".sock");
  sys::unlink(record);
}

}  // namespace mk::rt
