#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>

#include "cluster/arrival.h"
#include "cluster/progress.h"
#include "cluster/rollout.h"
#include "mk/api/any_object.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/volume_matching.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/sys_error.h"
#include "mk/base/unique_fd.h"

namespace mk::compose {
namespace {

std::vector<api::Object> objects_of(const Unit& unit) {
  std::vector<api::Object> out = unit.network;
  out.insert(out.end(), unit.secrets.begin(), unit.secrets.end());
  out.push_back(unit.workload);
  return out;
}

Result<void> check_namespace(const Space& space, const Project& project) {
  MK_ASSIGN(const api::Object found, space.find(api::resources::kNamespaces, space.name));
  const bool is_of_other = found && found.find_label(kProjectLabel) && !space.is_ours(found);
  if (space.name.starts_with("kube-") || is_of_other)
    return Error(
        Reason::kConflict,
        fmt::format("the namespace {} does not belong to the project {}; choose another name with -p",
                    space.name, project.name));
  return ok();
}

std::string origin_of(const Project& project) {
  utsname machine{};
  ::uname(&machine);
  return fmt::format("{}:{}", machine.nodename, real_path(project.directory));
}

// The project's objects that it no longer has. Those of the services of other profiles stay.
Result<std::vector<api::Object>> find_leftovers(const Space& space, const Project& project,
                                                const Manifests& manifests,
                                                const std::vector<api::Object>& present) {
  std::set<std::string, std::less<>> wanted, services, inactive;
  for (const Unit& unit : manifests.units) {
    services.emplace(unit.workload.name());
    for (const api::Object& each : objects_of(unit)) wanted.insert(title_of(each));
  }
  for (const std::string& name : project.inactive) inactive.insert(object_name(name));
  std::vector<api::Object> out;
  for (const api::Object& each : present) {
    const bool is_wanted = wanted.contains(title_of(each));
    if (is_wanted && !space.is_ours(each))
      return Error(Reason::kConflict, fmt::format("the namespace {} has {}, which is not of the project; "
                                                  "delete it, or choose another name with -p",
                                                  space.name, title_of(each)));
    if (is_wanted || !space.is_ours(each) || inactive.contains(each.label(kServiceLabel))) continue;
    // Two applications may lie in directories of the same name.
    const std::string_view origin = each.annotation(kOriginAnnotation);
    if (!origin.empty() && origin != origin_of(project) && !services.contains(each.name()))
      return Error(
          Reason::kConflict,
          fmt::format(
              "this would remove the service {} of the project {} in {}. Choose another name with -p, "
              "or run `mk compose down` first if it is the same project",
              each.name(), project.name, origin));
    out.push_back(each);
  }
  return out;
}

// A claim that `up` has not created may be another application's. The owner gives one to the project by
// adopting a directory with it, or by calling the volume external.
Result<void> check_claims(const Space& space, const std::vector<Claim>& claims) {
  for (const Claim& claim : claims) {
    MK_ASSIGN(const api::Object found, space.find(api::volume::kClaims, claim.name));
    if (!found || space.is_ours(found)) continue;
    MK_ASSIGN(const auto strangers, space.list(api::resources::kPods, fmt::format("!{}", kServiceLabel)));
    const auto mounts_it = [&claim](const api::Object& pod) {
      return std::ranges::any_of(api::corev1::Pod(pod).spec().volumes(), [&claim](auto each) {
        return each.persistent_volume_claim().claim_name() == claim.name;
      });
    };
    const bool is_given = claim.is_external || (claim.exists && !claim.directory.empty());
    if (!is_given || std::ranges::any_of(strangers, mounts_it))
      return Error(
          Reason::kConflict,
          fmt::format(
              "the claim {}/{} is not of the project; choose another name with -p. To use it, stop its other "
              "pods, and mark the volume as `external`",
              space.name, claim.name));
  }
  return ok();
}

// A Job is deleted before it changes, so it is checked as a new one.
Result<api::Object> dry_run(const Space& space, const api::Object& object) {
  if (!is_workload(object)) return space.apply(object, Space::Effect::kDryRun);
  if (object.kind() != "Job") return space.put_workload(object, Space::Effect::kDryRun);
  const auto renamed = [](auto& draft) {
    draft.metadata().name().erase();
    draft.metadata().generate_name().set("check-");
  };
  return space.create(api::edited(api::AnyObject(object), renamed), Space::Effect::kDryRun);
}

// The server checks all objects before the first one changes.
Result<void> validate(const Space& space, const Manifests& manifests) {
  for (const Unit& unit : manifests.units)
    for (const api::Object& each : objects_of(unit))
      if (auto checked = dry_run(space, each); !checked.ok())
        return std::move(checked).error().wrap(unit.service->place);
  return ok();
}

// A checkout may lack its .env, and the Secret may then have the only copy of a password.
Result<void> check_no_value_is_blanked(const Space& space, const Project& project) {
  if (project.unset_variables.empty()) return ok();
  const std::string unset = join({project.unset_variables.begin(), project.unset_variables.end()}, ", ");
  for (const Service& service : project.services) {
    MK_ASSIGN(const api::Object present, space.find(api::resources::kSecrets, variables_secret(service)));
    for (const auto& [name, before] : values_of_secret(present))
      if (!before.empty() && service.environment.contains(name) && service.environment.at(name).empty())
        return Error(Reason::kConflict,
                     fmt::format("{}: this would erase {} in {}. Set {} in .env, if only to nothing",
                                 service.place, name, title_of(present), unset));
  }
  return ok();
}

// Only root copies Docker's volumes, and two commands must not copy the same one.
Result<UniqueFd> lock_project(const Space& space) {
  if (::geteuid() != 0) return UniqueFd();
  const std::string path = fmt::format("/run/mk-compose-{}.lock", space.name);
  UniqueFd file(sys::open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!file) return sys_error("create", path);
  if (::flock(file.get(), LOCK_EX | LOCK_NB) != 0)
    return Error(Reason::kConflict, "another `mk compose up` works on the project; let it end first");
  return file;
}

// Other services may name the image that one of them builds.
Result<void> build_images(const Access& access, const Engines& engines, const UpOptions& options,
                          Project& project) {
  Values built;
  for (Service& service : project.services) {
    if (!service.build) continue;
    const std::string written = service.image;
    if (!built.contains(written)) {
      MK_ASSIGN(service.image, provide_image(access, engines, project, service, options.builds));
    }
    if (!written.empty()) built.emplace(written, service.image);
  }
  for (Service& service : project.services)
    if (const auto found = built.find(service.image); found != built.end()) service.image = found->second;
  return ok();
}

// A tag may move, so a service keeps the digest that it has until an update is asked for.
std::string image_in_force(const Service& service, const std::vector<api::Object>& present) {
  for (const api::Object& each : present) {
    if (!is_workload(each) || each.name() != object_name(service.name)) continue;
    const std::string_view image = pod_of_workload(each).spec().containers().front().image();
    if (image.starts_with(service.image + "@")) return std::string(image);
  }
  return service.image;
}

// Adds the digests to the project's images, and returns their IDs by the names of the services.
Result<Values> pull_images(const Space& space, Project& project, const std::vector<api::Object>& present,
                           const api::Object& node, const UpOptions& options) {
  MK_ASSIGN(const api::Object account, space.find(api::resources::kServiceAccounts, "default"));
  api::Draft<api::corev1::Pod> pod;
  pod.metadata().ns().set(space.name);
  ImagePull pull{"", "", pod.finish(), {}};
  for (const auto reference : api::corev1::ServiceAccount(account).image_pull_secrets()) {
    MK_ASSIGN(const api::Object secret, space.find(api::resources::kSecrets, reference.name()));
    if (secret) pull.secrets.push_back(secret);
  }
  Values out;
  std::map<std::string, PulledImage> known;
  for (Service& service : project.services) {
    out[service.name] = "";
    if (service.replicas == 0) continue;
    pull.policy = options.pulls && service.pull_policy != "Never" ? "Always" : service.pull_policy;
    pull.image = pull.policy == "Always" ? service.image : image_in_force(service, present);
    const std::string key = pull.policy + " " + pull.image;
    if (!known.contains(key)) {
      auto pulled = space.access.pull_image(std::string(node.name()), pull);
      if (!pulled.ok())
        return Error(pulled.error().reason(),
                     fmt::format("{}: the node cannot pull {}: {}\n`docker save IMAGE | mk images push -` "
                                 "sends an image of this machine.",
                                 service.place, pull.image, pulled.error().message()));
      known[key] = std::move(*pulled);
    }
    const auto& [id, digest] = known[key];
    out[service.name] = id;
    service.image =
        digest.empty() || pull.image.find('@') != std::string::npos ? pull.image : pull.image + "@" + digest;
  }
  return out;
}

void say_addresses(const Access& access, const Project& project, const api::Object& node) {
  const auto is_internal = [](auto each) { return each.type().text() == "InternalIP"; };
  const std::string everywhere(api::corev1::Node(node).status().addresses().find_if(is_internal).address());
  constexpr std::size_t kShownMax = 8;
  for (const Service& service : project.services) {
    std::vector<std::string> addresses;
    for (const Port& port : service.ports) {
      const std::string& host = port.address.empty() ? everywhere : port.address;
      if (port.published == 0) continue;
      addresses.push_back(
          fmt::format("{}:{}{}", host.find(':') == std::string::npos ? host : "[" + host + "]",
                      port.published, port.protocol == "TCP" ? "" : "/" + to_lower(port.protocol)));
    }
    if (addresses.size() > kShownMax) {
      addresses[kShownMax] = fmt::format("and {} more", addresses.size() - kShownMax);
      addresses.resize(kShownMax + 1);
    }
    if (service.has_host_network) addresses = {everywhere + ", at its own ports"};
    if (!addresses.empty()) access.say(fmt::format("{} answers at {}", service.name, join(addresses, ", ")));
  }
}

}  // namespace

Result<void> bring_up(const Access& access, Project project, const UpOptions& options) {
  const Space space(access, project.name);
  MK_ASSIGN(const UniqueFd lock, lock_project(space));
  MK_TRY(check_namespace(space, project));
  MK_ASSIGN(const Home home, find_home(space, options.node));
  MK_ASSIGN(Manifests manifests, make_manifests(project, home.site));
  std::ranges::for_each(manifests.notes, access.note);
  MK_ASSIGN(const auto present, space.service_objects());
  MK_ASSIGN(const auto leftovers, find_leftovers(space, project, manifests, present));
  MK_ASSIGN(const Engines engines, survey_engines());
  const std::vector<Claim> claims = manifests.claims;
  MK_TRY(check_claims(space, claims));
  const bool is_running = std::ranges::any_of(
      present, [&space](const api::Object& each) { return is_workload(each) && space.is_ours(each); });
  const Project as_written = project;  // The images get digests below.
  const TakeoverInputs inputs{space, as_written, home, engines, options, claims, is_running};
  MK_ASSIGN(const Takeover takeover, plan_takeover(inputs));
  MK_TRY(space.apply(manifests.space, Space::Effect::kStored));
  MK_TRY(validate(space, manifests));
  MK_TRY(check_no_value_is_blanked(space, project));

  // The images come first, so that a failure leaves the old containers running.
  MK_TRY(build_images(access, engines, options, project));
  for (const EngineContainer* container : takeover.models) MK_TRY(carry_over_image(access, *container));
  MK_ASSIGN(Values image_ids, pull_images(space, project, present, home.node, options));
  MK_ASSIGN(manifests, make_manifests(project, home.site));

  Result<void> done = arrive(inputs, takeover);
  // A service that was renamed must end before its successor starts on the same volume. An old pod needs its
  // Secrets until it is replaced.
  std::vector<api::Object> early, late;
  for (const api::Object& each : leftovers) (each.kind() == "Secret" ? late : early).push_back(each);
  if (done.ok()) done = space.remove(early);
  if (done.ok())
    done = roll_out({space, project, present, std::move(image_ids), origin_of(project), options.timeout},
                    manifests);
  if (!done.ok() && !takeover.retired.empty())
    return Error(done.error().reason(), done.error().message() +
                                            "\nDocker's containers are stopped. To go back, run `mk compose "
                                            "down` and `docker compose start`.");
  MK_TRY(done);
  MK_TRY(space.remove(late));
  access.say(
      fmt::format("The project runs in the namespace {}, on the node {}.", space.name, home.node.name()));
  say_addresses(access, project, home.node);
  return ok();
}

}  // namespace mk::compose
