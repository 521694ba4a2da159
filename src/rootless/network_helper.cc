#include "network_helper.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <thread>
#include <vector>

#include "child_process.h"
#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/rt/process.h"

namespace mk::rootless {
namespace {

constexpr int kRoutePolls = 6000, kHelperMessagesMax = 2048;
constexpr auto kRoutePollInterval = std::chrono::milliseconds(10);

std::vector<std::string> slirp4netns_arguments(pid_t process) {
  std::vector<std::string> out{"slirp4netns",         "--configure",
                               "--mtu=65520",         "--disable-host-loopback",
                               "--cidr=10.41.0.0/24", "--enable-seccomp"};
  // Its sandbox has only these two directories of the host.
  if (const std::string file = real_path("/etc/resolv.conf");
      file.starts_with("/etc/") || file.starts_with("/run/"))
    out.emplace_back("--enable-sandbox");
  out.insert(out.end(), {std::to_string(process), "tap0"});
  return out;
}

// By default pasta forwards every listening port in both directions.
std::vector<std::string> pasta_arguments(pid_t process) {
  return {"pasta",
          "--foreground",
          "--quiet",
          "--config-net",
          "--ipv4-only",
          "--ns-ifname=tap0",
          "--mtu=65520",
          std::string("--address=") + kRootlessNodeAddress,
          "--netmask=24",
          "--gateway=10.41.0.2",
          "--no-map-gw",
          std::string("--dns-forward=") + kRootlessNameServer,
          "--tcp-ports=none",
          "--udp-ports=none",
          "--tcp-ns=none",
          "--udp-ns=none",
          std::to_string(process)};
}

}  // namespace

std::string find_network_helper() {
  const std::string slirp4netns = rt::find_program("slirp4netns");
  return slirp4netns.empty() ? rt::find_program("pasta") : slirp4netns;
}

NetworkHelper::~NetworkHelper() {
  if (helper_ > 0 && ::kill(helper_, SIGKILL) == 0) ::waitpid(helper_, nullptr, 0);
}

Result<void> NetworkHelper::start() {
  const std::string program = find_network_helper();
  const auto arguments =
      program.ends_with("/pasta") ? pasta_arguments(process_) : slirp4netns_arguments(process_);
  messages_ = UniqueFd(::memfd_create("network-helper", MFD_CLOEXEC | MFD_ALLOW_SEALING));
  if (::ftruncate(messages_.get(), kHelperMessagesMax) == 0)
    ::fcntl(messages_.get(), F_ADD_SEALS, F_SEAL_GROW);
  MK_ASSIGN(helper_, fork_dependent(0));
  if (helper_ > 0) return ok();
  ::setsid();    // Ctrl-C must not cut the network while pods terminate
  ::clearenv();  // it may hold a token
  const UniqueFd nothing(sys::open("/dev/null", O_RDWR | O_CLOEXEC));
  ::dup2(nothing.get(), STDIN_FILENO);
  ::dup2(nothing.get(), STDOUT_FILENO);
  ::dup2(messages_.get(), STDERR_FILENO);
  execute(program, arguments);
}

Result<void> NetworkHelper::wait_for_default_route() {
  const std::string routes = "/proc/" + std::to_string(process_) + "/net/route";
  for (int polls = 0; polls < kRoutePolls; ++polls) {
    if (read_file(routes).value_or("").find("tap0\t00000000\t") != std::string::npos) return ok();
    MK_TRY(check_running());
    std::this_thread::sleep_for(kRoutePollInterval);
  }
  return Error(Reason::kTimeout, find_network_helper() + " has not set up the network within a minute");
}

Result<void> NetworkHelper::check_running() {
  if (helper_ > 0 && ::waitpid(helper_, nullptr, WNOHANG) == 0) return ok();
  helper_ = -1;
  std::array<char, kHelperMessagesMax + 1> said{};
  (void)!::pread(messages_.get(), said.data(), kHelperMessagesMax, 0);
  return Error(Reason::kInternalError, find_network_helper() + " has exited: " +
                                           replace_all(std::string(trim(said.data())), "\n", "; "));
}

}  // namespace mk::rootless
