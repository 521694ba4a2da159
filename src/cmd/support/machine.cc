#include "support/machine.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/base/sys_error.h"
#include "mk/rt/process.h"

namespace mk::cmd {
namespace {

constexpr const char* kLogFile = "/var/log/mk.log";
constexpr std::size_t kLogMax = 2 << 20;  // bytes of its end

struct Ask {
  const char* name;
  std::vector<std::string> words;
};

std::string output_of(const std::vector<std::string>& words) {
  rt::Command command(words);
  command.timeout = std::chrono::seconds(20);
  const auto done = rt::run_process_blocking(command);
  return done.ok() ? done->out + done->err : done.error().message() + "\n";
}

std::string end_of(std::string text) {
  if (text.size() > kLogMax) text.erase(0, text.size() - kLogMax);
  return text;
}

bool is_key_file(std::string_view name) {
  if (name.ends_with(".key")) return true;
  return std::ranges::any_of(std::array{"token", "password", "secret"},
                             [name](const char* word) { return name.find(word) != std::string_view::npos; });
}

}  // namespace

MachineFiles describe_machine(const std::string& config, const std::string& registries,
                              SettingsRedactor& redactor) {
  const Ask asks[] = {{"kernel", {"uname", "-a"}},
                      {"memory", {"free", "-m"}},
                      {"addresses", {"ip", "address"}},
                      {"routes", {"ip", "route"}}};
  MachineFiles out;
  for (const Ask& ask : asks) out[ask.name] = output_of(ask.words);
  for (const char* name : {"os-release", "resolv.conf"})
    if (auto text = read_file(std::string("/etc/") + name); text.ok()) out[name] = std::move(text).value();
  if (const auto text = read_file(config); text.ok()) out["config.yaml"] = redactor.config(config, *text);
  for (const std::string& name : names_in(config + ".d")) {
    const std::string path = (config + ".d/").append(name);
    if (const auto text = read_file(path); text.ok() && (name.ends_with(".yaml") || name.ends_with(".yml")))
      out["config.yaml.d-" + name] = redactor.config(path, *text);
  }
  if (const auto text = read_file(registries); text.ok())
    out["registries.yaml"] = redactor.registries(registries, *text);
  if (const auto text = read_file("/etc/mk/service.args"); text.ok())
    out["service.args"] = redactor.arguments(*text);
  if (const auto text = read_file("/etc/mk/service.env"); text.ok())
    out["service.env"] = redactor.variables(*text);
  return out;
}

MachineFiles describe_activity() {
  // The arguments of processes are not collected, because pods pass secrets in them.
  const Ask asks[] = {{"disks", {"df", "-h"}},
                      {"mounts", {"mount"}},
                      {"processes", {"ps", "-A", "-o", "pid,ppid,user,stat,vsz,rss,time,comm"}},
                      {"rules", {"iptables-save"}},
                      {"kernel-messages", {"dmesg"}}};
  MachineFiles out;
  for (const Ask& ask : asks) out[ask.name] = output_of(ask.words);
  out["mk.log"] =
      end_of(file_exists(kLogFile) ? read_file(kLogFile).value_or("")
                                   : output_of({"journalctl", "-u", "mk", "--no-pager", "-n", "5000"}));
  return out;
}

Result<std::vector<std::string>> read_machine_keys(const instance::Options& options) {
  const instance::DataDirectory paths = options.paths();
  std::vector<std::string> files{options.token_file, options.agent_token_file, options.backup_password_file};
  for (const std::string& folder : {paths.server(), paths.tls(), paths.backup(), paths.agent()}) {
    if (sys::access(folder, R_OK | X_OK) != 0 && errno != ENOENT) return sys_error("read", folder);
    for (const std::string& name : names_in(folder))
      if (is_key_file(name)) files.push_back((folder + "/").append(name));
  }
  std::vector<std::string> out;
  for (const std::string& file : files) {
    struct stat info {};
    if (sys::stat(file, &info) == 0 ? !S_ISREG(info.st_mode) : errno == ENOENT) continue;
    MK_ASSIGN(const std::string key, read_file(file));
    out.push_back(key);
    out.push_back(key.substr(key.rfind(':') + 1));  // A join token ends with its password.
  }
  return out;
}

}  // namespace mk::cmd
