#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "mk/instance/options.h"
#include "mk/net/curl.h"
#include "mk/store/disk.h"

namespace mk::snapshots {

// Files in an S3-compatible bucket, below the folder of the settings. Blocking; streams, so that memory does
// not depend on their size. What fails for a reason that passes is tried again.
class Bucket {
 public:
  struct Item {
    std::string name;
    std::uint64_t size = 0;
    std::string modified;  // RFC 3339
  };

  // `stop`, once set, ends what runs. kInvalid: a setting is missing.
  static Result<Bucket> open(const instance::S3Settings& settings,
                             std::shared_ptr<std::atomic<bool>> stop = nullptr);

  // There under its name when it is whole, not before.
  Result<void> put(store::File& file, const std::string& name) const;
  Result<void> get(const std::string& name, store::File& into) const;
  // For the last few bytes of an object.
  Result<std::string> read_from(const std::string& name, std::uint64_t offset) const;
  Result<std::vector<Item>> list() const;
  Result<void> remove(const std::string& name) const;
  std::string location(const std::string& name) const;  // "s3://bucket/folder/name"
  // With the credentials and the CA that open() has read.
  const instance::S3Settings& settings() const { return settings_; }
  // Earlier releases did not normalize the folder, and stored "a//NAME" for "a/". This is that folder, if it
  // differs.
  std::optional<Bucket> verbatim_folder() const;

 private:
  using Query = std::vector<std::pair<std::string, std::string>>;  // by name
  struct Part {
    store::File* file = nullptr;
    std::uint64_t begin = 0, size = 0;
  };
  Bucket(const instance::S3Settings& settings, std::shared_ptr<std::atomic<bool>> stop);
  std::string key(const std::string& name) const;
  net::CurlRequest request(std::string method, const std::string& key, const Query& query,
                           const std::string& body_sha256 = "") const;
  Result<net::CurlAnswer> send(const net::CurlRequest& request) const;
  Result<net::CurlAnswer> put_part(const std::string& key, const Query& query, Part part) const;
  Result<void> put_in_parts(store::File& file, std::uint64_t size, const std::string& key) const;
  Result<void> upload_parts(store::File& file, std::uint64_t size, const std::string& key,
                            const std::string& upload) const;

  instance::S3Settings settings_;
  std::string prefix_;
  std::shared_ptr<std::atomic<bool>> stop_;
  net::Curl curl_;
};

}  // namespace mk::snapshots
