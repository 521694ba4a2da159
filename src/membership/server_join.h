#pragma once

#include <functional>

#include "mk/apiserver/servers.h"
#include "mk/instance/options.h"
#include "mk/instance/process.h"
#include "mk/instance/server_files.h"
#include "mk/pki/certificate.h"

namespace mk::membership {

// fetch_secrets() without keeping anything: the text of share_secrets().
rt::Task<Result<std::string>> request_secrets(instance::Process& process, const instance::Options& options);

// Asks options.join to take this server in; `admin` is a certificate for system:masters.
rt::Task<Result<void>> ask_to_be_added(instance::Process& process, const instance::Options& options,
                                       std::string ca_pem, pki::KeyPair admin, apiserver::ServerInfo self);

// A server that has a cluster does not join, whatever --join says, so this reports if that address belongs to
// another cluster. One of several servers has evidently joined.
rt::Task<> check_join_address(instance::Process& process, const instance::Options& options,
                              const instance::ServerFiles& files, std::function<bool()> is_alone);

}  // namespace mk::membership
