#include "bolt.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "mk/base/sys.h"

namespace mk::migration {
namespace {

constexpr std::uint32_t kBoltMagic = 0xED0CDAED, kBoltVersion = 2;
constexpr std::uint16_t kBranch = 1, kLeaf = 2;
constexpr std::size_t kPageHead = 16, kElement = 16, kBucketHead = 16;
constexpr int kDepthMax = 64;

// Files come from machines of either kind of processor that k3s runs on, and all of those are little endian.
template <class Number>
Number number_at(std::string_view bytes, std::size_t at) {
  Number out = 0;
  if (at + sizeof out <= bytes.size()) std::memcpy(&out, bytes.data() + at, sizeof out);
  return out;
}

// FNV-1a, with which a meta page is checked.
std::uint64_t fnv(std::string_view bytes) {
  std::uint64_t hash = 14695981039346656037u;
  for (const char byte : bytes) hash = (hash ^ static_cast<unsigned char>(byte)) * 1099511628211u;
  return hash;
}

}  // namespace

Result<std::unique_ptr<Bolt>> Bolt::open(const std::string& path) {
  const int fd = sys::open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0)
    return Error(errno == ENOENT ? Reason::kNotFound : Reason::kForbidden,
                 path + ": " + std::strerror(errno));
  struct stat info {};
  const auto size = ::fstat(fd, &info) == 0 ? static_cast<std::size_t>(info.st_size) : 0;
  void* const mapped = size == 0 ? MAP_FAILED : ::mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd, 0);
  ::close(fd);
  if (mapped == MAP_FAILED) return Error(Reason::kInvalid, path + " is empty, or cannot be read");
  std::unique_ptr<Bolt> out(new Bolt(path, std::string_view(static_cast<const char*>(mapped), size)));
  MK_TRY(out->find_root());
  return out;
}

Bolt::~Bolt() {
  ::munmap(const_cast<char*>(content_.data()), content_.size());
}

Error Bolt::damaged() const {
  return Error(Reason::kInvalid, path_ + " is no file of bbolt, or is damaged");
}

// Two pages say in turn where the newest tree is; the one of the larger transaction that is whole counts.
Result<void> Bolt::find_root() {
  constexpr std::size_t kMeta = 64, kChecked = 56;
  std::uint64_t newest = 0;
  for (const std::uint64_t size :
       {4096, 8192, 16384, 65536}) {  // of a page: that of the machine which made it
    for (const std::uint64_t at : {std::uint64_t{0}, size}) {
      if (at + kPageHead + kMeta > content_.size()) continue;
      const std::string_view meta = content_.substr(at + kPageHead, kMeta);
      const auto transaction = number_at<std::uint64_t>(meta, 48);
      const bool whole = number_at<std::uint32_t>(meta, 0) == kBoltMagic &&
                         number_at<std::uint32_t>(meta, 4) == kBoltVersion &&
                         number_at<std::uint32_t>(meta, 8) == size &&
                         number_at<std::uint64_t>(meta, kChecked) == fnv(meta.substr(0, kChecked));
      if (!whole || (page_size_ != 0 && transaction < newest)) continue;
      newest = transaction;
      page_size_ = size;
      root_ = number_at<std::uint64_t>(meta, 16);
    }
  }
  return page_size_ == 0 ? Result<void>(damaged()) : ok();
}

Result<std::string_view> Bolt::page(std::uint64_t id) const {
  if (id > content_.size() / page_size_) return damaged();
  const std::string_view rest = content_.substr(id * page_size_);
  const std::uint64_t size = (number_at<std::uint32_t>(rest, 12) + std::uint64_t{1}) * page_size_;
  if (rest.size() < kPageHead || size > rest.size()) return damaged();
  return rest.substr(0, size);
}

Result<void> Bolt::walk(std::string_view page_bytes, int depth, const Visit& visit) const {
  const auto flags = number_at<std::uint16_t>(page_bytes, 8),
             count = number_at<std::uint16_t>(page_bytes, 10);
  const bool leaf = (flags & kLeaf) != 0;
  if (depth > kDepthMax || (!leaf && (flags & kBranch) == 0) ||
      kPageHead + count * kElement > page_bytes.size())
    return damaged();
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t begin = kPageHead + i * kElement;
    if (!leaf) {
      MK_ASSIGN(const auto below, page(number_at<std::uint64_t>(page_bytes, begin + 8)));
      MK_TRY(walk(below, depth + 1, visit));
      continue;
    }
    const std::uint64_t at = begin + number_at<std::uint32_t>(page_bytes, begin + 4);
    const std::uint64_t key = number_at<std::uint32_t>(page_bytes, begin + 8),
                        value = number_at<std::uint32_t>(page_bytes, begin + 12);
    if (at + key + value > page_bytes.size()) return damaged();
    MK_TRY(visit(page_bytes.substr(at, key), page_bytes.substr(at + key, value),
                 (number_at<std::uint32_t>(page_bytes, begin) & 1) != 0));
  }
  return ok();
}

Result<void> Bolt::each(const Visit& visit) const {
  MK_ASSIGN(const auto root, page(root_));
  return walk(root, 0, visit);
}

// A small bucket has its only page behind its head.
Result<void> Bolt::each_in(std::string_view bucket, const Visit& visit) const {
  if (bucket.size() < kBucketHead) return damaged();
  const auto root = number_at<std::uint64_t>(bucket, 0);
  if (root == 0) return walk(bucket.substr(kBucketHead), 0, visit);
  MK_ASSIGN(const auto first, page(root));
  return walk(first, 0, visit);
}

Result<void> Bolt::each_at(std::initializer_list<std::string_view> path, const Visit& visit) const {
  std::string_view bucket;
  bool found = false;
  for (const auto name : path) {
    const std::string_view parent = bucket;
    const bool is_root = !found;
    found = false;
    const Visit look = [&](std::string_view key, std::string_view value, bool is_bucket) {
      if (key != name || !is_bucket) return ok();
      bucket = value;
      found = true;
      return ok();
    };
    MK_TRY(is_root ? each(look) : each_in(parent, look));
    if (!found) return ok();
  }
  return each_in(bucket, visit);
}

}  // namespace mk::migration
