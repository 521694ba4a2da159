#pragma once

#include <openssl/types.h>

#include <memory>
#include <string>
#include <vector>

namespace mk::net {

// The CAs of read_machine_roots() in parsed form. Immutable and thread-safe.
class RootStore {
 public:
  // Returns the same store until one of its files changes. Blocking.
  static std::shared_ptr<const RootStore> of_machine();

  explicit RootStore(std::string version);
  ~RootStore();
  RootStore(const RootStore&) = delete;

  const std::string& version() const { return version_; }  // differs after each change of the files
  // Makes `context` verify peers by these CAs and those in `more_pem`, and by no others.
  bool apply_to(SSL_CTX* context, const std::string& more_pem) const;

 private:
  const std::string version_;
  std::vector<X509*> certificates_;
  X509_STORE* store_;
};

// A text that changes when the file is written, replaced, created or deleted.
std::string file_version(const std::string& path);

}  // namespace mk::net
