#include "cluster/arrival.h"

#include <fmt/core.h>
#include <pwd.h>
#include <unistd.h>

#include <algorithm>

#include "file/tree.h"
#include "mk/api/any_object.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/volume_matching.h"
#include "mk/base/disk_space.h"
#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/host/copy_tree.h"
#include "mk/host/disk_use.h"
#include "mk/volumes/placement.h"

namespace mk::compose {
namespace {

namespace corev1 = api::corev1;
using api::volume::kClaims;

Error conflict(std::string why) {
  return {Reason::kConflict, std::move(why)};
}

// The home directory of the user who has called sudo, or "".
std::string home_of_caller() {
  const char* name = std::getenv("SUDO_USER");
  const passwd* user = name == nullptr ? nullptr : ::getpwnam(name);
  return user == nullptr ? "" : user->pw_dir;
}

class ArrivalPlanner {
 public:
  explicit ArrivalPlanner(const ArrivalInputs& inputs) : in_(inputs) {}

  Result<Arrival> plan() {
    const bool has_new_claims = !std::ranges::all_of(in_.claims, &Claim::exists);
    if (has_new_claims && is_here() && !in_.engines.failure.empty())
      return conflict(in_.engines.failure +
                      "\nmk must know whether the project runs there, so run the command as root, or repair "
                      "that program");
    for (const EngineContainer& container : in_.engines.containers)
      if (container.project == in_.project.name) MK_TRY(add_container(container));
    for (const Claim& claim : in_.claims) {
      if (claim.is_volume()) MK_TRY(claim.exists ? check_copy_is_newest(claim) : add_volume(claim));
      if (!claim.directory.empty() && !claim.exists) MK_TRY(check_directory(claim));
    }
    if (in_.options.starts_empty) out_.copies.clear();
    if (!out_.copies.empty() && (!is_here() || ::geteuid() != 0))
      return conflict(fmt::format(
          "Docker has data of the project in {}. Only root on the node can copy it, so run the command "
          "there with sudo. --start-empty does without that data",
          out_.copies.front().from));
    if (!out_.retired.empty() && !in_.options.takes_over)
      return conflict(
          fmt::format("the project's container {} runs in {}, or starts there at each boot. `mk compose up "
                      "--take-over` stops those containers and moves the project",
                      out_.retired.front()->name, out_.retired.front()->program));
    MK_TRY(check_room());
    return std::move(out_);
  }

 private:
  bool is_here() const { return in_.home.site.is_this_machine; }
  bool is_first_run() const { return !std::ranges::find(in_.claims, kAnonymousClaim, &Claim::name)->exists; }

  Result<void> add_container(const EngineContainer& container) {
    if (is_here() && (container.is_running || container.returns_at_boot)) out_.retired.push_back(&container);
    const auto service = std::ranges::find(in_.project.services, container.service, &Service::name);
    if (service == in_.project.services.end() || !is_first_run()) return ok();
    if (is_here() && ::geteuid() == 0 && !service->build && names_same_image(container.image, service->image))
      out_.models.push_back(&container);
    for (const EngineMount& mount : container.mounts) {
      const auto own = std::ranges::find(service->mounts, mount.target, &Mount::target);
      const bool is_anonymous = own == service->mounts.end() || own->kind == Mount::Kind::kAnonymous;
      if (is_anonymous && !mount.volume.empty() && service->replicas == 1 && may_have_files(mount.source))
        out_.copies.push_back(
            {mount.source, std::string(kAnonymousClaim), anonymous_path(*service, mount.target)});
      if (!is_anonymous && is_here() && !in_.options.starts_empty)
        MK_TRY(check_same_data(container, mount, *own));
    }
    return ok();
  }

  // Podman adds the registry and the tag to a name.
  static bool names_same_image(std::string_view used, const std::string& wanted) {
    const bool has_tag = wanted.substr(wanted.rfind('/') + 1).find(':') != std::string::npos;
    const std::string tagged = has_tag ? wanted : wanted + ":latest";
    return used == wanted || used == tagged || used.ends_with("/" + tagged);
  }

  static bool may_have_files(const std::string& directory) {
    return ::geteuid() != 0 || !names_in(directory).empty();
  }

  // Another shell may have given Compose other variables, and so other paths.
  static Result<void> check_same_data(const EngineContainer& container, const EngineMount& used,
                                      const Mount& wanted) {
    const bool is_other_path = wanted.kind == Mount::Kind::kBind && used.volume.empty() &&
                               real_path(used.source) != real_path(wanted.source);
    const bool is_other_volume = wanted.kind == Mount::Kind::kVolume && used.volume != wanted.source;
    if (!is_other_path && !is_other_volume) return ok();
    return conflict(fmt::format(
        "{}: the container {} has {} at {}, but the file now means {}. Give the command the variables "
        "that Compose had, or add --start-empty",
        wanted.place, container.name, used.volume.empty() ? used.source : used.volume, used.target,
        wanted.source));
  }

