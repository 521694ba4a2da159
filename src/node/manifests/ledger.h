#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "manifests/records.h"

namespace mk::node {

// Which texts of which objects have been applied: the last one of an ordinary object, and the last one for
// each pod template of an object that runs once. It is the Secret kube-system/mk-manifests, because a digest
// lets its reader test guesses of a password.
class Ledger {
 public:
  static rt::Task<Result<Ledger>> load(client::Client& admin);
  // Writes only the changes, because each server has a directory of its own.
  rt::Task<Result<void>> save(client::Client& admin);

  // A run that has succeeded counts for each text with its pod template.
  bool has(const Manifest& manifest) const;
  bool is_latest(const Manifest& manifest) const;
  void add(const Manifest& manifest);
  void add_run(const Manifest& manifest, const std::string& digest);

  bool has_succeeded(const Manifest& manifest) const;
  // These concern the latest run of the object.
  bool has_succeeded(const RecordedObject& object) const;
  void note_success(const RecordedObject& object);
  void forget_run(const RecordedObject& object);

  // Keeps the latest text of each object of the set and of the records, and the newest other runs.
  void trim(const ManifestSet& set, const Records& records);

 private:
  struct Text {
    std::int64_t run = 0;  // It orders runs, and is 0 for other objects.
    bool has_succeeded = false;
  };
  using Texts = std::map<std::string, Text>;  // by digest

  const Texts& texts_of(const RecordedObject& object) const;
  std::map<std::string, std::string> entries() const;

  std::map<std::string, Texts> objects_;
  std::map<std::string, std::string> stored_;
  std::int64_t last_run_ = 0;
};

}  // namespace mk::node
