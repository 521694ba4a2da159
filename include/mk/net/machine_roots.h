#pragma once

#include <string>

// The machine's trusted CAs, also for a TLS client in a process that cannot open files.
namespace mk::net {

// The CAs that a Go program trusts, in PEM: those of one bundle (SSL_CERT_FILE) and of every file in the
// certificate directories (SSL_CERT_DIR). Each variable replaces only its own default. Blocking.
std::string read_machine_roots();
// From now on, new TLS clients of this process trust these instead of reading the machine's files.
void use_machine_roots(std::string pem);

}  // namespace mk::net
