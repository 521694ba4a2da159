#pragma once

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "destination/catalog.h"
#include "mk/api/object.h"
#include "mk/instance/key_ring.h"
#include "mk/store/state_reader.h"

namespace mk::backup {

// The cluster's objects in one backup, read from a private copy of its snapshot. Resources are named as in
// "deployments.apps". All methods block, and one thread at a time may call them.
class SavedState {
 public:
  // `scratch` is a private directory. The copy in it is deleted with the result.
  static Result<std::shared_ptr<SavedState>> download(const Catalog& catalog, const Listed& backup,
                                                      const std::string& scratch);
  explicit SavedState(std::string directory) : directory_(std::move(directory)) {}
  ~SavedState();
  SavedState(const SavedState&) = delete;
  SavedState& operator=(const SavedState&) = delete;

  Result<std::set<std::string>> resources_in(const std::string& ns);
  // An empty object if there is none.
  Result<api::Object> find(const std::string& resource, const api::Key& key);

  struct Saved {
    std::string name;
    Result<api::Object> object;
  };
  // A few objects whose names follow `after`; none at the end.
  Result<std::vector<Saved>> page(const std::string& resource, const std::string& ns,
                                  const std::string& after);

 private:
  Result<void> unpack();
  Result<api::Object> open(store::Entry entry) const;

  const std::string directory_;
  std::unique_ptr<store::StateReader> reader_;
  instance::KeyRing ring_;
};

}  // namespace mk::backup
