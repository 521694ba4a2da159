#include "cluster/takeover.h"

#include <fmt/core.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "file/tree.h"
#include "mk/api/volume_matching.h"
#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/host/disk_use.h"
#include "mk/host/walk_tree.h"

namespace mk::compose {
namespace {

using api::places::lies_within;

Error conflict(std::string why) {
  return {Reason::kConflict, std::move(why)};
}

// The home directory of the user who has called sudo, or "".
std::string home_of_caller() {
  const char* name = std::getenv("SUDO_USER");
  const passwd* user = name == nullptr ? nullptr : ::getpwnam(name);
  return user == nullptr ? "" : user->pw_dir;
}

bool is_anonymous_volume(const EngineMount& mount) {
  return mount.volume.size() == 64 && mount.volume.find_first_not_of("0123456789abcdef") == std::string::npos;
}

bool is_live(const EngineContainer& container) {
  return container.is_running || !container.resting_policy.empty();
}

// Podman adds the registry and the tag to a name.
bool names_same_image(std::string_view used, const std::string& wanted) {
  const bool has_tag = wanted.substr(wanted.rfind('/') + 1).find(':') != std::string::npos;
  const std::string tagged = has_tag ? wanted : wanted + ":latest";
  return used == wanted || used == tagged || used.ends_with("/" + tagged);
}

bool is_same_place(const EngineMount& used, const Mount& wanted) {
  if (wanted.kind == Mount::Kind::kVolume) return used.volume == wanted.source;
  if (wanted.kind == Mount::Kind::kBind) return real_path(used.source) == real_path(wanted.source);
  // Compose mounts a secret or a config from its file.
  return wanted.kind == Mount::Kind::kFile && used.volume.empty();
}

// Returns the first setting in which the container differs from the service, or "". Compose may have had
// variables of a shell, which sudo has dropped.
std::string other_setting(const EngineContainer& container, const EngineImage& image,
                          const Service& service) {
  if (!service.build && !names_same_image(container.image, service.image))
    return "the image " + container.image;
  const auto& words = container.words;
  if (std::mismatch(service.words.rbegin(), service.words.rend(), words.rbegin(), words.rend()).first !=
      service.words.rend())
    return "another command";
  for (const auto& [name, value] : service.environment)
    if (std::ranges::count(container.variables, fmt::format("{}={}", name, value)) == 0)
      return "another value of " + name;
  constexpr std::string_view kOfEngines[] = {"PATH", "HOME", "HOSTNAME", "TERM", "container"};
  for (const std::string& each : container.variables) {
    const std::string name = each.substr(0, each.find('='));
    const bool is_given = name != each && std::ranges::count(image.variables, each) == 0 &&
                          std::ranges::count(kOfEngines, name) == 0;
    if (is_given && !service.environment.contains(name)) return "the variable " + name;
  }
  return "";
}

class TakeoverPlanner {
 public:
  explicit TakeoverPlanner(const TakeoverInputs& inputs) : in_(inputs) {}

  Result<Takeover> plan() {
    for (const auto& [program, failure] : in_.engines.failures)
      if (is_here() && !in_.is_running)
        MK_TRY(refuse_unless_left(
            program, failure + "\nIt may have data of the project. Start it, or run the command as root"));
    if (!is_here()) MK_TRY(check_engines_of_node());
    for (const EngineContainer& container : in_.engines.containers)
      MK_TRY(container.project == in_.project.name ? add_container(container) : check_stranger(container));
    for (const Claim& claim : in_.claims) {
      if (!claim.volume.empty()) MK_TRY(add_volume(claim));
      if (is_here() && !claim.directory.empty() && !claim.exists) MK_TRY(check_directory(claim));
    }
    MK_TRY(check_copies_can_end());
    if (!out_.retired.empty() && !in_.options.takes_over)
      return conflict(
          fmt::format("the project's container {} runs in {}, or starts there at each boot. `mk compose up "
                      "--take-over` stops those containers and moves the project",
                      out_.retired.front()->name, out_.retired.front()->program));
    const auto copy = std::ranges::find(out_.transfers, Transfer::Action::kCopy, &Transfer::action);
    if (copy != out_.transfers.end() && !in_.options.takes_over)
      return conflict(
          fmt::format("Docker has data of the project in {}. --take-over copies it, and --leave-behind {} "
                      "starts without it",
                      copy->from, copy->name));
    MK_TRY(check_room());
    return std::move(out_);
  }

