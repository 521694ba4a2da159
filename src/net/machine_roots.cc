#include "mk/net/machine_roots.h"

#include <openssl/x509.h>

#include <cstdlib>
#include <unordered_set>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "trusted_roots.h"

namespace mk::net {
namespace {

std::string g_given_roots;  // set only in a process with one thread

// "5ed36f99.0", as `openssl rehash` names a certificate.
bool is_hashed_name(std::string_view name) {
  return name.size() > 9 && name.find_first_not_of("0123456789abcdef") == 8 && name[8] == '.' &&
         parse_int(name.substr(9));
}

}  // namespace

std::string read_machine_roots() {
  constexpr std::string_view kBegin = "-----BEGIN CERTIFICATE-----", kEnd = "-----END CERTIFICATE-----";
  std::string out;
  std::unordered_set<std::string> seen;
  const auto add = [&](const std::string& path) {
    const std::string text = read_file(path).value_or("");
    for (auto begin = text.find(kBegin); begin != std::string::npos; begin = text.find(kBegin, begin + 1)) {
      const auto end = text.find(kEnd, begin);
      if (end == std::string::npos) break;
      const auto [certificate, is_new] = seen.insert(text.substr(begin, end + kEnd.size() - begin));
      if (is_new) out.append(*certificate).append("\n");
    }
  };
  add(trusted_roots());
  const char* const named = std::getenv("SSL_CERT_DIR");
  const std::string_view directories = named != nullptr ? named : X509_get_default_cert_dir();
  for (const auto directory : split(directories, ':'))
    for (const std::string& name : names_in(std::string(directory)))
      if (is_hashed_name(name)) add(std::string(directory) + "/" + name);
  return out;
}

void use_machine_roots(std::string pem) {
  g_given_roots = std::move(pem);
}

const std::string& given_machine_roots() {
  return g_given_roots;
}

}  // namespace mk::net
