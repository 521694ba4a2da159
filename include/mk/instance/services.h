#pragma once

#include <functional>
#include <string>

#include "mk/base/result.h"

namespace mk::instance {

// Of this machine's service manager, now and with the machine. A service that it does not know is none:
// nothing is stopped, and false says that nothing was started.
Result<void> stop_service(const std::string& service);
Result<bool> start_service(const std::string& service);
// Starts a known service and waits up to two minutes for it. systemd knows when it is ready; with OpenRC,
// `probe` is repeated until it succeeds.
Result<void> start_service_and_wait(const std::string& service, const std::function<Result<void>()>& probe);

// The service manager knows mk's service, and that runs `mk server`.
bool has_server_service();

// What mk's service runs: "server" or "agent". The flags behind it stay. Nothing where there is no such file.
Result<void> set_role_of_service(const std::string& role);

}  // namespace mk::instance
