#include "cluster/engine.h"

#include <fmt/core.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/sys_error.h"
#include "mk/rt/process.h"

namespace mk::compose {
namespace {

constexpr Limit kEngineOutput{"the output of Docker or Podman", 64 * limits::kMiB, 4'000'000};

Result<std::string> ask_engine(std::vector<std::string> words,
                               rt::Duration timeout = std::chrono::minutes(1)) {
  const std::string title = fmt::format("`{} {}` has failed", words[0], words[1]);
  rt::Command command(std::move(words));
  command.timeout = timeout;
  command.output_max = kEngineOutput.bytes;
  MK_ASSIGN(rt::ProcessResult result, rt::run_process_blocking(command));
  if (!result.success())
    return Error(Reason::kInternalError,
                 fmt::format("{}: {}", title, result.timed_out ? "it does not answer" : trim(result.err)));
  return std::move(result.out);
}

// Runs `inspect` on everything that `list` prints.
Result<api::JsonArray> inspect_all(const std::vector<std::string>& list, std::vector<std::string> inspect) {
  MK_ASSIGN(const std::string listed, ask_engine(list));
  if (trim(listed).empty()) return api::JsonArray();
  for (const std::string_view id : split(trim(listed), '\n')) inspect.emplace_back(id);
  MK_ASSIGN(const std::string text, ask_engine(std::move(inspect)));
  MK_ASSIGN(const api::Json parsed, api::parse_json(text, {kEngineOutput, ""}));
  return parsed.is_array() ? parsed.get_array() : api::JsonArray();
}

EngineContainer container_of(const std::string& program, const api::Json& json) {
  const auto label = [&json](std::string_view key) {
    const api::Json* value = api::object(json, "Config.Labels").if_contains(key);
    return value != nullptr && value->is_string() ? std::string(value->get_string()) : "";
  };
  EngineContainer out{program,
                      std::string(api::str(json, "Id")),
                      replace_all(std::string(api::str(json, "Name")), "/", ""),
                      label("com.docker.compose.project"),
                      label("com.docker.compose.service"),
                      label("com.docker.compose.project.working_dir"),
                      std::string(api::str(json, "Config.Image")),
                      std::string(api::str(json, "Image")),
                      api::flag(json, "State.Running") || api::flag(json, "State.Paused")};
  const std::string_view policy = api::str(json, "HostConfig.RestartPolicy.Name");
  if (policy == "always") out.resting_policy = "unless-stopped";
  // A stop counts as a failure if the program does not exit with 0.
  if (policy == "on-failure" && (out.is_running || api::num(json, "State.ExitCode") != 0))
    out.resting_policy = "no";
  out.started = api::str(json, "State.StartedAt");
  out.words = api::strings(json, "Args");
  out.words.emplace(out.words.begin(), api::str(json, "Path"));
  out.variables = api::strings(json, "Config.Env");
  // `docker compose run` leaves containers that are not the service's.
  if (label("com.docker.compose.oneoff") == "True") out.service.clear();
  for (const api::Json& mount : api::list(json, "Mounts")) {
    const std::string_view type = api::str(mount, "Type");
    if (type != "volume" && type != "bind") continue;
    out.mounts.push_back({std::string(type == "volume" ? api::str(mount, "Name") : ""),
                          std::string(api::str(mount, "Source")),
                          api::places::normal_path(api::str(mount, "Destination"))});
  }
  return out;
}

Result<void> survey_engine(const std::string& program, Engines& out) {
  MK_ASSIGN(const auto containers,
            inspect_all({program, "ps", "--all", "--quiet"}, {program, "container", "inspect"}));
  MK_ASSIGN(const auto volumes,
            inspect_all({program, "volume", "ls", "--quiet"}, {program, "volume", "inspect"}));
  out.programs.push_back(program);
  Values bound;  // the directories that volumes bind
  for (const api::Json& each : volumes) {
    const std::string name(api::str(each, "Name"));
    const bool is_plain = api::str(each, "Driver") == "local" && api::object(each, "Options").empty();
    out.volumes[name] = {std::string(api::str(each, "Mountpoint")), is_plain};
    if (api::str(each, "Options.o").find("bind") != std::string_view::npos)
      bound[name] = api::str(each, "Options.device");
  }
  for (const api::Json& each : containers) {
    EngineContainer container = container_of(program, each);
    for (EngineMount& mount : container.mounts)
      if (bound.contains(mount.volume)) mount.source = bound[mount.volume];
    // The command `docker` may be Podman's.
    if (std::ranges::count(out.containers, container.id, &EngineContainer::id) == 0)
      out.containers.push_back(std::move(container));
  }
  return ok();
}

// A machine may have only the client.
bool may_have_docker_engine() {
  if (std::getenv("DOCKER_HOST") != nullptr || file_exists("/var/run/docker.sock")) return true;
  const std::string text = read_foreign_file("/etc/docker/daemon.json", kFileBytesMax).value_or("");
  const api::Json settings = api::parse_json(text, {kEngineOutput, ""}).value_or(api::Json());
  return file_exists(std::string(api::str(settings, "data-root", "/var/lib/docker"))) ||
         file_exists("/var/snap/docker");
}

// The builder writes to the user's terminal.
Result<void> run_build(const std::string& program, const Build& build, const std::string& name) {
  rt::Command command({program, "build", "--tag=" + name});
  command.argv.insert(command.argv.end(), build.flags.begin(), build.flags.end());
  // Podman's own format has no place for a HEALTHCHECK.
  std::vector<std::string> variables{"BUILDAH_FORMAT=docker"};
  for (const auto& [key, value] : build.arguments) {
    // As variables, these would change the builder itself, and they are no secrets.
    const bool is_of_builder =
        key == "PATH" || key == "HOME" || key.starts_with("LD_") || key.starts_with("DOCKER_");
    command.argv.push_back(is_of_builder ? fmt::format("--build-arg={}={}", key, value)
                                         : "--build-arg=" + key);
    if (!is_of_builder) variables.push_back(fmt::format("{}={}", key, value));
  }
  command.argv.push_back(build.context);
  command.env = rt::environment_with(variables);
  MK_ASSIGN(const pid_t builder, rt::start_process(command, STDIN_FILENO));
  int status = 0;
  if (::waitpid(builder, &status, 0) != builder || status != 0)
    return Error(Reason::kInternalError, fmt::format("`{} build` has failed", program));
  return ok();
}

// The archive lasts as long as the call of `use`. /tmp is often in memory, so it is written elsewhere.
template <class Use>
auto with_archive(const std::string& program, const std::string& image, const Use& use) -> decltype(use("")) {
  const char* chosen = std::getenv("TMPDIR");
  std::string directory =
      fmt::format("{}/mk-image-XXXXXX", chosen != nullptr && *chosen != '\0' ? chosen : "/var/tmp");
  if (::mkdtemp(directory.data()) == nullptr) return sys_error("create", directory);
  const auto saved =
      ask_engine({program, "save", "--output=" + directory + "/image.tar", image}, std::chrono::hours(2));
  auto out = saved.ok() ? use(directory + "/image.tar") : saved.error();
  (void)remove_tree(directory);
  return out;
}

}  // namespace

Result<Engines> survey_engines() {
  Engines out;
  for (const std::string program : {"docker", "podman"}) {
    if (rt::find_program(program).empty()) continue;
    const auto surveyed = survey_engine(program, out);
    if (!surveyed.ok() && (program == "podman" || may_have_docker_engine()))
      out.failures[program] = surveyed.error().message();
  }
  return out;
}

Result<EngineImage> inspect_image(const std::string& program, const std::string& image) {
  MK_ASSIGN(const std::string text, ask_engine({program, "image", "inspect", "--format={{json .}}", image}));
  MK_ASSIGN(const api::Json json, api::parse_json(text, {kEngineOutput, ""}));
  const bool is_of_compose = api::object(json, "Config.Labels").contains("com.docker.compose.project");
  EngineImage out{
      api::strings(json, "Config.Env"), {}, is_of_compose || api::list(json, "RepoDigests").empty()};
  for (const auto& each : api::object(json, "Config.Volumes"))
    out.volumes.insert(api::places::normal_path("/" + std::string(each.key())));
  return out;
}

Result<void> retire(const EngineContainer& container) {
  if (!container.resting_policy.empty()) {
    auto updated =
        ask_engine({container.program, "update", "--restart=" + container.resting_policy, container.id});
    if (!updated.ok())
      return std::move(updated).error().wrap(
          fmt::format("the container {} would start again at the next boot, so remove it", container.name));
  }
  // Each container has its own time to stop.
  MK_TRY(ask_engine({container.program, "stop", container.id}, std::chrono::hours(1)));
  return ok();
}

Result<std::string> provide_image(const Access& access, const Engines& engines, const Project& project,
                                  const Service& service, bool prefers_build) {
  MK_ASSERT(service.build.has_value());
  const bool may_pull = !prefers_build && !service.build->is_preferred;
  if (engines.programs.empty() && may_pull) return service.image;
  if (engines.programs.empty())
    return Error(Reason::kNotFound,
                 fmt::format("{}: `build` needs Docker or Podman on this machine{}{}", service.place,
                             engines.failures.empty() ? "" : "; ",
                             engines.failures.empty() ? "" : engines.failures.begin()->second));
  const std::string& program = engines.programs.front();
  if (may_pull) {
    // A pull would replace the image that the owner has built under this name.
    const auto present = inspect_image(program, service.image);
    const auto pull = [&] {
      return ask_engine({program, "pull", "--quiet", service.image}, std::chrono::hours(2));
    };
    if (present.ok() ? !present->is_built : pull().ok()) return service.image;
  }
  // The name is mk's own, so that the image which Compose has built stays as it is.
  const std::string name = built_image_name(project, service), tagged = name + ":mk";
  access.say(fmt::format("{}: building with {}", service.name, program));
  if (auto built = run_build(program, *service.build, tagged); !built.ok())
    return std::move(built).error().wrap(service.place);
  return with_archive(program, tagged,
                      [&](const std::string& archive) { return access.push_image(archive, name); });
}

Result<void> carry_over_image(const Access& access, const EngineContainer& container) {
  access.say(
      fmt::format("{}: copying the image {} from {}", container.service, container.image, container.program));
  return with_archive(container.program, container.image_id, [&](const std::string& archive) {
    return access.import_image(archive, container.image);
  });
}

int process_with_mount(const std::string& source, const std::string& target) {
  struct stat wanted {
  }, root{};
  if (sys::stat(source, &wanted) != 0 || sys::stat("/", &root) != 0) return 0;
  const auto is_at = [](const std::string& path, const struct stat& file) {
    struct stat found {};
    return sys::stat(path, &found) == 0 && found.st_dev == file.st_dev && found.st_ino == file.st_ino;
  };
  for (const std::string& name : names_in("/proc")) {
    const auto pid = parse_int(name);
    const std::string seen = fmt::format("/proc/{}/root", name);
    if (!pid || is_at(seen + "/", root) || !is_at(seen + target, wanted)) continue;
    if (read_file(fmt::format("/proc/{}/cgroup", name)).value_or("").find("/kubepods") == std::string::npos)
      return static_cast<int>(*pid);
  }
  return 0;
}

}  // namespace mk::compose
