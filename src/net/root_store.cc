#include "root_store.h"

#include <fmt/core.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <sys/stat.h>

#include "mk/base/mutex.h"
#include "mk/base/sys.h"
#include "mk/pki/sha256.h"
#include "trusted_roots.h"

namespace mk::net {
namespace {

// The caller frees them. A malformed certificate does not hide the following ones.
std::vector<X509*> parse_roots(std::string_view pem) {
  constexpr std::string_view kBegin = "-----BEGIN ";
  std::vector<X509*> out;
  for (auto begin = pem.find(kBegin); begin != std::string_view::npos;) {
    const auto end = pem.find(kBegin, begin + 1);
    const std::string_view block = pem.substr(begin, end - begin);
    BIO* const input = BIO_new_mem_buf(block.data(), static_cast<int>(block.size()));
    if (X509* const parsed =
            input != nullptr ? PEM_read_bio_X509_AUX(input, nullptr, nullptr, nullptr) : nullptr)
      out.push_back(parsed);
    BIO_free(input);
    begin = end;
  }
  ERR_clear_error();
  return out;
}

// As in libcurl and Go, a chain may end at a trusted certificate that is not self-signed.
X509_STORE* make_root_store(const std::vector<X509*>& certificates) {
  X509_STORE* const store = X509_STORE_new();
  if (store == nullptr) return nullptr;
  X509_STORE_set_flags(store, X509_V_FLAG_TRUSTED_FIRST | X509_V_FLAG_PARTIAL_CHAIN);
  for (X509* const certificate : certificates) X509_STORE_add_cert(store, certificate);
  return store;
}

}  // namespace

std::string file_version(const std::string& path) {
  struct stat info {};
  if (sys::stat(path, &info) != 0) return path + ";";
  return fmt::format("{} {} {} {} {}.{};", path, info.st_dev, info.st_ino, info.st_size, info.st_ctim.tv_sec,
                     info.st_ctim.tv_nsec);
}

std::shared_ptr<const RootStore> RootStore::of_machine() {
  struct Latest {
    Mutex mutex;
    std::shared_ptr<const RootStore> store MK_GUARDED_BY(mutex);
  };
  static Latest& latest = *new Latest;  // transfers may still run when the process exits
  pki::Sha256 version;
  version.update(file_version(trusted_roots()));
  for (const std::string& path : files_of_root_directories()) version.update(file_version(path));
  const MutexLock lock(latest.mutex);
  // An empty store is not kept, because a lack of descriptors looks the same.
  if (!latest.store || latest.store->version_ != version.hex() || latest.store->certificates_.empty())
    latest.store = std::make_shared<const RootStore>(version.hex());
  return latest.store;
}

RootStore::RootStore(std::string version)
    : version_(std::move(version)),
      certificates_(parse_roots(read_root_files(MalformedRoots::kKept))),
      store_(make_root_store(certificates_)) {}

RootStore::~RootStore() {
  X509_STORE_free(store_);
  for (X509* const certificate : certificates_) X509_free(certificate);
}

// The store for verification takes precedence over the context's general store, which libcurl changes.
bool RootStore::apply_to(SSL_CTX* context, const std::string& more_pem) const {
  if (more_pem.empty()) return store_ != nullptr && SSL_CTX_set1_verify_cert_store(context, store_) == 1;
  X509_STORE* const store = make_root_store(certificates_);
  if (store == nullptr) return false;
  for (X509* const certificate : parse_roots(more_pem)) {
    X509_STORE_add_cert(store, certificate);
    X509_free(certificate);
  }
  return SSL_CTX_set0_verify_cert_store(context, store) == 1;
}

}  // namespace mk::net
