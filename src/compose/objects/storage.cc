#include "objects/storage.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>

#include "file/tree.h"
#include "mk/base/c_string.h"
#include "mk/base/crc32c.h"
#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "mk/host/mounter.h"

namespace mk::compose {
namespace {

namespace fs = std::filesystem;
using api::places::lies_within;
using api::places::PathFacts;

constexpr std::size_t kCopyBytesMax = 900 << 10, kCopyFilesMax = 500;

// Returns nullopt for what a Secret cannot hold: links, devices, and too many or too large files.
std::optional<LocalFiles> read_local_files(const std::string& root) {
  LocalFiles out;
  std::size_t bytes_left = kCopyBytesMax, entries = 0;
  const auto add = [&](const std::string& path, fs::file_status status) {
    auto content =
        fs::is_regular_file(status) ? read_foreign_file(path, bytes_left) : Error(Reason::kInvalid, "");
    if (!content.ok()) return false;
    bytes_left -= content->size();
    const bool is_program = (status.permissions() & fs::perms::owner_exec) != fs::perms::none;
    out[path == root ? "" : path.substr(root.size() + 1)] = {std::move(*content), is_program};
    return true;
  };
  std::error_code failed;
  if (!fs::is_directory(c_string(root), failed))
    return add(root, fs::status(c_string(root), failed)) ? std::optional(out) : std::nullopt;
  for (fs::recursive_directory_iterator each(c_string(root), failed), end; !failed && each != end;
       each.increment(failed)) {
    const fs::file_status status = each->symlink_status(failed);
    if (++entries > kCopyFilesMax ||
        (status.type() != fs::file_type::directory && !add(each->path(), status)))
      return std::nullopt;
  }
  return failed ? std::nullopt : std::optional(out);
}

bool is_text_file(const LocalFiles& files) {
  const auto file = files.find("");
  return file != files.end() && !file->second.content.empty() && is_valid_utf8(file->second.content) &&
         file->second.content.find('\0') == std::string::npos;
}

// Git's placeholders are no data. A directory that this user cannot read may have some.
bool has_local_data(const std::string& path) {
  std::error_code failed;
  if (!fs::exists(c_string(path), failed)) return static_cast<bool>(failed);
  const auto is_data = [](const fs::directory_entry& each) {
    return !each.path().filename().string().starts_with(".git");
  };
  const fs::directory_iterator entries(c_string(path), failed);
  return failed || std::any_of(fs::begin(entries), fs::end(entries), is_data);
}

std::string below(const std::string& directory, const std::string& path) {
  return path == directory ? "" : shown_from(directory, path);
}

class StoragePlanner {
 public:
  StoragePlanner(const Project& project, const Site& site) : project_(project), site_(site) {
    for (const Claim& claim : site.claims) known_[claim.name] = claim;
  }

  Result<Storage> plan() {
    use(known_.try_emplace(std::string(kAnonymousClaim), Claim{std::string(kAnonymousClaim), "", ""})
            .first->second);
    for (const Service& service : project_.services)
      for (const Mount& mount : service.mounts) {
        if (mount.kind == Mount::Kind::kVolume) place_volume(mount);
        if (mount.kind == Mount::Kind::kBind) MK_TRY(place_bind(mount));
      }
    MK_TRY(place_on_node());
    if (!problems_.empty()) return Error(Reason::kInvalid, join({problems_.begin(), problems_.end()}, "\n"));
    for (const std::string& name : used_) out_.claims.push_back(known_[name]);
    return std::move(out_);
  }

 private:
  // A path of the node that no claim holds yet.
  struct NodePath {
    const Mount* mount;
    PathFacts facts;
  };

  void refuse(const Mount& mount, const std::string& why) {
    problems_.insert(fmt::format("{}: {}", mount.place, why));
  }
  void note(const Mount& mount, const std::string& text) {
    out_.notes.push_back(fmt::format("{}: {}", mount.place, text));
  }
  bool is_local(const Mount& mount) const {
    return mount.is_relative || lies_within(mount.source, project_.directory);
  }
  const std::string& use(const Claim& claim) { return *used_.insert(claim.name).first; }

  // The path as claims record it, so that another checkout of the project finds the same claim.
  std::string source_of(const Mount& mount, const std::string& path) const {
    if (!is_local(mount)) return path;
    if (lies_within(path, project_.directory))
      return path == project_.directory ? "." : "./" + below(project_.directory, path);
    return fs::path(path).lexically_relative(project_.directory);
  }

  std::string path_of(const Claim& claim) const {
    if (claim.source.empty()) return claim.directory;
    return claim.source.find_first_of("/.") != 0 ? "" : path_from(project_.directory, claim.source);
  }

  // A claim without a source was created by the owner, and stands for whatever has its name.
  Claim& claim_for(const Mount& mount, const std::string& source, const std::string& title) {
    for (auto& [name, claim] : known_)
      if (claim.source == source) return claim;
    std::string name = object_name(title);
    if (name == kAnonymousClaim || (known_.contains(name) && !known_[name].source.empty()))
      name += fmt::format("-{:08x}", crc32c(source));
    Claim& claim = known_[name];
    if (claim.name.empty()) claim = {name, source, "", mount.place};
    return claim;
  }

