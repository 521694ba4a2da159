#include "repair/store_files.h"

#include <algorithm>

#include "mk/base/crc32c.h"
#include "raft/members.h"
#include "raft/wire.h"

namespace mk::quorum {
namespace {

std::string directory_of(const std::string& path) {
  return path.substr(0, std::max<std::size_t>(path.rfind('/'), 1));
}

}  // namespace

void StoreFiles::Members::take_if_newer(Index at, std::string_view encoded) {
  if (auto decoded = decode_members(encoded); decoded.ok() && at >= index) *this = {at, std::move(*decoded)};
}

LogOptions StoreFiles::log() const {
  LogOptions out;
  out.dir = dir + "/log";
  out.cluster = cluster;
  out.end_file = dir + "/log-end";
  out.reserve_file = reserve();
  return out;
}

bool StoreFiles::has_log() const {
  const auto names = disk.list(log().dir);
  return names.ok() && std::ranges::any_of(*names, [](const auto& name) { return name.ends_with(".log"); });
}

StoreFiles::Members StoreFiles::read_members(const std::string& path) const {
  const auto file = disk.open(path, store::Disk::Open::kExisting);
  const std::string content = file.ok() ? (*file)->read(0, 32 << 10).value_or("") : "";
  WireReader outer(content);
  const std::string_view body = outer.bytes();
  WireReader in(body);
  Members out;
  if (outer.number() != crc32c(body) || in.bytes() != cluster) return out;
  const Index index = in.number();
  out.take_if_newer(index, in.bytes());
  return out;
}

Result<void> StoreFiles::write_members(const std::string& path, const Members& known) const {
  std::string body, content;
  put_bytes(body, cluster);
  put_number(body, known.index);
  put_bytes(body, encode_members(known.members).view());
  put_bytes(content, body);
  put_number(content, crc32c(body));
  return write(path, content);
}

Result<void> StoreFiles::write(const std::string& path, std::string_view content) const {
  MK_ASSIGN(const auto file, disk.open(path + ".new", store::Disk::Open::kCreate));
  MK_TRY(file->truncate(0));
  MK_TRY(file->write(0, content));
  MK_TRY(file->sync());
  MK_TRY(disk.rename(path + ".new", path));
  return disk.sync_dir(directory_of(path));
}

Result<void> StoreFiles::remove(const std::string& path) const {
  MK_ASSIGN(const bool there, disk.exists(path));
  if (!there) return ok();
  MK_TRY(disk.remove(path));
  return disk.sync_dir(directory_of(path));
}

Result<void> StoreFiles::probe() const {
  MK_TRY(write(dir + "/probe", "probe"));
  return disk.remove(dir + "/probe");
}

std::uint64_t StoreFiles::size(const std::string& path) const {
  const auto file = disk.open(path, store::Disk::Open::kExisting);
  return file.ok() ? (*file)->size().value_or(0) : 0;
}

}  // namespace mk::quorum
