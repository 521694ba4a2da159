#include "mk/volumes/disks.h"

#include <fmt/core.h>
#include <mntent.h>

#include <array>
#include <cstdio>
#include <memory>

#include "mk/api/places.h"
#include "mk/base/files.h"
#include "mk/base/real_path.h"

namespace mk::volumes {

using api::places::lies_within;

namespace {

template <class Visit>
void for_each_disk(const std::string& table, Visit visit) {
  std::string text = read_file(table).value_or("") + "\n";
  const std::unique_ptr<FILE, int (*)(FILE*)> stream(::fmemopen(text.data(), text.size(), "r"), std::fclose);
  std::array<char, 8192> line{};
  for (mntent entry{}; stream && ::getmntent_r(stream.get(), &entry, line.data(), line.size()) != nullptr;) {
    std::string point = entry.mnt_dir;
    while (point.size() > 1 && point.back() == '/') point.pop_back();
    visit(point, entry);
  }
}

}  // namespace

DiskEntry entry_above(const std::string& path, const std::string& table) {
  DiskEntry out;
  for_each_disk(table, [&](const std::string& point, const mntent& entry) {
    if (lies_within(path, point) && point.size() >= out.point.size())
      out = {point, entry.mnt_type, ::hasmntopt(&entry, "nobarrier") != nullptr};
  });
  return out;
}

std::vector<std::string> points_below(const std::string& path, const std::string& table) {
  std::vector<std::string> out;
  for_each_disk(table, [&](const std::string& point, const mntent& entry) {
    if (point != path && lies_within(point, path) && ::hasmntopt(&entry, "noauto") == nullptr)
      out.push_back(point);
  });
  return out;
}

Result<void> check_disk_mounted(const std::string& path, const MountTables& tables,
                                const std::string& recorded, const std::string& cure) {
  const std::string real = real_path(path), present = entry_above(real, tables.mounted).point;
  for (const auto& [point, way_out] :
       {std::pair(entry_above(real, tables.configured).point, "remove it from " + tables.configured),
        std::pair(recorded, cure)})
    if (point.size() > std::max<std::size_t>(present.size(), 1) && lies_within(real, point))
      return Error(Reason::kServiceUnavailable,
                   fmt::format("its disk is not mounted at {}; mount it, or {} if it is gone for good", point,
                               way_out));
  return ok();
}

}  // namespace mk::volumes
