#include <fmt/core.h>
#include <sys/utsname.h>

#include <algorithm>

#include "cluster/arrival.h"
#include "cluster/rollout.h"
#include "mk/api/any_object.h"
#include "mk/api/editors/corev1.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"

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

// The server checks all objects before the first one changes. A Job is replaced, so it is checked as a new
// one.
Result<void> validate(const Space& space, const Manifests& manifests) {
  for (const Unit& unit : manifests.units)
    for (const api::Object& each : objects_of(unit)) {
      const auto renamed = [](auto& draft) {
        draft.metadata().name().erase();
        draft.metadata().generate_name().set("check-");
      };
      auto checked = each.kind() == "Job"
                         ? space.create(api::edited(api::AnyObject(each), renamed), Space::Effect::kDryRun)
                         : space.apply(each, Space::Effect::kDryRun);
      if (!checked.ok()) return std::move(checked).error().wrap(unit.service->place);
    }
  return ok();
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

// Returns the IDs of the images by the names of their services.
Result<Values> pull_images(const Space& space, const Project& project, const api::Object& node,
                           const UpOptions& options) {
  MK_ASSIGN(const api::Object account, space.find(api::resources::kServiceAccounts, "default"));
  api::Draft<api::corev1::Pod> pod;
  pod.metadata().ns().set(space.name);
  ImagePull pull{"", "", pod.finish(), {}};
  for (const auto reference : api::corev1::ServiceAccount(account).image_pull_secrets()) {
    MK_ASSIGN(const api::Object secret, space.find(api::resources::kSecrets, reference.name()));
    if (secret) pull.secrets.push_back(secret);
  }
  Values out, by_image;
  for (const Service& service : project.services) {
    pull.image = service.image;
    pull.policy = options.pulls && service.pull_policy != "Never" ? "Always" : service.pull_policy;
    if (!by_image.contains(pull.image) && service.replicas > 0) {
      auto id = space.access.pull_image(std::string(node.name()), pull);
      if (!id.ok())
        return Error(id.error().reason(), fmt::format("{}: the node cannot pull {}: {}\n`docker save IMAGE | "
                                                      "mk images push -` sends an image of this machine.",
                                                      service.place, pull.image, id.error().message()));
      by_image[pull.image] = std::move(*id);
    }
    out[service.name] = service.replicas > 0 ? by_image[pull.image] : "";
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
  MK_TRY(check_namespace(space, project));
  MK_ASSIGN(const Home home, find_home(space, options.node));
  MK_ASSIGN(Manifests manifests, make_manifests(project, home.site));
  std::ranges::for_each(manifests.notes, access.note);
  MK_ASSIGN(const auto present, space.service_objects());
  MK_ASSIGN(const auto leftovers, find_leftovers(space, project, manifests, present));
  MK_ASSIGN(const Engines engines, survey_engines());
  const std::vector<Claim> claims = manifests.claims;
  const ArrivalInputs inputs{space, project, home, engines, options, claims};
  MK_ASSIGN(const Arrival arrival, plan_arrival(inputs));
  MK_TRY(space.apply(manifests.space, Space::Effect::kStored));
  MK_TRY(validate(space, manifests));

  // The images come first, so that a failure leaves the old containers running.
  MK_TRY(build_images(access, engines, options, project));
  for (const EngineContainer* container : arrival.models) MK_TRY(carry_over_image(access, *container));
  MK_ASSIGN(Values image_ids, pull_images(space, project, home.node, options));
  MK_ASSIGN(manifests, make_manifests(project, home.site));

  MK_TRY(arrive(inputs, arrival));
  // A service that was renamed must end before its successor starts on the same volume.
  MK_TRY(space.remove(leftovers));
  for (const api::Object& each : leftovers)
    if (is_workload(each)) access.say(fmt::format("{}: removed", each.name()));
  MK_TRY(roll_out({space, project, present, std::move(image_ids), origin_of(project), options.timeout},
                  manifests));
  access.say(
      fmt::format("The project runs in the namespace {}, on the node {}.", space.name, home.node.name()));
  say_addresses(access, project, home.node);
  return ok();
}

}  // namespace mk::compose