 private:
  bool is_here() const { return in_.home.site.is_this_machine; }
  bool can_read_docker() const { return is_here() && ::geteuid() == 0; }
  bool is_new() const { return !in_.home.volumes.contains(std::string(kAnonymousClaim)); }
  bool is_left(const std::string& name) const {
    return std::ranges::count(in_.options.left_behind, name) > 0;
  }

  // Each waiver concerns one thing, so that none loses more than its message has named.
  Result<void> refuse_unless_left(const std::string& name, const std::string& why) const {
    return is_left(name) ? ok()
                         : conflict(fmt::format("{}. To go on without it, add --leave-behind {}", why, name));
  }

  // Only a command on the node can ask its engines which directories and volumes they use.
  Result<void> check_engines_of_node() const {
    const auto may_be_shared = [this](const Claim& claim) {
      return (!claim.volume.empty() || !claim.directory.empty()) && (!claim.exists || !in_.is_running);
    };
    if (std::ranges::none_of(in_.claims, may_be_shared)) return ok();
    bool has_engine =
        std::ranges::any_of(in_.home.volumes, [](const auto& each) { return !each.second.records.empty(); });
    for (const char* path :
         {"/run/docker.pid", "/etc/docker/daemon.json", "/var/lib/docker/containers", "/var/snap/docker",
          "/var/lib/containers/storage/volumes", "/var/lib/containers/storage/overlay-containers"}) {
      MK_ASSIGN(const auto facts, in_.home.site.examine(path));
      has_engine |= facts.has_files;
    }
    if (!has_engine) return ok();
    return refuse_unless_left("docker",
                              "Docker or Podman on the node may have data of the project, or use its "
                              "directories; run the command there");
  }

  const DockerRecord* find_record(const std::string& claim, const std::string& path) const {
    const auto volume = in_.home.volumes.find(claim);
    if (volume == in_.home.volumes.end()) return nullptr;
    const auto record = std::ranges::find(volume->second.records, path, &DockerRecord::path);
    return record == volume->second.records.end() ? nullptr : &*record;
  }

  Result<void> add_container(const EngineContainer& container) {
    const auto service = std::ranges::find(in_.project.services, container.service, &Service::name);
    if (is_here() && is_live(container)) out_.retired.push_back(&container);
    if (service == in_.project.services.end()) {
      if (!is_here() || !container.is_running) return ok();
      if (container.service.empty())
        return conflict(
            fmt::format("`compose run` has started the container {}; let it end first", container.name));
      return refuse_unless_left(
          container.name,
          fmt::format("the container {} would be stopped, but the project has no such service; "
                      "give the -f and --profile that Compose had",
                      container.name));
    }
    const DockerRecord run = record_of_run(container);
    const DockerRecord* seen = find_record(std::string(kAnonymousClaim), run.path);
    const bool is_known =
        is_here() ? !is_live(container) && seen != nullptr && seen->state == run.state : !is_new();
    if (is_known) return ok();
    if (is_here() && !can_read_docker())
      return conflict(fmt::format(
          "{} has the project's container {}, which only root can move; run the command with sudo",
          container.program, container.name));
    if (is_here()) out_.arriving.push_back(&container);
    if (is_left(container.name)) return ok();
    MK_ASSIGN(const EngineImage image, inspect_image(container.program, container.image_id));
    if (is_here()) MK_TRY(check_settings(container, image, *service));
    if (is_here()) MK_TRY(add_image(container, *service));
    for (const EngineMount& mount : container.mounts) MK_TRY(add_mount(container, image, *service, mount));
    return ok();
  }

  Result<void> check_settings(const EngineContainer& container, const EngineImage& image,
                              const Service& service) const {
    for (const EngineContainer& other : in_.engines.containers) {
      const bool is_replica =
          &other != &container && other.project == container.project && other.service == container.service;
      if (is_replica && service.replicas <= 1 && !is_left(other.name))
        return refuse_unless_left(
            other.name, fmt::format("{}: the service has one container in the file, and {} is a second one",
                                    service.place, other.name));
    }
    const std::string other = other_setting(container, image, service);
    if (other.empty()) return ok();
    return refuse_unless_left(service.name + ":settings",
                              fmt::format("{}: unlike the file, the container {} has {}. Give the -f and the "
                                          "variables that Compose had; sudo drops those of your shell",
                                          service.place, container.name, other));
  }

