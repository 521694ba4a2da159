#include <netdb.h>

#include <algorithm>

#include "mk/base/c_string.h"
#include "mk/base/strings.h"
#include "mk/dns/dns.h"

// The linker's --wrap sends each call of getaddrinfo() here. A static executable cannot load nss-mdns, so mk
// asks the local links itself for a name like "pi.local" that neither /etc/hosts nor DNS knows.
// NOLINTBEGIN(*-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,*-identifier-naming)
extern "C" {

int __real_getaddrinfo(const char* host, const char* service, const addrinfo* hints, addrinfo** found);

int __wrap_getaddrinfo(const char* host, const char* service, const addrinfo* hints, addrinfo** found) {
  const int error = __real_getaddrinfo(host, service, hints, found);
  if (error == 0 || host == nullptr || (hints != nullptr && (hints->ai_flags & AI_NUMERICHOST) != 0))
    return error;
  std::string name = mk::to_lower(host);
  if (name.ends_with('.')) name.pop_back();
  if (!name.ends_with(".local") || std::ranges::count(name, '.') != 1) return error;
  *found = nullptr;
  // glibc frees each element of a list separately, so lists can be joined.
  addrinfo** end = found;
  for (const mk::IpAddress& address : mk::dns::look_up_on_links(name))
    if (__real_getaddrinfo(mk::c_string(address.str()), service, hints, end) == 0)
      while (*end != nullptr) end = &(*end)->ai_next;
  return *found == nullptr ? error : 0;
}
}
// NOLINTEND(*-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,*-identifier-naming)
