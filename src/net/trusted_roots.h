#pragma once

#include <string>
#include <vector>

namespace mk::net {

// The machine's own bundle of certificates that it trusts, in PEM; "" where there is none. SSL_CERT_FILE
// names another. Distributions keep it in different places, and a static executable brings the libraries of
// one of them. `root` is for tests.
std::string trusted_roots(const std::string& root = "");

// The paths of all entries of the certificate directories (SSL_CERT_DIR).
std::vector<std::string> files_of_root_directories();

// The text of read_machine_roots(). A caller that parses each certificate by itself need not have them
// checked.
enum class MalformedRoots { kLeftOut, kKept };
std::string read_root_files(MalformedRoots malformed);

// What use_machine_roots() was given; "" if this process reads the files itself.
const std::string& given_machine_roots();

}  // namespace mk::net