  Result<std::string> directory_of_volume(const std::string& name) const {
    if (const auto known = in_.engines.volumes.find(name); known != in_.engines.volumes.end())
      return known->second;
    // Docker may be stopped or removed, or be on a node that this machine is not.
    MK_ASSIGN(const auto facts, in_.home.site.examine(fmt::format("/var/lib/docker/volumes/{}/_data", name)));
    return facts.has_files ? facts.real_path : "";
  }

  Result<void> add_volume(const Claim& claim) {
    if (in_.options.starts_empty) return ok();
    for (const char* store : {"docker", "containers/storage"})
      if (const std::string path =
              fmt::format("{}/.local/share/{}/volumes/{}", home_of_caller(), store, claim.source);
          file_exists(path))
        return conflict(fmt::format(
            "{}: the volume belongs to a rootless engine, whose files have other owners: {}. Copy them "
            "out of a container into a bind mount, or add --start-empty",
            claim.place, path));
    MK_ASSIGN(const std::string directory, directory_of_volume(claim.source));
    if (directory.empty() && claim.is_external)
      return conflict(fmt::format(
          "{}: the external volume {} does not exist. Create the claim {}/{}, or add --start-empty",
          claim.place, claim.source, in_.space.name, claim.name));
    if (directory.empty()) return ok();
    for (const EngineContainer& container : in_.engines.containers)
      if (container.is_running && container.project != in_.project.name && uses(container, claim))
        return conflict(fmt::format("{}: the container {} uses the volume {}; stop it first", claim.place,
                                    container.name, claim.source));
    MK_ASSIGN(const auto all, in_.space.list_everywhere(kClaims));
    for (const api::Object& other : all)
      if (other.ns() != in_.space.name && other.annotation(kSourceAnnotation) == claim.source)
        return conflict(fmt::format(
            "{}: the claim {} has the volume {} already, and projects cannot share a volume; use a bind "
            "mount in both",
            claim.place, other.key().str(), claim.source));
    out_.copies.push_back({directory, claim.name, ""});
    return ok();
  }

  static bool uses(const EngineContainer& container, const Claim& claim) {
    return std::ranges::count(container.mounts, claim.source, &EngineMount::volume) > 0;
  }

  // The owner may have gone back to Compose, and then both copies have changed.
  Result<void> check_copy_is_newest(const Claim& claim) const {
    for (const EngineContainer& container : in_.engines.containers) {
      if (!is_here() || container.project != in_.project.name || !uses(container, claim)) continue;
      MK_ASSIGN(const api::Object object, in_.space.find(kClaims, claim.name));
      const auto created = rt::parse_time(api::metadata_of(object).creation_timestamp());
      if (!created || container.started <= *created + std::chrono::seconds(1)) continue;
      return conflict(fmt::format(
          "the container {0} has run since the volume {1} was copied. To copy Docker's data again, run `mk "
          "compose down` and `kubectl -n {2} delete pvc {3} {4}`. To keep mk's data, run `docker compose "
          "down`",
          container.name, claim.source, in_.space.name, claim.name, kAnonymousClaim));
    }
    return ok();
  }

  Result<void> check_directory(const Claim& claim) const {
    if (!is_here()) {
      MK_ASSIGN(const auto docker, in_.home.site.examine("/var/lib/docker/containers"));
      if (!docker.has_files) return ok();
      return conflict(fmt::format("{}: a container of Docker on the node may use {}; run the command there",
                                  claim.place, claim.directory));
    }
    const std::string caller = home_of_caller();
    const bool is_in_home = !caller.empty() && api::places::lies_within(claim.directory, in_.project.home);
    const std::string theirs = path_from(caller, shown_from(in_.project.home, claim.directory));
    if (!claim.lacks_directory || !is_in_home || !file_exists(theirs)) return ok();
    return conflict(fmt::format(
        "{}: under sudo the path means {}, although {} exists; run `sudo HOME=$HOME mk compose up`",
        claim.place, claim.directory, theirs));
  }

  // The claims have no directories yet, so this measures the disk on which the node keeps them by default.
  Result<void> check_room() const {
    std::int64_t bytes = 0;
    for (const VolumeCopy& copy : out_.copies) bytes += host::disk_use(copy.from).bytes;
    if (bytes == 0) return ok();
    auto fits =
        room_at(in_.options.storage_path, Reserve::kTrash).check("the copy of Docker's volumes", bytes);
    if (fits.ok()) return ok();
    return conflict(
        fits.error().message() +
        ". To use a volume in place, give its directory to the claim with `mk volume adopt` first");
  }

