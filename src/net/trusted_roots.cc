#include "trusted_roots.h"

#include <unistd.h>

#include <cstdlib>

#include "mk/base/sys.h"

namespace mk::net {
namespace {

constexpr const char* kBundles[] = {"/etc/ssl/certs/ca-certificates.crt",  // Debian, Alpine, Arch, OpenWrt
                                    "/etc/pki/tls/certs/ca-bundle.crt",    // Red Hat
                                    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Red Hat, lately
                                    "/etc/ssl/ca-bundle.pem",                             // SUSE
                                    "/etc/ssl/cert.pem"};  // LibreSSL, smaller ones

}  // namespace

std::string trusted_roots(const std::string& root) {
  if (const char* named = std::getenv("SSL_CERT_FILE"); named != nullptr && *named != '\0') return named;
  for (const char* bundle : kBundles) {
    if (std::string path = root + bundle; sys::access(path, R_OK) == 0) return path;
  }
  return "";
}

}  // namespace mk::net
