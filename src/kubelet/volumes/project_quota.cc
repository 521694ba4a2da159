#include "volumes/project_quota.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <linux/dqblk_xfs.h>
#include <linux/fs.h>
#include <linux/quota.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"
#include "mk/host/walk_tree.h"
#include "mk/pki/certificate.h"
#include "names/kubelet.h"

namespace mk::kubelet {
namespace {

// A volume takes the first free ID of a short range that its name selects. The ranges lie far above the IDs
// of /etc/projid and of Kubernetes' kubelet, which count up from 1 and from 2^20.
constexpr std::uint32_t kLowestProject = 1U << 30U, kProjectsPerVolume = 64;
// Empty files would exhaust the node's inodes, so a volume gets as many as mkfs.ext4 gives a disk of its
// size.
constexpr std::uint64_t kBytesPerInode = 16 << 10, kVolumeInodesMin = 4096;

std::uint32_t first_project_of(const std::string& volume) {
  std::uint32_t hash = 0;
  for (const char byte : pki::sha256(volume).substr(0, 4))
    hash = hash << 8U | static_cast<unsigned char>(byte);
  return kLowestProject + hash % (kLowestProject - kProjectsPerVolume);
}

bool call_quotactl(unsigned command, const std::string& device, std::uint32_t project, void* data) {
  return ::syscall(SYS_quotactl, QCMD(command, PRJQUOTA), c_string(device), project, data) == 0;
}

// Returns the block device of the file's file system, if that enforces project quotas.
Result<std::string> quota_device(int file) {
  struct stat info {};
  if (::fstat(file, &info) != 0) return sys_error("stat", "the directory");
  const std::string uevent =
      read_file(fmt::format("/sys/dev/block/{}:{}/uevent", major(info.st_dev), minor(info.st_dev)))
          .value_or("");
  constexpr std::string_view kKey = "DEVNAME=";
  std::string device;
  for (const auto line : split(uevent, '\n'))
    if (line.starts_with(kKey)) device = "/dev/" + std::string(line.substr(kKey.size()));
  fs_quota_statv state{};
  state.qs_version = FS_QSTATV_VERSION1;
  if (!device.empty() && call_quotactl(Q_XGETQSTATV, device, 0, &state) &&
      (state.qs_flags & FS_QUOTA_PDQ_ENFD) != 0)
    return device;
  return Error(
      Reason::kInvalid,
      fmt::format("its file system{} does not enforce project quotas; enforceCapacity needs XFS, or ext4 "
                  "with the features project and quota, mounted with the option prjquota",
                  device.empty() ? "" : " on " + device));
}

Result<if_dqblk> read_quota(const std::string& device, std::uint32_t project) {
  if_dqblk out{};
  // XFS reports ENOENT for a project that has neither files nor limits.
  if (call_quotactl(Q_GETQUOTA, device, project, &out) || errno == ENOENT) return out;
  return sys_error("read a project quota of", device);
}

Result<void> write_quota(const std::string& device, std::uint32_t project, std::uint64_t blocks,
                         std::uint64_t inodes) {
  if_dqblk quota{};
  quota.dqb_bhardlimit = blocks;
  quota.dqb_ihardlimit = inodes;
  quota.dqb_valid = QIF_LIMITS;
  if (call_quotactl(Q_SETQUOTA, device, project, &quota)) return ok();
  return sys_error("set a project quota of", device);
}

// The system call takes the request as unsigned, whereas the libc of the release declares an int.
Result<fsxattr> read_project(int file) {
  fsxattr out{};
  if (::syscall(SYS_ioctl, file, FS_IOC_FSGETXATTR, &out) != 0) return sys_error("read", "a project ID");
  return out;
}

Result<void> write_project(int file, std::uint32_t project, bool is_inherited) {
  MK_ASSIGN(fsxattr attributes, read_project(file));
  attributes.fsx_projid = project;
  attributes.fsx_xflags &= ~static_cast<std::uint32_t>(FS_XFLAG_PROJINHERIT);
  if (is_inherited) attributes.fsx_xflags |= FS_XFLAG_PROJINHERIT;
  if (::syscall(SYS_ioctl, file, FS_IOC_FSSETXATTR, &attributes) != 0)
    return sys_error("set", "a project ID");
  return ok();
}

// Links and special files cannot be opened for the ioctl, and hold no data.
Result<void> write_project_below(int directory, std::uint32_t project) {
  Result<void> out;
  const int code =
      walk_tree(descriptor_path(directory) + "/.", [&](int parent, const char* name, const struct stat&) {
        if (parent == AT_FDCWD || !out.ok()) return;
        const UniqueFd entry(sys::openat(parent, name, O_PATH | O_CLOEXEC));
        struct stat info {};
        if (!entry || ::fstat(entry.get(), &info) != 0 || !(S_ISDIR(info.st_mode) || S_ISREG(info.st_mode)))
          return;
        const UniqueFd file(sys::open(descriptor_path(entry.get()), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
        out = file ? write_project(file.get(), project, S_ISDIR(info.st_mode)) : sys_error("open", name);
      });
  if (code == 0) return out;
  errno = code;
  return sys_error("walk", "the directory");
}

}  // namespace

Result<void> check_project_quotas(int file) {
  MK_TRY(quota_device(file));
  return ok();
}

ProjectQuota::ProjectQuota(int directory, const std::string& volume)
    : directory_(directory), first_project_(first_project_of(volume)) {}

bool ProjectQuota::is_own(std::uint32_t project) const {
  return project >= first_project_ && project < first_project_ + kProjectsPerVolume;
}

Result<std::uint32_t> ProjectQuota::find_free_project(const std::string& device) const {
  for (std::uint32_t project = first_project_; is_own(project); ++project) {
    MK_ASSIGN(const if_dqblk quota, read_quota(device, project));
    if (quota.dqb_curinodes == 0 && quota.dqb_bhardlimit == 0 && quota.dqb_bsoftlimit == 0) return project;
  }
  return Error(Reason::kConflict, fmt::format("{} project IDs from {} on are in use on {}",
                                              kProjectsPerVolume, first_project_, device));
}

// The directory gets the ID first, which reserves it, and the inheritance flag last, which marks the work as
// complete. A crash in between repeats the walk with the same ID.
Result<void> ProjectQuota::enforce(std::int64_t bytes) const {
  MK_ASSIGN(const std::string device, quota_device(directory_));
  MK_ASSIGN(const fsxattr attributes, read_project(directory_));
  std::uint32_t project = attributes.fsx_projid;
  if (!is_own(project) || (attributes.fsx_xflags & FS_XFLAG_PROJINHERIT) == 0) {
    if (!is_own(project)) {
      MK_ASSIGN(project, find_free_project(device));
    }
    MK_TRY(write_project(directory_, project, false));
    MK_TRY(write_project_below(directory_, project));
    MK_TRY(write_project(directory_, project, true));
  }
  return raise(bytes);
}

Result<void> ProjectQuota::raise(std::int64_t bytes) const {
  MK_ASSIGN(const std::string device, quota_device(directory_));
  MK_ASSIGN(const fsxattr attributes, read_project(directory_));
  if (!is_own(attributes.fsx_projid)) return ok();
  MK_ASSIGN(const if_dqblk quota, read_quota(device, attributes.fsx_projid));
  const auto size = static_cast<std::uint64_t>(std::max<std::int64_t>(bytes, 1));  // a limit of 0 is no limit
  const std::uint64_t blocks = (size + QIF_DQBLKSIZE - 1) / QIF_DQBLKSIZE;
  if (quota.dqb_bhardlimit >= blocks) return ok();
  return write_quota(
      device, attributes.fsx_projid, blocks,
      std::max<std::uint64_t>({size / kBytesPerInode, kVolumeInodesMin, quota.dqb_ihardlimit}));
}

Result<void> ProjectQuota::release() const {
  MK_ASSIGN(const std::string device, quota_device(directory_));
  MK_ASSIGN(const fsxattr attributes, read_project(directory_));
  return is_own(attributes.fsx_projid) ? write_quota(device, attributes.fsx_projid, 0, 0) : ok();
}

}  // namespace mk::kubelet
