#include "objects/workload.h"

#include <fmt/core.h>

#include <algorithm>

#include "mk/api/editors/appsv1.h"
#include "mk/api/editors/batchv1.h"
#include "mk/api/record.h"
#include "mk/base/strings.h"
#include "mk/pki/sha256.h"

namespace mk::compose {
namespace {

namespace corev1 = api::corev1;
namespace docker = api::docker;

// Adds the volumes of one service to its pod.
class PodMounts {
 public:
  PodMounts(const Service& service, const api::Editor<corev1::PodSpec>& pod,
            const api::Editor<corev1::Container>& container)
      : options(service.options),
        files(service.secret_files),
        service_(service),
        pod_(pod),
        container_(container) {}

  docker::Options options;
  Values files;  // of the service's Secret

  void add(const Mount& mount, const Backing* backing) {
    using enum Mount::Kind;
    if (mount.kind == kFile) return add_copy(mount, {{"", {mount.source, (mount.mode & 0111) != 0}}});
    if (mount.kind == kTmpfs) return add_tmpfs(mount);
    if (mount.kind == kDevice) options.devices.push_back({mount.target, mount.options});
    if (mount.kind == kDevice) return add_host_path(mount, mount.source);
    if (mount.kind == kAnonymous) return add_anonymous(mount);
    if (backing->kind == Backing::Kind::kCopy) return add_copy(mount, backing->files);
    watch(*backing);
    if (backing->kind == Backing::Kind::kHostPath) return add_host_path(mount, backing->path);
    add_claim(mount, backing->claim, backing->path);
  }

  // Replicas cannot share the directory, so theirs are as temporary as those of any pod.
  void add_image_volumes() {
    Mount mount;
    mount.target = docker::kImageVolumesPath;
    add_claim(mount, std::string(kAnonymousClaim), service_.replicas > 1 ? "" : object_name(service_.name));
  }

 private:
  api::Editor<corev1::VolumeMount> attach(const Mount& mount, const std::string& volume,
                                          const std::string& sub_path) {
    const auto entry = container_.volume_mounts().append();
    entry.name().set(volume);
    entry.mount_path().set(mount.target);
    if (!sub_path.empty()) entry.sub_path().set(sub_path);
    if (mount.is_read_only) entry.read_only().set(true);
    return entry;
  }

  // The number keeps the name apart from those of the claims.
  std::pair<std::string, api::Editor<corev1::Volume>> own_volume(const Mount& mount) {
    const std::string name = fmt::format("{}--{}", object_name(mount.target), ++own_volumes_);
    const auto volume = pod_.volumes().append();
    volume.name().set(name);
    return {name, volume};
  }

  void add_claim(const Mount& mount, const std::string& claim, const std::string& sub_path) {
    if (claims_.insert(claim).second) {
      const auto volume = pod_.volumes().append();
      volume.name().set(claim);
      volume.persistent_volume_claim().claim_name().set(claim);
    }
    attach(mount, claim, sub_path);
    if (mount.is_filled) options.filled.push_back(mount.target);
  }

  void add_anonymous(const Mount& mount) {
    if (service_.replicas <= 1)
      return add_claim(mount, std::string(kAnonymousClaim), anonymous_path(service_, mount.target));
    const auto [name, volume] = own_volume(mount);
    volume.empty_dir().create();
    attach(mount, name, "");
    if (mount.is_filled) options.filled.push_back(mount.target);
  }

  void add_host_path(const Mount& mount, const std::string& path) {
    const auto [name, volume] = own_volume(mount);
    volume.host_path().path().set(path);
    const auto entry = attach(mount, name, "");
    if (mount.kind == Mount::Kind::kBind && !mount.options.empty())
      entry.mount_propagation().set_text(mount.options);
  }

  void add_tmpfs(const Mount& mount) {
    const auto [name, volume] = own_volume(mount);
    volume.empty_dir().medium().set_text("Memory");
    attach(mount, name, "");
    options.tmpfs.push_back({mount.target, mount.options});
  }

  void add_copy(const Mount& mount, const LocalFiles& copied) {
    const auto [name, volume] = own_volume(mount);
    volume.secret().secret_name().set(files_secret(service_));
    std::string key;
    for (const auto& [path, file] : copied) {
      key = fmt::format("{}-{}", object_name(path.empty() ? mount.target : path), files.size() + 1);
      files[key] = file.content;
      const auto item = volume.secret().items().append();
      item.key().set(key);
      item.path().set(path.empty() ? key : path);
      item.mode().set(file.is_program ? 0555 : 0444);
    }
    attach(mount, name, copied.contains("") ? key : "").read_only().set(true);
  }

  // The digest is in the Secret, because a short file could be guessed from it.
  void watch(const Backing& backing) {
    if (backing.files.empty()) return;
    for (const auto& [path, file] : backing.files)
      digest_.update(fmt::format("{}/{} {} {}", backing.path, path, file.content.size(), file.content));
    files["digest-of-mounted-files"] = digest_.hex();
  }

