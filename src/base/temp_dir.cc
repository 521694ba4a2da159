#include "mk/base/temp_dir.h"

#include <cstdlib>

#include "errno_error.h"
#include "mk/base/files.h"

namespace mk {

namespace {

Result<std::string> make_temporary_directory() {
  std::string pattern = "/tmp/mk-XXXXXX";
  if (::mkdtemp(pattern.data()) == nullptr) return errno_error("cannot create a directory in", "/tmp");
  return pattern;
}

}  // namespace

TempDir::TempDir() : path_(make_temporary_directory()) {}

TempDir::~TempDir() {
  if (path_.ok()) (void)remove_tree(*path_);
}

}  // namespace mk
