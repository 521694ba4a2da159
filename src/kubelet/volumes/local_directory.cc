#include "volumes/local_directory.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>

#include <algorithm>
#include <climits>
#include <cstdio>
#include <filesystem>
#include <mutex>
#include <set>

#include "mk/api/mirror.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/log.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/relative_path.h"
#include "mk/volumes/placement.h"
#include "view/pod_view.h"
#include "volumes/project_quota.h"

namespace mk::kubelet {

namespace {

constexpr const char* kLocalPathRecords = "/local-path/";

// Two pods that start at once must agree on which created a directory, and on its project ID.
std::mutex local_directory_mutex;

Error missing_directory(const std::string& path) {
  return Error(
      Reason::kNotFound,
      fmt::format("path \"{}\" does not exist; mount its disk or create the directory on the node", path));
}

// Returns the repository of restic, or the directory of mk's state, that `path` lies in, or "".
std::string enclosing_store(const std::string& path, const std::string& agent_directory) {
  const std::filesystem::path agent(real_path(agent_directory));
  const std::string server = real_path(std::filesystem::path(agent_directory).parent_path() / "server");
  for (std::filesystem::path above(real_path(path)); above.has_relative_path();) {
    above = above.parent_path();
    const bool is_repository =
        file_exists(above / "config") && file_exists(above / "keys") && file_exists(above / "snapshots");
    if (is_repository || above == agent || above == server) return above;
  }
  return "";
}

}  // namespace

volumes::Trash trash_of(const KubeletOptions& options) {
  return volumes::Trash(
      {options.data_dir, options.local_path_folder, options.trash_retention, options.notify_trash});
}

bool below_folder(const std::string& folder, const std::string& path) {
  return !folder.empty() && path.starts_with(folder + "/") && is_file_name(path.substr(folder.size() + 1));
}

std::optional<std::int64_t> volume_quota_of(const api::Object& volume) {
  if (volume.annotation(api::volume::kLocalPathQuota) != "true") return std::nullopt;
  return amount_in(corev1::PersistentVolume(volume).spec().capacity(), "storage");
}

LocalDirectory::LocalDirectory(const KubeletOptions& options, const api::Object& volume)
    : trash_(trash_of(options)),
      object_(volume.bytes()),
      agent_directory_(options.data_dir),
      records_(options.data_dir + kLocalPathRecords),
      volume_(path_component(volume.name())),
      node_folder_(options.local_path_folder),
      base_(volume.annotation(api::volume::kLocalPathFolder)),
      path_(volumes::directory_of(volume)),
      name_(path_.substr(path_.rfind('/') + 1)),
      reported_(volume.annotation(api::volume::kLocalPathData)),
      quota_(volume_quota_of(volume)),
      is_provisioned_(!volume.label(api::volume::kLocalPathNode).empty()),
      may_create_folder_(
          reported_.empty() || !api::volume::hold_of(volume).to.empty() ||
          node_folder_.starts_with(options.data_dir.substr(0, options.data_dir.rfind('/') + 1))) {}

// A record is the state's letter and the path.
LocalDirectory::State LocalDirectory::state() const {
  const std::string text = read_file(records_ + volume_).value_or("");
  return !text.empty() && text.substr(1) == path_ ? static_cast<State>(text[0]) : State::kUnknown;
}

Result<void> LocalDirectory::record(State state, const std::string& path) const {
  MK_TRY(make_dirs(records_, 0700));
  return write_file(records_ + volume_, static_cast<char>(state) + (path.empty() ? path_ : path), 0600);
}

bool LocalDirectory::is_lost() const {
  if (reported_ == api::volume::kDataStartEmpty || file_exists(path_)) return false;
  const State recorded = state();
  return !reported_.empty() || recorded == State::kOwned || recorded == State::kFound;
}

std::string_view LocalDirectory::observe() const {
  if (file_exists(path_)) return api::volume::kDataPresent;
  const std::lock_guard lock(local_directory_mutex);  // replace_with() may be between its renames
  if (file_exists(path_)) return api::volume::kDataPresent;
  return is_lost() ? api::volume::kDataMissing : std::string_view();
}

Result<void> LocalDirectory::forget() const {
  if (api::Object(object_).deleting()) MK_TRY(trash_.forget_claim(volume_));
  const std::string file = records_ + volume_;
  return !file_exists(file) || sys::unlink(file) == 0 || errno == ENOENT ? ok() : sys_error("remove", file);
}

// Another volume that contains this one must not take it along when it is deleted.
Result<void> LocalDirectory::disown_overlapping() const {
  for (const auto& other : names_in(records_)) {
    std::string text = read_file(records_ + other).value_or("");
    if (other == volume_ || text.empty() || !(path_ + "/").starts_with(text.substr(1) + "/")) continue;
    text[0] = static_cast<char>(State::kFound);
    MK_TRY(write_file(records_ + other, text, 0600));
  }
  return ok();
}

Result<UniqueFd> LocalDirectory::open_parent(bool create) const {
  if (volumes::names_trash(path_))
    return Error(Reason::kInvalid, fmt::format("path \"{}\" is in the trash", path_));
  const std::string base = base_.empty() ? path_.substr(0, path_.rfind('/')) : base_;
  // A nodePath is not created: it is missing when its disk is.
  if (create && (real_path(base) == real_path(node_folder_) ? may_create_folder_ : base_.empty()))
    MK_TRY(make_dirs(base, 0700));
  const UniqueFd at(sys::open(base + "/", O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!at) return errno == ENOENT ? missing_directory(base) : sys_error("open", base);
  const auto below = RelativePath::parse(path_.substr(std::min(path_.size(), base.size() + 1)));
  // The records compare paths as text, so a directory has only one spelling.
  if (!below.ok() || !is_file_name(name_) || base + "/" + below->text() != path_)
    return Error(Reason::kInvalid, fmt::format("path \"{}\" is not below \"{}\"", path_, base));
  UniqueFd parent =
      below->parent().open_directory(at.get(), RelativePath::Links::kRefused,
                                     create ? std::optional(RelativePath::NewDirectory()) : std::nullopt);
  if (!parent) return sys_error(create ? "create the parents of" : "open the parents of", path_);
  return parent;
}

Result<UniqueFd> LocalDirectory::open_directory() const {
  MK_ASSIGN(const UniqueFd parent, open_parent(false));
  UniqueFd out(sys::openat(parent.get(), name_, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!out) return errno == ENOENT ? missing_directory(path_) : sys_error("open", path_);
  return out;
}

Result<void> LocalDirectory::blame_quota(Result<void> result) const {
  if (result.ok()) return result;
  return std::move(result).error().wrap(fmt::format("cannot limit the size of \"{}\"", path_));
}

Result<void> LocalDirectory::make() const {
  const std::lock_guard lock(local_directory_mutex);
  MK_TRY(create());
  prepare_trash();
  if (!quota_) return ok();
  MK_ASSIGN(const UniqueFd directory, open_directory());
  return blame_quota(ProjectQuota(directory.get(), volume_).enforce(*quota_));
}

Result<void> LocalDirectory::grow() const {
  if (!quota_) return ok();
  const std::lock_guard lock(local_directory_mutex);
  const auto directory = open_directory();
  if (!directory.ok())
    return directory.error().is(Reason::kNotFound) ? ok() : Result<void>(directory.error());
  return blame_quota(ProjectQuota(directory->get(), volume_).raise(*quota_));
}

Result<void> LocalDirectory::create() const {
  const State before = state();
  const bool used = before == State::kOwned || before == State::kFound;
  const bool exists = file_exists(path_);
  if (is_lost())
    return Error(Reason::kNotFound, missing_directory(path_).message() +
                                        ". The volume has had data; `mk doctor` shows how to start empty");
  if (base_.empty() && exists && before != State::kCreating) return used ? ok() : record(State::kFound);
  MK_ASSIGN(const UniqueFd parent, open_parent(true));
  struct stat info;
  const bool taken = sys::fstatat(parent.get(), name_, &info) == 0;
  if (taken && !S_ISDIR(info.st_mode))
    return Error(Reason::kInvalid, fmt::format("path \"{}\" is a file or a link, not a directory", path_));
  if (taken && used) return ok();
  for (const std::string& other : taken ? names_in(records_) : std::vector<std::string>())
    if (other != volume_ &&
        read_file(records_ + other).value_or("") == static_cast<char>(State::kDeleted) + path_)
      return Error(
          Reason::kAlreadyExists,
          fmt::format("path \"{}\" holds the data of the deleted volume {}; move it away", path_, other));
  // Nothing is recorded before this check, so the operator can still mount a suitable disk here.
  if (quota_ && !taken) MK_TRY(blame_quota(check_project_quotas(parent.get())));
  if (!base_.empty()) MK_TRY(disown_overlapping());
  if (taken && before != State::kCreating) return record(State::kFound);
  MK_TRY(record(State::kCreating));
  if (!taken && sys::mkdirat(parent.get(), name_, 0777) != 0) return sys_error("create", path_);
  // The directory reaches the disk before the record says that it exists.
  const UniqueFd made(sys::openat(parent.get(), name_, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!made) return sys_error("open", path_);
  ::fchmod(made.get(), 0777);  // whatever the umask is
  ::fsync(made.get());
  return record(State::kOwned);
}

bool LocalDirectory::has_data() const {
  if (is_provisioned_) return file_exists(path_);
  return std::ranges::any_of(names_in(path_), [](const std::string& name) { return name != "lost+found"; });
}

bool LocalDirectory::is_missing() const {
  std::error_code failed;
  return !has_data() ||
         (state() != State::kOwned && std::filesystem::is_empty(c_string(path_), failed) && !failed);
}

Result<UniqueFd> LocalDirectory::prepare_replacement() const {
  if (const std::string store = is_provisioned_ ? "" : enclosing_store(path_, agent_directory_);
      !store.empty())
    return Error(Reason::kInvalid,
                 fmt::format("path \"{}\" is a part of {}, so it cannot be replaced; restore "
                             "the claim under another name",
                             path_, store));
  MK_ASSIGN(UniqueFd parent, open_parent(is_provisioned_));
  if (quota_) MK_TRY(blame_quota(check_project_quotas(parent.get())));
  struct stat own {
  }, above{};
  const bool exists = sys::fstatat(parent.get(), name_, &own) == 0;
  // The parent of a missing directory may be the empty mount point of its disk.
  const auto is_replaced = [this](const volumes::TrashEntry& entry) {
    return entry.volume == volume_ && entry.reason == volumes::TrashReason::kReplaced;
  };
  if (!exists && !is_provisioned_ && std::ranges::none_of(trash_.list(path_), is_replaced))
    return missing_directory(path_);
  if (exists && (!S_ISDIR(own.st_mode) || ::fstat(parent.get(), &above) != 0 || own.st_dev != above.st_dev))
    return Error(Reason::kInvalid, fmt::format("path \"{}\" is a mount point or no directory, so it cannot "
                                               "be replaced; restore the claim under another name",
                                               path_));
  return parent;
}

// The parents that a pathPattern creates can become volumes, so the trash lies as far up as a rename reaches.
std::string LocalDirectory::trash_base() const {
  std::string parent = path_.substr(0, path_.rfind('/'));
  for (std::size_t end = base_.size(); end > 0 && end < parent.size(); end = parent.find('/', end + 1))
    if (volumes::is_same_mount(parent.substr(0, end), parent)) return parent.substr(0, end);
  return parent;
}

void LocalDirectory::prepare_trash() const {
  if (is_removable() && open_directory().ok())
    (void)trash_.prepare(trash_base());  // remove() reports a failure
}

Result<void> LocalDirectory::replace_with(const std::string& other) const {
  auto entry = trash_.describe(api::Object(object_), path_, volumes::TrashReason::kReplaced);
  entry.holder = volume_;
  const std::lock_guard lock(local_directory_mutex);
  MK_ASSIGN(const UniqueFd parent, prepare_replacement());
  if (struct stat info = {}; sys::lstat(other, &info) != 0 || !S_ISDIR(info.st_mode))
    return Error(Reason::kNotFound, fmt::format("the replacement \"{}\" is no directory", other));
  const auto present = open_directory();
  if (is_provisioned_ && !present.ok() && state() != State::kFound) {
    if (!base_.empty()) MK_TRY(disown_overlapping());
    MK_TRY(record(State::kOwned));
  }
  // A rename replaces only an empty directory.
  const auto move_in = [&](const std::string& path) {
    const auto name = path.rfind('/') + 1;
    const UniqueFd from(sys::open(path.substr(0, name), O_PATH | O_DIRECTORY | O_CLOEXEC));
    return from && sys::renameat(from.get(), path.substr(name), parent.get(), name_) == 0
               ? ok()
               : sys_error("replace", path_);
  };
  std::string replaced;
  if (!names_in(path_).empty() || (present.ok() && entry.together > 1)) {
    MK_ASSIGN(replaced, trash_.put(trash_base(), parent.get(), name_, entry));
  }
  if (auto moved = move_in(other); !moved.ok()) {
    if (!replaced.empty()) MK_TRY(move_in(replaced));
    return moved;
  }
  // The next mount gives the new directory a project of its own.
  if (quota_ && present.ok()) (void)ProjectQuota(present->get(), volume_).release();
  const UniqueFd synced(sys::openat(parent.get(), ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!synced || ::fsync(synced.get()) != 0) return sys_error("sync the parent of", path_);
  return trash_.release(volume_, path_);
}

bool LocalDirectory::is_removable() const {
  if (volumes::names_trash(path_)) return false;
  if (!base_.empty()) return state() == State::kOwned || state() == State::kCreating;
  // After a move of the data directory, the volume's path leads to the node's folder through a link.
  return !node_folder_.empty() && is_file_name(name_) &&
         real_path(path_.substr(0, path_.rfind('/'))) == real_path(node_folder_);
}

Result<void> LocalDirectory::remove(volumes::TrashReason reason) const {
  if (!is_removable()) {
    if (file_exists(path_))
      Log("kubelet").warn(
          "the directory of a deleted volume stays, because mk did not create it for that volume alone",
          "volume", volume_, "path", path_);
    return ok();
  }
  // The PersistentVolume's author may be able to change a link in its path.
  LocalDirectory own = *this;
  if (base_.empty()) own.path_ = node_folder_ + "/" + name_;
  const auto parent = own.open_parent(false);
  if (!parent.ok()) return parent.error().is(Reason::kNotFound) ? ok() : Result<void>(parent.error());
  if (struct stat info = {}; sys::fstatat(parent->get(), name_, &info) != 0)
    return errno == ENOENT ? ok() : sys_error("look at", path_);
  // The files keep their project ID, which no other volume takes while they exist.
  if (const auto directory = own.open_directory(); directory.ok())
    (void)ProjectQuota(directory->get(), volume_).release();
  auto entry = trash_.describe(api::Object(object_), own.path_, reason);
  MK_TRY(trash_.put(own.trash_base(), parent->get(), name_, entry));
  return ok();
}

// The new name keeps a later volume with the same pathPattern from adopting the data.
Result<void> LocalDirectory::set_aside() const {
  const std::string name =
      ("deleted-" + (name_.starts_with(volume_) ? name_ : volume_ + "_" + name_)).substr(0, NAME_MAX);
  const std::string aside = path_.substr(0, path_.rfind('/') + 1) + name;
  const bool is_own = base_.empty() ? below_folder(node_folder_, path_)
                                    : state() == State::kOwned || state() == State::kDeleted;
  if (is_own && !volumes::names_trash(path_) && file_exists(path_)) {
    MK_ASSIGN(const UniqueFd parent, open_parent(false));
    if (sys::renameat(parent.get(), name_, parent.get(), name) != 0) return sys_error("rename", path_);
  }
  // A directory on a disk that is not mounted is reported when the disk returns.
  return record(is_own ? State::kDeleted : State::kFound, file_exists(aside) ? aside : path_);
}

api::Object recorded_volume(const KubeletOptions& options, const api::Object& mirrored) {
  const std::string text =
      read_file(options.data_dir + kLocalPathRecords + path_component(mirrored.name())).value_or("?");
  api::Draft<corev1::PersistentVolume> out(mirrored);
  out.metadata().annotations()[api::mirror::kRecord].erase();
  out.metadata().annotations()[api::volume::kProvisionedBy].set(api::volume::kLocalPath);
  for (const std::string_view label : api::mirror::kNodeLabels) out.metadata().labels()[label].erase();
  out.metadata().labels()[api::volume::kLocalPathNode].set(options.node_name);
  out.spec().local().path().set(text.substr(std::min<std::size_t>(1, text.size())));
  return out.finish();
}

std::vector<std::string> find_leftovers(const std::string& data_dir,
                                        const std::vector<api::Object>& volumes) {
  std::set<std::string_view> names;
  std::set<std::string> paths;
  for (const api::Object& volume : volumes) {
    names.insert(volume.name());
    paths.insert(volumes::directory_of(volume));
  }
  std::set<std::string> out;
  const std::string records = data_dir + kLocalPathRecords;
  for (const std::string& name : names_in(records)) {
    if (names.contains(name)) continue;
    const std::string text = read_file(records + name).value_or("");
    if (text.size() > 1 && !paths.contains(text.substr(1)) && file_exists(text.substr(1)))
      out.insert(text.substr(1));
  }
  return {out.begin(), out.end()};
}

}  // namespace mk::kubelet