  Result<void> add_image(const EngineContainer& container, const Service& service) {
    const bool is_updated =
        service.pull_policy == "Always" || (in_.options.pulls && service.pull_policy != "Never");
    if (is_updated || service.build || !names_same_image(container.image, service.image) ||
        service.image.find('@') != std::string::npos)
      return ok();
    std::vector<std::string> ids = in_.space.access.ids_of_image(container.image);
    for (const EngineContainer* model : out_.models)
      if (model->image == container.image) ids.push_back(model->image_id);
    if (ids.empty()) out_.models.push_back(&container);
    const auto is_same = [&container](const std::string& id) { return id.ends_with(container.image_id); };
    if (ids.empty() || std::ranges::any_of(ids, is_same)) return ok();
    return refuse_unless_left(
        service.image,
        fmt::format("{}: the container {} has run another {} than the node would, which may not "
                    "suit the data. Name the exact version in the file",
                    service.place, container.name, service.image));
  }

  // Compose may have had other files or other variables, and so other mounts.
  Result<void> add_mount(const EngineContainer& container, const EngineImage& image, const Service& service,
                         const EngineMount& mount) {
    const std::string name = fmt::format("{}:{}", service.name, mount.target);
    const auto own = std::ranges::find(service.mounts, mount.target, &Mount::target);
    const bool is_in_file = own != service.mounts.end();
    const bool is_anonymous =
        is_in_file ? own->kind == Mount::Kind::kAnonymous : image.volumes.contains(mount.target);
    if (is_anonymous && is_anonymous_volume(mount)) {
      if (service.replicas <= 1)
        return add_transfer({name, real_path(mount.source), std::string(kAnonymousClaim),
                             anonymous_path(service, mount.target)});
      if (names_in(mount.source).empty()) return ok();
      return refuse_unless_left(
          name, fmt::format("{}: replicas keep nothing in {}, and the container {} has files there",
                            service.place, mount.target, container.name));
    }
    if (!is_here() || (is_in_file && is_same_place(mount, *own))) return ok();
    return refuse_unless_left(
        name, fmt::format(
                  "{}: the container {} has {} at {}, and the file has something else there. Give the -f and "
                  "the variables that Compose had",
                  service.place, container.name,
                  mount.volume.empty() ? mount.source : "the volume " + mount.volume, mount.target));
  }

  // Other programs may share a directory with the project, as they could under Compose. A second copy of one
  // of its services must not.
  Result<void> check_stranger(const EngineContainer& container) const {
    if (!is_here()) return ok();
    if (is_new() && !container.directory.empty() &&
        real_path(container.directory) == real_path(in_.project.directory))
      MK_TRY(refuse_unless_left(
          container.project,
          fmt::format("Compose has run this directory as the project {0}; give -p {0} to move that",
                      container.project)));
    if (!is_live(container)) return ok();
    for (const EngineMount& used : container.mounts) {
      const std::string source = real_path(used.source);
      const auto is_its_volume = [&](const Claim& claim) {
        if (!claim.directory.empty()) return !claim.volume.empty() && claim.directory == source;
        const auto volume = in_.engines.volumes.find(claim.volume);
        if (claim.exists || volume == in_.engines.volumes.end()) return false;
        return claim.volume == used.volume || lies_within(source, real_path(volume->second.directory));
      };
      const auto is_its_twin = [&](const Service& service) { return is_twin(container, used, service); };
      const std::string why = fmt::format("the container {} in {} uses {} too; stop and remove it first",
                                          container.name, container.program, used.source);
      if (std::ranges::any_of(in_.claims, is_its_volume)) return conflict(why);
      if (std::ranges::any_of(in_.project.services, is_its_twin))
        MK_TRY(refuse_unless_left(container.name, why));
    }
    return ok();
  }