  const Service& service_;
  const api::Editor<corev1::PodSpec> pod_;
  const api::Editor<corev1::Container> container_;
  std::set<std::string> claims_;
  int own_volumes_ = 0;
  pki::Sha256 digest_;
};

Result<void> add_secret(const Project& project, const std::string& name, const Values& values, Unit& unit) {
  if (values.empty()) return ok();
  api::Draft<corev1::Secret> secret;
  secret.set_kind();
  set_identity(secret.metadata(), name, project, unit.service);
  std::size_t bytes = 0;
  for (const auto& [key, value] : values) {
    secret.data()[key].set(base64_encode(value));
    bytes += key.size() + value.size();
  }
  if (bytes > kFileBytesMax)
    return Error(Reason::kInvalid,
                 unit.service->place + ": the service's secrets and copied files exceed 1 MiB");
  unit.secrets.push_back(secret.finish());
  return ok();
}

void add_published_ports(const Service& service, const api::Editor<corev1::Container>& container) {
  for (const Port& port : service.ports) {
    if (port.published == 0) continue;
    const auto entry = container.ports().append();
    entry.container_port().set(port.target);
    entry.host_port().set(port.published);
    entry.protocol().set_text(port.protocol);
    if (!port.address.empty()) entry.host_ip().set(port.address);
  }
}

// Docker always runs the image's check, but its result matters only to those who wait for it.
bool runs_check_of_image(const Project& project, const Service& service) {
  if (service.health == Service::Health::kOfImage) return true;
  return service.health == Service::Health::kUnspecified &&
         project.is_awaited(service, Dependency::Condition::kHealthy);
}

api::Object deployment_of(const Project& project, const Service& service, corev1::PodTemplateSpec pod) {
  api::Draft<api::appsv1::Deployment> out;
  out.set_kind();
  set_identity(out.metadata(), object_name(service.name), project, &service);
  out.spec().replicas().set(service.replicas);
  out.spec().selector().match_labels()[kServiceLabel].set(object_name(service.name));
  // The old pod ends first, so two copies never share a volume or a port.
  out.spec().strategy().type().set_text("Recreate");
  out.spec().template_().set(pod);
  // The successor of a deleted or evicted pod waits too.
  if (service.replicas == 1) {
    const auto affinity = out.spec().template_().spec().affinity().pod_anti_affinity();
    const auto term = affinity.required_during_scheduling_ignored_during_execution().append();
    term.label_selector().match_labels()[kServiceLabel].set(object_name(service.name));
    term.topology_key().set("kubernetes.io/hostname");
  }
  return out.finish();
}

api::Object job_of(const Project& project, const Service& service, corev1::PodTemplateSpec pod) {
  api::Draft<api::batchv1::Job> out;
  out.set_kind();
  set_identity(out.metadata(), object_name(service.name), project, &service);
  const bool restarts = service.restart == Service::Restart::kOnFailure;
  out.spec().backoff_limit().set(restarts ? service.restarts_max : 0);
  out.spec().parallelism().set(service.replicas);
  out.spec().completions().set(service.replicas);
  out.spec().pod_replacement_policy().set_text("Failed");
  out.spec().template_().set(pod);
  out.spec().template_().spec().restart_policy().set_text(restarts ? "OnFailure" : "Never");
  return out.finish();
}

}  // namespace

void set_identity(const api::Editor<api::metav1::ObjectMeta>& metadata, const std::string& name,
                  const Project& project, const Service* service) {
  metadata.name().set(name);
  metadata.ns().set(object_name(project.name));
  metadata.labels()[kProjectLabel].set(project_label(project.name));
  if (service != nullptr) metadata.labels()[kServiceLabel].set(object_name(service->name));
}

std::string project_label(const std::string& project) {
  const bool is_valid = project.size() <= 63 && !project.ends_with('-') && !project.ends_with('_');
  return is_valid ? project : object_name(project);
}

std::string anonymous_path(const Service& service, std::string_view target) {
  return fmt::format("{}/{}", object_name(service.name), docker::image_volume_name(target));
}

Result<void> add_workload(const Project& project, const Storage& storage, Unit& unit) {
  const Service& service = *unit.service;
  api::Draft<corev1::PodTemplateSpec> pod;
  pod.spec().set(api::view_of<corev1::PodSpec>(service.pod));
  pod.metadata().labels()[kServiceLabel].set(object_name(service.name));
  for (const std::string& network : service.networks)
    pod.metadata().labels()[fmt::format("{}{}", kNetworkLabel, object_name(network))].set("true");
  Values files;
  pod.spec().containers().for_each(
      [&](corev1::Container /*before*/, const api::Editor<corev1::Container>& container) {
        container.image().set(service.image.empty() ? built_image_name(project, service) : service.image);
        add_published_ports(service, container);
        if (runs_check_of_image(project, service)) {
          container.readiness_probe().exec().command().append().set(docker::kImageHealthCheck);
          if (service.health == Service::Health::kUnspecified) {
            container.readiness_probe().period_seconds().set(30);
            container.readiness_probe().timeout_seconds().set(30);
          }
        }
        PodMounts mounts(service, pod.spec(), container);
        for (const Mount& mount : service.mounts) {
          const auto backing = storage.backings.find(&mount);
          mounts.add(mount, backing == storage.backings.end() ? nullptr : &backing->second);
        }
        mounts.add_image_volumes();
        pod.metadata().annotations()[docker::kOptions].set(api::to_json(api::record::encode(mounts.options)));
        files = std::move(mounts.files);
      });
  MK_TRY(add_secret(project, variables_secret(service), service.secret_variables, unit));
  MK_TRY(add_secret(project, files_secret(service), files, unit));
  const api::Object finished = pod.finish();
  const auto view = api::view_of<corev1::PodTemplateSpec>(finished);
  unit.workload = service.restart == Service::Restart::kAlways ? deployment_of(project, service, view)
                                                               : job_of(project, service, view);
  return ok();
}

}  // namespace mk::compose
