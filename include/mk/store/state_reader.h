#pragma once

#include <memory>
#include <string>

#include "mk/store/state_machine.h"

namespace mk::store {

class StateTable;

// Reads a private copy of the state, such as that of a snapshot. All methods block, and one thread at a time
// may call them.
class StateReader {
 public:
  static Result<std::unique_ptr<StateReader>> open(const std::string& path);
  explicit StateReader(std::unique_ptr<StateTable> table);
  ~StateReader();
  StateReader(const StateReader&) = delete;
  StateReader& operator=(const StateReader&) = delete;

  Result<void> each_key(const KeyVisit& visit);
  // The range also ends after a few megabytes. `limit` must not be 0.
  Result<Range> range(const std::string& prefix, const std::string& after, std::size_t limit);

 private:
  const std::unique_ptr<StateTable> table_;
};

}  // namespace mk::store
