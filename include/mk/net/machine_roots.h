#pragma once

#include <string>

// The machine's trusted CAs, for a TLS client in a process that cannot open files.
namespace mk::net {

// In PEM: the machine's bundle and the certificates of OpenSSL's hashed directories. Blocking.
std::string read_machine_roots();
// From now on, new TLS clients of this process trust these instead of reading the machine's files.
void use_machine_roots(std::string pem);

}  // namespace mk::net
