#include <sys/mman.h>
#include <unistd.h>

#include "bolt.h"
#include "fuzz/target.h"
#include "message.h"
#include "mk/base/assert.h"
#include "mk/base/unique_fd.h"

namespace {

// Buckets can contain each other, and mk's callers descend only to a fixed depth.
mk::migration::Bolt::Visit visit_to_depth(const mk::migration::Bolt& bolt, int depth) {
  return [&bolt, depth](std::string_view, std::string_view value, bool bucket) -> mk::Result<void> {
    if (bucket && depth > 0) return bolt.each_in(value, visit_to_depth(bolt, depth - 1));
    (void)mk::migration::Message().read(value);
    return mk::ok();
  };
}

}  // namespace

// A database file of etcd or containerd, whose values are protobuf messages.
MK_FUZZ_TARGET(bolt, input) {
  const mk::UniqueFd file(::memfd_create("bolt", MFD_CLOEXEC));
  MK_ASSERT(::write(file.get(), input.data(), input.size()) == static_cast<ssize_t>(input.size()));
  const auto bolt = mk::migration::Bolt::open("/proc/self/fd/" + std::to_string(file.get()));
  if (!bolt.ok()) return;
  (void)(*bolt)->each(visit_to_depth(**bolt, 1)).ok();
  (void)(*bolt)->each_at({"v1", "k8s.io"}, visit_to_depth(**bolt, 0)).ok();
}