  bool is_twin(const EngineContainer& container, const EngineMount& used, const Service& service) const {
    const auto own = std::ranges::find(service.mounts, used.target, &Mount::target);
    if (own == service.mounts.end() || own->kind != Mount::Kind::kBind || own->is_read_only ||
        api::places::is_system_path(own->source))
      return false;
    const bool is_same_program =
        service.build ? container.service == service.name : names_same_image(container.image, service.image);
    return is_same_place(used, *own) && (is_same_program || lies_within(own->source, in_.project.directory));
  }

  Result<std::optional<EngineVolume>> find_volume(const Claim& claim) const {
    if (const auto known = in_.engines.volumes.find(claim.volume); known != in_.engines.volumes.end())
      return std::optional(known->second);
    if (claim.exists) return std::optional<EngineVolume>();
    // Docker may have been removed, or be on a node that this machine is not.
    MK_ASSIGN(const auto facts,
              in_.home.site.examine(fmt::format("/var/lib/docker/volumes/{}/_data", claim.volume)));
    return facts.has_files ? std::optional(EngineVolume{facts.real_path, true}) : std::nullopt;
  }

  Result<void> add_volume(const Claim& claim) {
    if (!claim.directory.empty() || (claim.exists && !is_here())) return ok();
    for (const char* store : {"docker", "containers/storage"})
      if (const std::string path =
              fmt::format("{}/.local/share/{}/volumes/{}", home_of_caller(), store, claim.volume);
          !claim.exists && file_exists(path))
        MK_TRY(refuse_unless_left(
            claim.volume,
            fmt::format("{}: {} belongs to a rootless engine, so its files have other owners. Copy them "
                        "out of a container into a bind mount",
                        claim.place, path)));
    MK_ASSIGN(const auto volume, find_volume(claim));
    const std::string own_claim = fmt::format(
        "Create the claim {}/{} first, for example with `mk volume adopt`", in_.space.name, claim.name);
    if (!volume && claim.is_external && !claim.exists)
      return refuse_unless_left(claim.volume, fmt::format("{}: the external volume {} does not exist. {}",
                                                          claim.place, claim.volume, own_claim));
    if (!volume || (!volume->is_plain && claim.exists)) return ok();
    if (!volume->is_plain)
      return refuse_unless_left(
          claim.volume,
          fmt::format("{}: Docker mounts the volume {} from elsewhere, so mk cannot copy it. {}", claim.place,
                      claim.volume, own_claim));
    if (!claim.exists) MK_TRY(check_not_copied_elsewhere(claim));
    return add_transfer({claim.volume, real_path(volume->directory), claim.name, ""});
  }

  Result<void> check_not_copied_elsewhere(const Claim& claim) const {
    MK_ASSIGN(const auto all, in_.space.list_everywhere(api::volume::kClaims));
    for (const api::Object& other : all)
      if (other.ns() != in_.space.name && other.annotation(kSourceAnnotation) == claim.volume)
        return refuse_unless_left(
            claim.volume,
            fmt::format("{}: the claim {} has the volume {} already, and projects cannot share a "
                        "volume; use a bind mount in both",
                        claim.place, other.key().str(), claim.volume));
    return ok();
  }

  // No pod has used the place of the copy, and no finished copy is there.
  bool is_vacant(const Transfer& transfer, const DockerRecord* record) const {
    const auto volume = in_.home.volumes.find(transfer.claim);
    if (volume == in_.home.volumes.end()) return true;
    if (volume->second.directory.empty()) return !volume->second.is_bound;
    const std::string target = path_from(volume->second.directory, transfer.sub_path);
    if (record == nullptr || !record->is_copying)
      return !file_exists(target) && !volume->second.has_lost_data;
    return std::ranges::all_of(names_in(target), [](const auto& name) { return name == ".mk-filling"; });
  }

  // The claim of the anonymous volumes also has those of other services.
  std::string way_to_vacate(const Transfer& transfer) const {
    const std::string& directory = in_.home.volumes.at(transfer.claim).directory;
    if (!transfer.sub_path.empty() && !directory.empty())
      return fmt::format("`mv {0} {0}.old`", path_from(directory, transfer.sub_path));
    return fmt::format("`kubectl -n {} delete pvc {}`, which moves mk's data to the trash", in_.space.name,
                       transfer.claim);
  }

