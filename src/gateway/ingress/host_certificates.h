#pragma once

#include <map>
#include <string>
#include <vector>

#include "ingress/translation.h"

namespace mk::gateway {

// The certificates that a table has for port 443, by name. The first tenant of a host decides its
// certificate; that of any other namespace is the last resort, unless hosts are reserved. Pure.
class HostCertificates {
 public:
  explicit HostCertificates(Translation& translation);

  // Whether a host for which the namespace `ns` wants ACME has a certificate that makes an order needless.
  bool has_for(const std::string& host, std::string_view ns) const;
  // Puts a certificate in front of each one that would displace it. The object is not usable afterwards.
  void prefer_owners();

 private:
  // Exact names first, then wildcards, then default certificates, as the serving process chooses.
  std::vector<const Certificate*> candidates(const std::string& host) const;
  bool is_foreign(const Certificate& certificate, const std::string& host) const;
  const Certificate* preferred(const std::string& host);
  void report(const std::string& host, const Certificate& displaced) const;

  Translation& translation_;
  std::map<std::string, std::vector<const Certificate*>> by_name_;
  std::map<const Certificate*, std::vector<std::string>> own_names_;  // of default certificates
};

}  // namespace mk::gateway