  Claim& claim_for_path(const Mount& mount, const std::string& path) {
    const std::string source = source_of(mount, path);
    return claim_for(mount, source,
                     (source.starts_with('/') ? "host-" : "dir-") +
                         source.substr(std::min(source.find_first_not_of("./"), source.size())));
  }

  void place_volume(const Mount& mount) {
    const std::string prefix = project_.name + "_";
    Claim& claim = claim_for(mount, mount.source,
                             mount.source.substr(mount.source.starts_with(prefix) ? prefix.size() : 0));
    claim.volume = mount.source;
    claim.is_external = mount.is_external;
    claim.place = mount.place;
    out_.backings[&mount] = {Backing::Kind::kClaim, use(claim), mount.sub_path};
  }

  // The innermost claim whose path has that of the mount.
  const Claim* holder_of(const Mount& mount) const {
    const Claim* out = nullptr;
    for (const auto& [name, claim] : known_)
      if (lies_within(mount.source, path_of(claim)) &&
          (out == nullptr || lies_within(path_of(claim), path_of(*out))))
        out = &claim;
    return out;
  }

  void put_into(const Claim& claim, const Mount& mount, std::string path) {
    Backing& backing = out_.backings[&mount] = {Backing::Kind::kClaim, use(claim), std::move(path)};
    if (site_.is_this_machine && is_local(mount) && !claim.directory.empty())
      backing.files = configuration_at(mount);
  }

  static LocalFiles configuration_at(const Mount& mount) {
    std::error_code failed;
    if (!mount.is_read_only && fs::is_directory(c_string(mount.source), failed)) return {};
    LocalFiles files = read_local_files(mount.source).value_or(LocalFiles());
    return mount.is_read_only || is_text_file(files) ? files : LocalFiles();
  }

  Result<void> place_bind(const Mount& mount) {
    if (!mount.options.empty() || (!is_local(mount) && api::places::is_system_path(mount.source))) {
      out_.backings[&mount] = {Backing::Kind::kHostPath, "", mount.source};
      return ok();
    }
    const Claim* holder = holder_of(mount);
    const bool is_adopted = holder != nullptr && !holder->directory.empty();
    if (is_local(mount) && is_adopted && !site_.is_this_machine) {
      refuse(mount, fmt::format("the project uses {} on its node; run the command there", holder->directory));
    } else if (is_local(mount) && !is_adopted && (!site_.is_this_machine || holder != nullptr)) {
      place_from_elsewhere(mount, holder);
    } else if (holder != nullptr && (!is_adopted || !site_.is_this_machine)) {
      put_into(*holder, mount, below(path_of(*holder), mount.source));
    } else {
      return place_node_path(mount, holder);
    }
    return ok();
  }

  bool is_written_by_other(const Mount& mount) const {
    const auto writes_there = [&mount](const Mount& other) {
      if (&other == &mount || other.kind != Mount::Kind::kBind || other.is_read_only) return false;
      return lies_within(other.source, mount.source) || lies_within(mount.source, other.source);
    };
    return std::ranges::any_of(project_.services, [&](const Service& each) {
      return std::ranges::any_of(each.mounts, writes_there);
    });
  }

  // The pods cannot mount the path itself: it is on another machine, or its data has moved into `holder`.
  void place_from_elsewhere(const Mount& mount, const Claim* holder) {
    const bool has_data = has_local_data(mount.source);
    const auto files = has_data ? read_local_files(mount.source) : std::nullopt;
    const std::string shown = shown_from(project_.directory, mount.source);
    const bool is_shared = holder != nullptr && is_written_by_other(mount);
    if (files && !files->empty() && !is_shared && (mount.is_read_only || is_text_file(*files))) {
      out_.backings[&mount] = {Backing::Kind::kCopy, "", "", *files};
      if (!mount.is_read_only) note(mount, fmt::format("the service gets a read-only copy of {}", shown));
    } else if (has_data && holder == nullptr) {
      refuse(mount,
             fmt::format(
                 "{} has files, and this machine is not the node. Copy the project to the node and run the "
                 "command there, or add :ro to send up to 900 KiB of configuration",
                 shown));
    } else if (has_data && site_.is_this_machine) {
      refuse(mount,
             fmt::format(
                 "both {0} and the claim {1} have data. Move {0} away to keep that of the claim, or run `mk "
                 "compose down` and delete the claim to use {0}",
                 shown, holder->name));
    } else if (holder != nullptr) {
      put_into(*holder, mount, below(path_of(*holder), mount.source));
    } else {
      new_elsewhere_.emplace(mount.source, &mount);
    }
  }

