#pragma once

#include <string>

#include "mk/base/result.h"

namespace mk {

// A new folder below /tmp that goes, with all that is in it, with the object. For tests and scratch work.
class TempDir {
 public:
  TempDir();
  ~TempDir();
  TempDir(const TempDir&) = delete;
  TempDir& operator=(const TempDir&) = delete;
  // The path, or why the folder could not be created.
  const Result<std::string>& created() const { return path_; }
  const std::string& path() const { return path_.value(); }

 private:
  const Result<std::string> path_;
};

}  // namespace mk
