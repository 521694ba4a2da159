#pragma once

#include <map>
#include <string>
#include <vector>

#include "mk/api/object.h"

// A router or a client may know a Service by a node port, an external IP or an address of the pool, so a
// restored Service gets the same ones. An address is named as in "node port 30080" or "address
// 192.168.1.240". All pure.
namespace mk::backup {

// The addresses of the cluster's present Services.
class AddressBook {
 public:
  explicit AddressBook(const std::vector<api::Object>& services);
  // The holder of each address of the saved Service that it cannot have.
  std::map<std::string, std::string> taken_from(const api::Object& saved) const;

 private:
  std::multimap<std::string, api::Object> holders_;
};

// Each value keeps less than the one before.
enum class KeptAddresses { kAll, kPublished, kNone };

// `renewed` is the Service to create. It gets new addresses in place of those that are not kept.
api::Object with_saved_addresses(const api::Object& renewed, const api::Object& saved, KeptAddresses kept,
                                 const std::vector<std::string>& given_up);

}  // namespace mk::backup
