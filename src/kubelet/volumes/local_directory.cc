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
#include "mk/api/places.h"
#include "mk/api/record.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/host/fs.h"
#include "mk/host/open_below.h"
#include "mk/host/relative_path.h"
#include "mk/host/walk_tree.h"
#include "mk/rt/clock.h"
#include "mk/volumes/placement.h"
#include "view/pod_view.h"
#include "volumes/project_quota.h"
#include "volumes/recorded_place.h"

namespace mk::kubelet {

namespace {

constexpr const char* kLocalPathRecords = "/local-path/";

// The provisioners of mk and k3s put the uid of the claim into both names.
bool is_named_after(std::string_view directory, std::string_view volume) {
  constexpr std::size_t kNameSize = 40;
  return volume.starts_with("pvc-") && volume.size() == kNameSize && directory.starts_with(volume);
}

// Two pods that start at once must agree on which created a directory, and on its project ID.
std::mutex local_directory_mutex;

// Directories are no data, because mount points and other volumes need them. A tree that cannot be read
// counts as data.
bool has_own_files(const std::string& path, const std::set<std::string>& foreign) {
  namespace fs = std::filesystem;
  std::error_code failed;
  for (fs::recursive_directory_iterator each(c_string(path), failed), end; !failed && each != end;
       each.increment(failed)) {
    const std::string entry = each->path();
    if (foreign.contains(entry) || entry.ends_with(kNoDiskMark) ||
        each->path().filename() == volumes::kTrashDirectory || volumes::Scratch::recognize(entry))
      each.disable_recursion_pending();
    else if (each->symlink_status(failed).type() != fs::file_type::directory)
      return true;
  }
  return failed && failed != std::errc::no_such_file_or_directory;
}

Error missing_directory(const std::string& path) {
  return Error(
      Reason::kNotFound,
      fmt::format("path \"{}\" does not exist; mount its disk or create the directory on the node", path));
}

}  // namespace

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

volumes::Trash trash_of(const KubeletOptions& options) {
  return volumes::Trash(
      {options.data_dir, options.local_path_folder, options.trash_retention, options.notify_trash});
}

std::optional<std::int64_t> volume_quota_of(const api::Object& volume) {
  if (volume.annotation(api::volume::kLocalPathQuota) != "true") return std::nullopt;
  return amount_in(corev1::PersistentVolume(volume).spec().capacity(), "storage");
}

LocalDirectory::LocalDirectory(const KubeletOptions& options, const api::Object& volume,
                               volumes::MountTables tables)
    : trash_(trash_of(options)),
      tables_(std::move(tables)),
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
      is_adopted_(api::places::is_adopted(volume)),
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

std::string LocalDirectory::real_parent() const {
  return real_path(path_.substr(0, path_.rfind('/') + 1));
}

Result<void> LocalDirectory::record_place(bool is_for_pod, bool is_restored) const {
  RecordedPlace place{path_, real_parent(), volumes::entry_above(real_path(path_), tables_.mounted).point};
  // The disk that has the records cannot be missing.
  if (api::places::lies_within(real_path(agent_directory_), place.mount_point)) place.mount_point.clear();
  place.had_data = !is_provisioned_ && (is_restored || has_data());
  place.had_pod = is_for_pod;
  // Only a directory that mk has not made needs an identity, so the record of any other is written once.
  if (!is_restored && (!is_provisioned_ || is_adopted_)) place.directory = identity_of(path_);
  if (const RecordedPlace before = read_place(agent_directory_, volume_); before.path == path_) {
    // The PersistentVolume's author may be able to change a link in its path.
    if (!is_provisioned_ || !is_named_after(name_, volume_)) place.parent = before.parent;
    place.used_mark = before.used_mark;
    if (before.mount_point.size() > place.mount_point.size() &&
        api::places::lies_within(real_path(path_), before.mount_point)) {
      if (before.is_given_up())
        place.used_mark = mark_at(before.mount_point);
      else
        place.mount_point = before.mount_point;
    }
    // An empty directory on another disk does not become the volume's.
    if (!is_restored && !has_data() && !before.directory.empty()) place.directory = before.directory;
    place.had_data |= before.had_data;
    place.had_pod |= before.had_pod;
  }
  const std::string file = agent_directory_ + kPlaceRecords + volume_,
                    text = api::to_json(api::record::encode(place));
  if (read_file(file).value_or("") == text) return ok();
  MK_TRY(make_dirs(agent_directory_ + kPlaceRecords, 0700));
  return write_file(file, text, 0600);
}

// A disk that is not in /etc/fstab is known from the volumes that were on it.
Result<void> LocalDirectory::check_disk() const {
  const std::string real = real_path(path_);
  std::set<std::string> points{""};
  for (const std::string& name :
       names_in(path_).empty() ? names_in(agent_directory_ + kPlaceRecords) : std::vector{volume_})
    if (const RecordedPlace place = read_place(agent_directory_, name);
        api::places::lies_within(real, place.mount_point) && !place.is_given_up())
      points.insert(place.mount_point);
  for (const std::string& point : points)
    MK_TRY(volumes::check_disk_mounted(real, tables_, point, "run `touch " + point + kNoDiskMark + "`"));
  return ok();
}

// Only pods wait for these. A backup enters no inner disk, and a restore needs it unmounted.
Result<void> LocalDirectory::check_inner_disks() const {
  for (const std::string& point : volumes::points_below(real_path(path_), tables_.configured))
    if (volumes::entry_above(point, tables_.mounted).point != point)
      MK_TRY(volumes::check_disk_mounted(point, tables_));
  return ok();
}

Result<void> LocalDirectory::note_use(bool is_for_pod) const {
  MK_TRY(check_disk());
  if (is_for_pod) MK_TRY(check_inner_disks());
  LocalDirectory own = *this;
  if (path_.size() > 1 && path_.ends_with('/')) own.path_.pop_back();
  const std::lock_guard lock(local_directory_mutex);
  (void)own.record_place(is_for_pod);  // A full disk stops neither a pod nor a backup.
  return ok();
}

Result<bool> LocalDirectory::enroll() const {
  const api::Object volume(object_);
  // A restore fills an empty directory unless it is on record, and asks about files that are not.
  if (api::volume::hold_of(volume).is_active() || names_in(path_).empty() ||
      api::volume::is_withheld(volume, volume.label(api::volume::kLocalPathNode)))
    return false;
  const std::lock_guard lock(local_directory_mutex);
  const State wanted = is_adopted_ ? State::kAdopted : is_removable() ? State::kOwned : State::kFound;
  if (const State before = state(); before != wanted && before != State::kCreating) MK_TRY(record(wanted));
  MK_TRY(record_place());
  return true;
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
  for (const std::string& file : {agent_directory_ + kPlaceRecords + volume_, records_ + volume_})
    if (file_exists(file) && sys::unlink(file) != 0 && errno != ENOENT) return sys_error("remove", file);
  return ok();
}

// Another volume that contains this one must not take it along when it is deleted.
Result<void> LocalDirectory::disown_overlapping() const {
  for (const auto& other : names_in(records_)) {
    std::string text = read_file(records_ + other).value_or("");
    if (other == volume_ || text.empty() || text[0] == static_cast<char>(State::kAdopted) ||
        !(path_ + "/").starts_with(text.substr(1) + "/"))
      continue;
    text[0] = static_cast<char>(State::kFound);
    MK_TRY(write_file(records_ + other, text, 0600));
  }
  return ok();
}

Result<UniqueFd> LocalDirectory::open_parent(bool create) const {
  if (volumes::names_trash(path_))
    return Error(Reason::kInvalid, fmt::format("path \"{}\" is in the trash", path_));
  const std::string base = base_.empty() ? path_.substr(0, path_.rfind('/')) : base_;
  // Whoever can write to a parent must not be able to put another directory in its place.
  if (is_adopted_ && real_path(path_) != path_)
    return Error(Reason::kInvalid, fmt::format("the adopted path \"{}\" now leads through a link", path_));
  // Neither a nodePath nor the parent of an adopted directory is created: it is missing when its disk is.
  if (create) MK_TRY(check_disk());
  if (create && !base.empty() &&
      (real_path(base) == real_path(node_folder_) ? may_create_folder_ : base_.empty() && !is_adopted_))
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
  if (is_provisioned_) return parent;
  // The pods of an outer volume may have replaced a parent with a link.
  if (const RecordedPlace place = read_place(agent_directory_, volume_);
      place.path == path_ && real_path(descriptor_path(parent.get())) != place.parent)
    return Error(
        Reason::kInvalid,
        fmt::format(
            "path \"{}\" was in {}, and now leads elsewhere; if that is intended, delete {} on its node",
            path_, place.parent, agent_directory_ + kPlaceRecords + volume_));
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
  MK_TRY(check_inner_disks());
  (void)enroll();  // A full disk stops no pod, and the record is not needed yet.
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
  if (base_.empty() && exists && !is_adopted_ && before != State::kCreating) {
    MK_TRY(check_disk());
    return used ? ok() : record(State::kFound);
  }
  MK_ASSIGN(const UniqueFd parent, open_parent(true));
  struct stat info;
  const bool taken = sys::fstatat(parent.get(), name_, &info) == 0;
  if (taken && !S_ISDIR(info.st_mode))
    return Error(Reason::kInvalid, fmt::format("path \"{}\" is a file or a link, not a directory", path_));
  if (taken && is_adopted_) (void)record_place();  // enroll() skips an empty directory.
  if (taken && (used || before == State::kAdopted)) return ok();
  if (taken && is_adopted_) return record(State::kAdopted);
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
  MK_TRY(record_place());
  MK_TRY(record(State::kCreating));
  if (!taken && sys::mkdirat(parent.get(), name_, 0777) != 0) return sys_error("create", path_);
  // The directory reaches the disk before the record says that it exists.
  const UniqueFd made(sys::openat(parent.get(), name_, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!made) return sys_error("open", path_);
  ::fchmod(made.get(), 0777);  // whatever the umask is
  ::fsync(made.get());
  return record(is_adopted_ ? State::kAdopted : State::kOwned);
}

bool LocalDirectory::has_data() const {
  if (is_provisioned_) return file_exists(path_);
  return std::ranges::any_of(names_in(path_), [](const std::string& name) { return name != "lost+found"; });
}

bool LocalDirectory::is_drained() const {
  const RecordedPlace place = read_place(agent_directory_, volume_);
  return place.path == path_ && place.had_data && place.had_pod && place.directory == identity_of(path_) &&
         open_directory().ok();
}

bool LocalDirectory::awaits_creation() const {
  const api::Object volume(object_);
  return corev1::PersistentVolume(volume).spec().host_path().type().text() == "DirectoryOrCreate" &&
         !file_exists(path_) && !read_place(agent_directory_, volume_).had_pod;
}

std::set<std::string> LocalDirectory::inner_places() const {
  const std::string real = real_path(path_);
  const auto mounts = volumes::points_below(real, tables_.mounted);
  std::set<std::string> out(mounts.begin(), mounts.end());
  for (const std::string& name : names_in(agent_directory_ + kPlaceRecords)) {
    const RecordedPlace place = read_place(agent_directory_, name);
    if (name == volume_ || place.path.empty() || !api::places::lies_within(place.parent, real)) continue;
    if (std::string inner = place.parent + place.path.substr(place.path.rfind('/'));
        !out.contains(inner) && has_own_files(inner, out))
      out.insert(std::move(inner));
  }
  return out;
}

Result<void> LocalDirectory::check_visible() const {
  MK_TRY(check_disk());
  const std::string required = is_provisioned_ ? base_ : path_;
  const bool is_own_folder = real_path(required) == real_path(node_folder_);
  return required.empty() || is_own_folder || file_exists(required) ? ok() : missing_directory(required);
}

std::string LocalDirectory::last_change() const {
  std::int64_t last = 0;
  walk_tree(path(), [&last](int /*parent*/, const char* /*name*/, const struct stat& info) {
    last = std::max<std::int64_t>(last, info.st_ctime);
  });
  return last == 0 ? "" : rt::format_time(rt::WallTime(std::chrono::seconds(last)));
}

bool LocalDirectory::is_missing() const {
  if (!has_data()) return true;
  // The directory that had the data is intact, even if all its files are in mounts or other volumes.
  const RecordedPlace place = read_place(agent_directory_, volume_);
  const bool is_same =
      (place.had_data || state() == State::kAdopted) && place.directory == identity_of(path_);
  return state() != State::kOwned &&
         !has_own_files(real_path(path_), is_same ? std::set<std::string>() : inner_places());
}

Result<UniqueFd> LocalDirectory::prepare_replacement() const {
  if (const std::string store =
          is_provisioned_ && !is_adopted_ ? "" : enclosing_store(path_, agent_directory_);
      !store.empty())
    return Error(Reason::kInvalid,
                 fmt::format("path \"{}\" is a part of {}, so it cannot be replaced; restore "
                             "the claim under another name",
                             path_, store));
  if (!is_provisioned_) MK_TRY(check_disk());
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
    MK_TRY(record_place());
    MK_TRY(record(is_adopted_ ? State::kAdopted : State::kOwned));
  }
  if (!is_provisioned_)
    MK_TRY(record_place(false, true));  // An outer volume must not take these files for its own.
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
  const State recorded = state();
  if (volumes::names_trash(path_) || !is_file_name(name_) || is_adopted_ || recorded == State::kAdopted)
    return false;
  const bool was_created = recorded == State::kOwned || recorded == State::kCreating;
  if (!base_.empty()) return was_created || (recorded == State::kUnknown && is_named_after(name_, volume_));
  if (is_named_after(name_, volume_)) return true;
  // Earlier releases recorded no place, and owned what was right below the node's folder.
  const RecordedPlace place = read_place(agent_directory_, volume_);
  if (place.path != path_) return !node_folder_.empty() && real_parent() == real_path(node_folder_);
  return was_created && real_parent() == place.parent;
}

Result<void> LocalDirectory::give_up(volumes::TrashReason reason) const {
  if (is_adopted_ || state() == State::kAdopted) return forget();
  MK_TRY(remove(reason));
  return file_exists(path_) ? set_aside() : forget();
}

Result<void> LocalDirectory::remove(volumes::TrashReason reason) const {
  // The links in the path are resolved before they are judged.
  LocalDirectory own = *this;
  if (base_.empty()) own.path_ = real_parent() + "/" + name_;
  if (!is_removable()) return ok();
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
  if (is_adopted_) return forget();
  const bool is_own = is_removable() || state() == State::kDeleted;
  if (is_own && file_exists(path_)) {
    MK_ASSIGN(const UniqueFd parent, open_parent(false));
    if (sys::renameat(parent.get(), name_, parent.get(), name) != 0) return sys_error("rename", path_);
  }
  // A directory on a disk that is not mounted is reported when the disk returns.
  return record(is_own ? State::kDeleted : State::kFound, file_exists(aside) ? aside : path_);
}

api::Object recorded_volume(const KubeletOptions& options, const api::Object& moved) {
  const std::string text =
      read_file(options.data_dir + kLocalPathRecords + path_component(moved.name())).value_or("?");
  api::Draft<corev1::PersistentVolume> out(moved);
  out.metadata().annotations()[api::mirror::kRecord].erase();
  out.metadata().annotations()[api::volume::kProvisionedBy].set(api::volume::kLocalPath);
  for (const std::string_view label : api::mirror::kNodeLabels) out.metadata().labels()[label].erase();
  out.metadata().labels()[api::volume::kLocalPathNode].set(options.node_name);
  (corev1::PersistentVolume(moved).spec().host_path() ? out.spec().host_path().path()
                                                      : out.spec().local().path())
      .set(text.substr(std::min<std::size_t>(1, text.size())));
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
