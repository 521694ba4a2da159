#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "manifests/records.h"

namespace mk::node {

// Which texts of which objects have been applied: the last one of an ordinary object, and each one of an
// object that runs once. It is the Secret kube-system/mk-manifests, because a digest lets its reader test
// guesses of a password.
class Ledger {
 public:
  static rt::Task<Result<Ledger>> load(client::Client& admin);
  // Writes only the changes, because each server has a directory of its own.
  rt::Task<Result<void>> save(client::Client& admin);

  bool has(const Manifest& manifest) const;
  bool is_latest(const Manifest& manifest) const;
  void add(const Manifest& manifest) { add(manifest, manifest.digest); }
  void add(const Manifest& manifest, const std::string& digest);
  void forget(const RecordedObject& object);
  // Keeps the latest text of each object of the set and of the records, and the newest other runs.
  void trim(const ManifestSet& set, const Records& records);

 private:
  using Texts = std::map<std::string, std::int64_t>;  // The number orders runs, and is 0 for other objects.

  const Texts& texts_of(const Manifest& manifest) const;
  std::map<std::string, std::int64_t> entries() const;

  std::map<std::string, Texts> objects_;
  std::map<std::string, std::int64_t> stored_;
  std::int64_t last_run_ = 0;
};

}  // namespace mk::node