  Result<void> place_node_path(const Mount& mount, const Claim* holder) {
    PathFacts facts;
    if (holder != nullptr) {
      const std::string root = real_path(path_of(*holder));
      if (root != holder->directory) {
        refuse(
            mount,
            fmt::format(
                "the claim {} has {}, and not {}. Run the command in that copy of the project, or choose "
                "another name with -p. If the files have moved, run `mk compose down` and delete the claim",
                holder->name, holder->directory, root));
        return ok();
      }
      // A link may lead out of the claim.
      if (const std::string real = real_path(mount.source); lies_within(real, root)) {
        put_into(*holder, mount, below(root, real));
        return ok();
      }
    }
    MK_ASSIGN(facts, site_.examine(mount.source));
    const bool exists =
        facts.is_directory || facts.has_files || (site_.is_this_machine && file_exists(mount.source));
    if (!exists && !(site_.is_this_machine && mount.may_create))
      refuse(mount, fmt::format("the node has no {}; create it, or correct the path or its variables",
                                mount.source));
    else
      on_node_.push_back({&mount, std::move(facts)});
    return ok();
  }

  // A claim is a directory, so a file of the project is saved with the directory around it. That must not be
  // a home directory, and must have no disk inside, which the backup would leave out.
  bool may_stand_for_file(const std::string& directory) const {
    const bool is_shared =
        parent_of(directory) == "/" || parent_of(directory) == "/home" || directory == project_.home;
    return site_.is_this_machine && lies_within(directory, project_.directory) && !is_shared &&
           host::mounted_below(real_path(directory)).value_or({}).empty();
  }

  struct Candidate {
    const Mount* mount;
    std::string path;
    PathFacts facts;
  };

  // The directories that could become claims, by their real paths. Others' files that are only read are left
  // alone.
  Result<std::map<std::string, Candidate>> candidates() const {
    std::map<std::string, Candidate> out;
    for (const auto& [mount, facts] : on_node_) {
      const bool is_file = !facts.is_directory && (facts.has_files || file_exists(mount->source));
      const std::string parent = parent_of(mount->source);
      if (!is_file && (!mount->is_read_only || lies_within(mount->source, project_.directory)))
        out.emplace(facts.real_path, Candidate{mount, mount->source, facts});
      if (!is_file || !may_stand_for_file(parent) || !lies_within(facts.real_path, real_path(parent)))
        continue;
      MK_ASSIGN(const PathFacts around, site_.examine(parent));
      out.emplace(around.real_path, Candidate{mount, parent, around});
    }
    return out;
  }

  const Claim* claim_around(const std::string& real) const {
    for (const auto& [name, claim] : known_)
      if (lies_within(real, claim.directory)) return &claim;
    return nullptr;
  }

  // Both maps have each directory before those in it.
  Result<void> place_on_node() {
    for (const auto& [path, mount] : new_elsewhere_) {
      const Claim* holder = holder_of(*mount);
      if (holder == nullptr) holder = &claim_for_path(*mount, path);
      put_into(*holder, *mount, holder->source.empty() ? "" : below(path_of(*holder), path));
    }
    MK_ASSIGN(const auto all, candidates());
    for (const auto& [real, candidate] : all) {
      if (claim_around(real) != nullptr || !candidate.facts.obstacle.empty() ||
          api::places::is_system_path(real))
        continue;
      Claim& claim = claim_for_path(*candidate.mount, candidate.path);
      if (claim.exists) {
        refuse(*candidate.mount,
               fmt::format("the claim {} has other data than {}; rename that directory, or delete the claim",
                           claim.name, real));
        continue;
      }
      claim.directory = real;
      claim.lacks_directory = !candidate.facts.is_directory;
    }
    for (const auto& [mount, facts] : on_node_) {
      if (const Claim* claim = claim_around(facts.real_path)) {
        put_into(*claim, *mount, below(claim->directory, facts.real_path));
        continue;
      }
      out_.backings[mount] = {Backing::Kind::kHostPath, "", mount->source,
                              is_local(*mount) ? configuration_at(*mount) : LocalFiles()};
      if (!mount->is_read_only || is_local(*mount))
        note(*mount, fmt::format("{} gets no claim, so it is saved only if another volume has it{}{}",
                                 mount->source, facts.obstacle.empty() ? "" : ": ", facts.obstacle));
    }
    return ok();
  }

  const Project& project_;
  const Site& site_;
  std::map<std::string, Claim> known_;  // by name: those that exist, and the planned ones
  std::set<std::string> used_, problems_;
  std::vector<NodePath> on_node_;
  std::multimap<std::string, const Mount*> new_elsewhere_;  // Their directories get new, ordinary volumes.
  Storage out_;
};

}  // namespace

Site assumed_site(bool is_this_machine) {
  const auto examine = [is_this_machine](const std::string& path) -> Result<PathFacts> {
    if (!is_this_machine) return PathFacts{path, true, true, ""};
    std::error_code failed;
    return PathFacts{real_path(path), fs::is_directory(c_string(path), failed),
                     fs::exists(c_string(path), failed), ""};
  };
  return {is_this_machine, {}, examine};
}

Result<Storage> plan_storage(const Project& project, const Site& site) {
  return StoragePlanner(project, site).plan();
}

}  // namespace mk::compose
