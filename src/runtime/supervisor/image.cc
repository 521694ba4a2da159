#include "supervisor/image.h"

#include <fcntl.h>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/unpack.h"
#include "mk/host/digest.h"
#include "mk/host/fs.h"
#include "names/runtime.h"

extern "C" const char mk_supervisor_begin[];
extern "C" const char mk_supervisor_end[];

namespace mk::runtime {

namespace {

std::string_view packed_program() {
  return {mk_supervisor_begin, static_cast<std::size_t>(mk_supervisor_end - mk_supervisor_begin)};
}

// The kernel lets nobody open a running program for writing.
bool is_running(const std::string& path) {
  const UniqueFd file(sys::open(path, O_WRONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC));
  return !file && errno == ETXTBSY;
}

}  // namespace

std::string supervisor_name() {
  return "mk-supervisor-" + std::string(digest_hex(sha256_digest(packed_program())).substr(0, 16));
}

Result<std::string> place_supervisor(const std::vector<std::string>& folders) {
  const std::string name = supervisor_name(), program = unpacked(packed_program(), 3);
  for (const auto& folder : folders) {
    const std::string path = folder + "/" + name;
    // Compared whole: a crash of the machine may have left less of it than its name promises.
    if (const auto there = read_file(path); !there.ok() || *there != program) {
      MK_TRY(make_dirs(folder, 0700));
      MK_TRY(replace_file(path, program, 0700));
    }
    for (const auto& other : names_in(folder))
      if (other != name && !is_running(folder + "/" + other)) MK_TRY(remove_tree(folder + "/" + other));
    if (sys::access(path, X_OK) == 0) return path;
  }
  return Error(Reason::kInvalid, "no pod can run: " + join(folders, " and ") +
                                     " are mounted noexec; mount one of them with exec");
}

}  // namespace mk::runtime
