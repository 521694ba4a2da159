#include "mk/instance/services.h"

#include <thread>
#include <vector>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/rt/clock.h"
#include "mk/rt/process.h"

namespace mk::instance {
namespace {

constexpr const char* kServiceWords = "/etc/mk/service.args";  // of the install script, and of the package

Result<void> call(std::vector<std::string> words, rt::Duration timeout = std::chrono::minutes(1)) {
  const std::string said = join(words, " ");
  rt::Command command(std::move(words));
  command.timeout = timeout;
  MK_ASSIGN(const auto done, rt::run_process_blocking(command));
  if (done.timed_out) return Error(Reason::kTimeout, said + " has not finished in time");
  if (done.success()) return ok();
  return Error(Reason::kInternalError, said + ": " + std::string(trim(done.err)));
}

bool systemd_knows(const std::string& service) {
  if (service.empty() || !file_exists("/run/systemd/system")) return false;
  for (const char* folder : {"/etc/systemd/system/", "/usr/lib/systemd/system/", "/lib/systemd/system/"})
    if (file_exists(folder + service + ".service")) return true;
  return false;
}

bool openrc_knows(const std::string& service) {
  return !service.empty() && !rt::find_program("rc-service").empty() && file_exists("/etc/init.d/" + service);
}

}  // namespace

Result<void> stop_service(const std::string& service) {
  if (systemd_knows(service)) return call({"systemctl", "disable", "--now", service});
  if (!openrc_knows(service)) return ok();
  (void)call({"rc-service", service, "stop"});  // it may be stopped
  (void)call({"rc-update", "del", service});
  return ok();
}

Result<bool> start_service(const std::string& service) {
  if (systemd_knows(service)) {
    MK_TRY(call({"systemctl", "enable", service}));
    MK_TRY(call({"systemctl", "restart", "--no-block", service}));
    return true;
  }
  if (!openrc_knows(service)) return false;
  MK_TRY(call({"rc-update", "add", service, "default"}));
  MK_TRY(call({"rc-service", service, "restart"}));
  return true;
}

Result<void> start_service_and_wait(const std::string& service, const std::function<Result<void>()>& probe) {
  constexpr auto kStartLimit = std::chrono::minutes(2);
  if (systemd_knows(service)) {
    MK_TRY(call({"systemctl", "enable", service}));
    return call({"systemctl", "restart", service}, kStartLimit);
  }
  MK_TRY(start_service(service));
  const auto clock = rt::make_real_clock();
  for (const auto deadline = clock->mono() + kStartLimit;;
       std::this_thread::sleep_for(std::chrono::milliseconds(250)))
    if (auto ready = probe(); ready.ok() || clock->mono() >= deadline) return ready;
}

bool has_server_service() {
  return (systemd_knows("mk") || openrc_knows("mk")) &&
         trim(read_file(kServiceWords).value_or("")).starts_with("server");
}

Result<void> set_role_of_service(const std::string& role) {
  const auto words = read_file(kServiceWords);
  if (!words.ok()) return ok();
  const std::string_view known = trim(*words);
  const auto end = std::min(known.find(' '), known.size());
  if (known.substr(0, end) == role) return ok();
  return write_file(kServiceWords, role + std::string(known.substr(end)) + "\n", 0600);
}

}  // namespace mk::instance
