#include "mk/console/console.h"

#include <fmt/format.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "admin.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/temp_dir.h"
#include "mk/client/connection.h"
#include "mk/cmd/verbs.h"
#include "mk/kubectl/kubectl.h"
#include "mk/rt/fd.h"
#include "mk/rt/process.h"
#include "renewing_client.h"
#include "usage.h"

// `mk console`: the cluster in this person's browser.
namespace mk::cmd {
namespace {

bool is_set(const char* variable) {
  const char* value = std::getenv(variable);
  return value != nullptr && *value != '\0';
}

// The address goes by a file: everybody on a machine may read the arguments of programs.
void open_browser(const TempDir& folder, const std::string& address) {
  const std::string opener = rt::find_program("xdg-open");
  if (opener.empty() || (!is_set("DISPLAY") && !is_set("WAYLAND_DISPLAY"))) return;
  const std::string page = folder.created().value_or("") + "/console.html";
  const std::string text =
      fmt::format("<!doctype html><meta http-equiv=refresh content='0;url={}'>", address);
  rt::Command command({opener, page});
  if (!folder.created().ok() || !write_file(page, text, 0600).ok() || !rt::start_process(command, 0).ok())
    std::fputs("mk console: cannot start a browser; open the URL manually\n", stderr);
}

rt::Task<> serve(console::Door& door) {
  co_await rt::wait_signal({SIGINT, SIGTERM, SIGHUP});
  co_await door.stop();
}

Result<void> run(const RenewingClient::Read& read, int port, const AdviceReader& reader) {
  MK_ASSIGN(const pki::Kubeconfig config, read());
  rt::Loop loop;
  const auto clock = rt::make_real_clock();
  MK_ASSIGN(auto connection, client::connection_of(*clock, config));
  MK_ASSIGN(auto client, net::make_http_client(loop, *clock, std::move(connection), own_data()));
  RenewingClient api(std::move(client), read);
  // Only an administrator may ask for the site's name, but `mk kubeconfig` has given it to the context too.
  const api::Json site = ask_with(config, Question{"GET", kSitePath, "", 3}).value_or(api::Json());
  const console::Site shown{std::string(api::str(site, "name", config.name)), reader, config.ns};
  MK_ASSIGN(const auto door, console::open_door(loop, *clock, api, port, random_token(32), shown));
  std::printf("the console of %s:\n\n  %s\n\n", config.server.c_str(), door->address().c_str());
  std::fflush(stdout);
  const TempDir folder;
  open_browser(folder, door->address());
  rt::run_until_done(loop, serve(*door));
  return ok();
}

}  // namespace

int console(std::vector<std::string> arguments) {
  AdminFlags flags;
  int port = 0;
  flags.flags().number("port", port, "loopback port to listen on; 0 selects a free port");
  const Invocation call = read_invocation("console", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  const FlagSet& given = flags.flags();
  const bool named = given.is_named("kubeconfig") || given.is_named("data-dir");
  const KubeconfigChoice kubeconfig = named ? flags.kubeconfig() : KubeconfigChoice{"", flags.context()};
  const auto read_config = [kubeconfig] {
    return kubectl::find_cluster(kubeconfig.file, kubeconfig.context);
  };
  const std::string file = named ? kubeconfig.file : kubectl::default_kubeconfig();
  const auto served = run(read_config, port,
                          {file.empty() ? "" : std::filesystem::absolute(file).string(), kubeconfig.context});
  return served.ok() ? 0 : fail("console", served.error());
}

}  // namespace mk::cmd