  const ArrivalInputs& in_;
  Arrival out_;
};

// A rootless engine, or Compose under another project's name, is found only by its processes.
Result<void> check_unused(const ArrivalInputs& in) {
  if (!in.home.site.is_this_machine) return ok();
  for (const Service& service : in.project.services)
    for (const Mount& mount : service.mounts) {
      const bool is_own_data = mount.kind == Mount::Kind::kBind && !mount.is_read_only &&
                               api::places::lies_within(mount.source, in.project.directory);
      if (const int process = is_own_data ? process_with_mount(mount.source, mount.target) : 0; process != 0)
        return conflict(
            fmt::format("{}: the process {} of a container outside mk uses {}; stop that container first",
                        mount.place, process, mount.source));
    }
  return ok();
}

// Returns the directory of the claim's volume, once its node has created it.
Result<std::string> await_directory(const Space& space, const std::string& name) {
  for (Pause pause; pause.elapsed() < std::chrono::minutes(1); pause()) {
    MK_ASSIGN(const api::Object claim, space.find(kClaims, name));
    MK_ASSIGN(const api::Object volume, volume_of(space, claim));
    if (!volume) continue;
    if (volume.annotation(api::volume::kLocalPathData) == api::volume::kDataPresent)
      return volumes::directory_of(volume);
    if (!volume.find_annotation(api::places::kCreateDirectory))
      MK_TRY(space.annotate(volume, api::places::kCreateDirectory, "true"));
  }
  return Error(Reason::kTimeout,
               fmt::format("the claim {}/{} gets no directory; run `mk doctor`", space.name, name));
}

Result<void> copy_volume(const Space& space, const VolumeCopy& copy) {
  MK_ASSIGN(const std::string directory, await_directory(space, copy.claim));
  space.access.say(fmt::format("copying {} into the claim {}", copy.from, copy.claim));
  const std::string target = path_from(directory, copy.sub_path);
  MK_TRY(make_dirs(target));
  return host::fill_if_empty(copy.from, target);
}

Result<void> create_claim(const ArrivalInputs& in, const Claim& claim,
                          const std::vector<VolumeCopy>& copies) {
  const std::string node(in.home.node.name());
  const bool is_copy = std::ranges::count(copies, claim.name, &VolumeCopy::claim) > 0;
  MK_ASSIGN(api::Object object, in.space.find(kClaims, claim.name));
  if (!object) {
    const api::Object plain = claim_object(in.project, claim);
    api::Draft<corev1::PersistentVolumeClaim> draft(plain);
    if (claim.directory.empty()) draft.metadata().annotations()[api::volume::kSelectedNode].set(node);
    if (is_copy) draft.metadata().annotations()[kAwaitsCopy].set("true");
    MK_ASSIGN(object, in.space.create(draft.finish(), Space::Effect::kStored));
  }
  if (claim.lacks_directory) MK_TRY(make_dirs(claim.directory));
  if (!claim.directory.empty()) {
    MK_TRY(in.space.access.run_job(
        "adopt",
        {{"namespace", in.space.name}, {"claim", claim.name}, {"node", node}, {"path", claim.directory}}));
    in.space.access.say(fmt::format("the claim {} has the directory {}", claim.name, claim.directory));
  }
  for (const VolumeCopy& copy : copies)
    if (copy.claim == claim.name) MK_TRY(copy_volume(in.space, copy));
  return object.find_annotation(kAwaitsCopy) ? in.space.annotate(object, kAwaitsCopy, std::nullopt) : ok();
}

}  // namespace

Result<Arrival> plan_arrival(const ArrivalInputs& inputs) {
  return ArrivalPlanner(inputs).plan();
}

Result<void> arrive(const ArrivalInputs& inputs, const Arrival& arrival) {
  // Compose stops a service before those that it depends on.
  std::vector<const EngineContainer*> retired = arrival.retired;
  std::ranges::sort(retired, std::greater(), [&inputs](const EngineContainer* each) {
    return std::ranges::find(inputs.project.services, each->service, &Service::name);
  });
  for (const EngineContainer* container : retired) {
    inputs.space.access.say(
        fmt::format("stopping the container {} in {}", container->name, container->program));
    MK_TRY(retire(*container));
  }
  MK_TRY(check_unused(inputs));
  for (const Claim& claim : inputs.claims)
    if (!claim.exists) MK_TRY(create_claim(inputs, claim, arrival.copies));
  return ok();
}

}  // namespace mk::compose