  Result<void> add_transfer(Transfer transfer) {
    const DockerRecord* record = find_record(transfer.claim, transfer.sub_path);
    if (!can_read_docker()) {
      if (in_.is_running && in_.home.volumes.contains(transfer.claim)) return ok();
      return refuse_unless_left(transfer.name,
                                fmt::format("Docker has data of the project in {}. Only root on the "
                                            "node can copy it, so run the command there with sudo",
                                            transfer.from));
    }
    const bool is_unchanged = record != nullptr && record->state == state_of_tree(transfer.from);
    if (is_unchanged && !record->is_copying) return ok();
    if (record == nullptr && names_in(transfer.from).empty()) return ok();
    if (is_left(transfer.name)) transfer.action = Transfer::Action::kLeave;
    if (!is_unchanged && !is_vacant(transfer, record))
      MK_TRY(refuse_unless_left(
          transfer.name,
          fmt::format(
              "Docker has data in {} that the claim {} lacks, and mk does not choose between the two. To use "
              "Docker's, run `mk compose down` and {}",
              transfer.from, transfer.claim, way_to_vacate(transfer))));
    out_.transfers.push_back(std::move(transfer));
    return ok();
  }

  Result<void> check_copies_can_end() const {
    for (const Claim& claim : in_.claims) {
      if (!in_.home.volumes.contains(claim.name)) continue;
      for (const DockerRecord& record : in_.home.volumes.at(claim.name).records) {
        const auto ends_it = [&](const Transfer& each) {
          return each.claim == claim.name && each.sub_path == record.path;
        };
        if (record.is_copying && std::ranges::none_of(out_.transfers, ends_it))
          return conflict(
              fmt::format("the copy into the claim {} was interrupted; repeat the command as root on the "
                          "node while Docker has the "
                          "data, or delete that claim",
                          claim.name));
      }
    }
    return ok();
  }

  Result<void> check_directory(const Claim& claim) const {
    const std::string caller = home_of_caller();
    const bool is_in_home = !caller.empty() && lies_within(claim.directory, in_.project.home);
    const std::string theirs = path_from(caller, shown_from(in_.project.home, claim.directory));
    if (!claim.lacks_directory || !is_in_home || !file_exists(theirs)) return ok();
    return conflict(fmt::format(
        "{}: under sudo the path means {}, although {} exists; run `sudo HOME=$HOME mk compose up`",
        claim.place, claim.directory, theirs));
  }

  // The claims have no directories yet, so this measures the disk on which the node keeps them by default.
  Result<void> check_room() const {
    std::int64_t bytes = 0;
    for (const Transfer& transfer : out_.transfers)
      if (transfer.action == Transfer::Action::kCopy) bytes += host::disk_use(transfer.from).bytes;
    if (bytes == 0) return ok();
    auto fits =
        room_at(in_.options.storage_path, Reserve::kTrash).check("the copy of Docker's volumes", bytes);
    if (fits.ok()) return ok();
    return conflict(
        fits.error().message() +
        ". To do without a copy, move a volume's files to a directory, and mount that in the file");
  }

  const TakeoverInputs& in_;
  Takeover out_;
};

}  // namespace

Result<Takeover> plan_takeover(const TakeoverInputs& inputs) {
  return TakeoverPlanner(inputs).plan();
}

std::string state_of_tree(const std::string& directory) {
  std::pair<std::int64_t, std::int64_t> newest;
  std::int64_t entries = 0;
  const int failure =
      host::walk_tree(directory, [&](int /*parent*/, const char* /*name*/, const struct stat& info) {
        newest = std::max<decltype(newest)>(newest, {info.st_ctim.tv_sec, info.st_ctim.tv_nsec});
        ++entries;
      });
  return fmt::format("{}.{} {} {}", newest.first, newest.second, entries, failure);
}

DockerRecord record_of_run(const EngineContainer& container) {
  return {"/" + container.name, container.started, false};
}

Result<void> check_no_process_writes(const Project& project) {
  for (const Service& service : project.services)
    for (const Mount& mount : service.mounts) {
      const bool is_own_data = mount.kind == Mount::Kind::kBind && !mount.is_read_only &&
                               lies_within(mount.source, project.directory);
      if (const int process = is_own_data ? process_with_mount(mount.source, mount.target) : 0; process != 0)
        return conflict(
            fmt::format("{}: the process {} of a container outside mk uses {}; stop that container first",
                        mount.place, process, mount.source));
    }
  return ok();
}

}  // namespace mk::compose
