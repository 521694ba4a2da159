#include <fmt/core.h>
#include <unistd.h>

#include <filesystem>

#include "admin.h"
#include "backup_job.h"
#include "image_push.h"
#include "mk/api/duration.h"
#include "mk/api/record.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/client/connection.h"
#include "mk/client/https_client.h"
#include "mk/cmd/verbs.h"
#include "mk/compose/cluster.h"
#include "mk/instance/runtime_options.h"
#include "mk/kubelet/prefetch.h"
#include "mk/runtime/images.h"
#include "progress.h"
#include "service_settings.h"
#include "usage.h"

namespace mk::cmd {
namespace {

struct ComposeFlags {
  AdminFlags admin;
  compose::Sources sources;
  compose::UpOptions up;
  std::string timeout = "5m", pull = "missing";
  bool prints_secrets = false;

  ComposeFlags() {
    admin.flags()
        .values("file", sources.files,
                "Compose file, in place of the usual ones; later files override earlier ones")
        .alias("-f", "file")
        .text("project-name", sources.name,
              "name of the project and of its namespace (default: as in Compose)")
        .alias("-p", "project-name")
        .values("env-file", sources.env_files, "file with variables, in place of .env")
        .list("profiles", sources.profiles,
              "Compose profiles whose services run too; --profile does the same")
        .text("node", up.node, "node for a new project (default: this machine, or the only node)")
        .boolean("take-over", up.takes_over,
                 "stop the project's containers in Docker or Podman, and copy its volumes")
        .values("leave-behind", up.left_behind,
                "something of Docker's that the project does without, as a refusal has named it")
        .boolean("build", up.builds, "build the images of services that also name one in a registry")
        .text("pull", pull,
              "always: update the images from their registries; missing: pull only those that the node lacks")
        .text("timeout", timeout,
              "how long each service may take to become ready, besides its pull and its start_period")
        .boolean("with-secrets", prints_secrets, "print the Secrets too, with their values");
  }
};

// Some flags of Compose ask for what mk does anyway, and two of them mean something else to a node.
void adapt_compose_flags(std::vector<std::string>& arguments) {
  for (const char* needless : {"-d", "--detach", "--wait", "--remove-orphans"})
    std::erase(arguments, needless);
  for (std::string& each : arguments)
    if (each == "--profile" || each.starts_with("--profile="))
      each.insert(std::string_view("--profile").size(), "s");
}

Result<void> add_surroundings(compose::Sources& sources) {
  std::error_code failed;
  sources.working_directory = std::filesystem::current_path(failed);
  if (failed)
    return Error(Reason::kNotFound, "the working directory does not exist any more; change into it again");
  for (char** each = environ; *each != nullptr; ++each)
    if (const std::string_view line = *each; line.find('=') != std::string_view::npos)
      sources.environment.emplace(line.substr(0, line.find('=')), line.substr(line.find('=') + 1));
  // Like Compose, this prefers the shell's name of the directory, which may lead through a link.
  if (const auto shell = sources.environment.find("PWD");
      shell != sources.environment.end() && shell->second.starts_with('/') &&
      std::filesystem::equivalent(shell->second, sources.working_directory, failed))
    sources.working_directory = api::places::normal_path(shell->second);
  return ok();
}

void print_compose_note(const std::string& text) {
  fmt::print(stderr, "note: {}\n", terminal_text(text));
}

Result<compose::Project> load_with_notes(const compose::Sources& sources) {
  auto project = compose::load_project(sources);
  if (project.ok()) std::ranges::for_each(project->notes, print_compose_note);
  return project;
}

Result<std::string> push_built_image(const KubeconfigChoice& kubeconfig, const std::string& archive,
                                     const std::string& name) {
  Result<std::string> version = Error(Reason::kInvalid, "the builder has saved no image");
  MK_TRY(push_images(kubeconfig, archive, name, [&version](const Result<PushResult>& pushed) {
    version = pushed.ok() ? Result<std::string>(pushed->version()) : pushed.error();
  }));
  return version;
}

Result<compose::PulledImage> pull_on_node(const KubeconfigChoice& kubeconfig, const std::string& node,
                                          const compose::ImagePull& pull) {
  MK_ASSIGN(const runtime::Reference reference, runtime::parse_reference(pull.image));
  MK_ASSIGN(const auto pushed, list_pushed_images(kubeconfig, 60));
  if (auto version = runtime::resolve_pushed(pushed, reference))
    return compose::PulledImage{std::move(*version), ""};
  kubelet::PrefetchRequest request{pull.image, pull.policy, api::Value(pull.pod.index()).parse()};
  for (const api::Object& secret : pull.secrets)
    request.secrets.push_back(api::Value(secret.index()).parse());
  const Question question{"POST", fmt::format("/api/v1/nodes/{}/proxy{}", node, kubelet::kPrefetchPath),
                          api::to_json(api::record::encode(request))};
  const Progress progress("pulling " + terminal_text(pull.image));
  // The node waits a few seconds before it answers that the pull still runs.
  for (;;) {
    MK_ASSIGN(const api::Json text, ask_server(kubeconfig, question));
    MK_ASSIGN(auto answer, api::record::decode<kubelet::PrefetchAnswer>(text));
    if (!answer.error.empty()) return Error(Reason::kNotFound, std::move(answer.error));
    if (answer.is_final) return compose::PulledImage{std::move(answer.image_id), std::move(answer.digest)};
  }
}

rt::Task<> import_archive_into(runtime::ImageStore& store, std::string archive, std::string name,
                               Result<void>& out) {
  const auto imported = co_await store.import(std::move(archive), std::move(name));
  if (!imported.ok()) out = imported.error();
}

// Connects to the cluster for the duration of `work`.
Result<void> with_compose_access(const AdminFlags& flags,
                                 const std::function<Result<void>(const compose::Access&)>& work) {
  const KubeconfigChoice kubeconfig = flags.kubeconfig();
  // This names the server, and how to choose another, if it does not answer.
  MK_TRY(ask_server(kubeconfig, Question{"GET", "/version"}));
  MK_ASSIGN(const pki::Kubeconfig config, read_kubeconfig(kubeconfig));
  rt::Loop loop;
  const auto clock = rt::make_real_clock();
  MK_ASSIGN(net::ClientOptions options, client::connection_of(*clock, config));
  MK_ASSIGN(const auto http, net::make_http_client(loop, *clock, std::move(options), own_data()));
  const auto client = client::make_https_client(*http, "mk-compose");
  const auto open_store = [&] {
    return runtime::open_image_store(loop, instance::runtime_options(flags.options(), ""));
  };
  return work({
      .loop = loop,
      .client = *client,
      .run_job = std::bind_front(run_backup_job, kubeconfig),
      .push_image = std::bind_front(push_built_image, kubeconfig),
      .pull_image = std::bind_front(pull_on_node, kubeconfig),
      .ids_of_image =
          [&](const std::string& name) {
            const auto store = open_store();
            const auto found = store.ok() ? (*store)->find(name) : std::nullopt;
            std::vector<std::string> ids = found.value_or(runtime::ImageInfo()).digests;
            if (found) ids.push_back(found->id);
            return ids;
          },
      .import_image = [&](const std::string& archive, const std::string& name) -> Result<void> {
        MK_ASSIGN(const auto store, open_store());
        Result<void> out = ok();
        rt::run_until_done(loop, import_archive_into(*store, archive, name, out));
        return out;
      },
      .say = [](const std::string& line) { print_step(terminal_text(line)); },
      .note = print_compose_note,
  });
}

Result<void> compose_up(ComposeFlags& flags) {
  const std::int64_t nanoseconds = api::parse_duration(flags.timeout).value_or(0);
  if (nanoseconds <= 0) return Error(Reason::kInvalid, "--timeout must be a duration such as 10m");
  flags.up.timeout = std::chrono::ceil<std::chrono::seconds>(std::chrono::nanoseconds(nanoseconds));
  if (flags.pull != "always" && flags.pull != "missing")
    return Error(Reason::kInvalid, "--pull must be always or missing");
  flags.up.pulls = flags.pull == "always";
  flags.up.storage_path = flags.admin.options().storage_path();
  MK_ASSIGN(compose::Project project, load_with_notes(flags.sources));
  return with_compose_access(flags.admin, [&](const compose::Access& access) {
    return compose::bring_up(access, std::move(project), flags.up);
  });
}

Result<void> compose_convert(ComposeFlags& flags) {
  MK_ASSIGN(const compose::Project project, load_with_notes(flags.sources));
  MK_ASSIGN(const compose::Manifests manifests,
            compose::make_manifests(project, compose::assumed_site(flags.admin.has_node())));
  std::ranges::for_each(manifests.notes, print_compose_note);
  fmt::print("{}", compose::to_text(project, manifests,
                                    flags.prints_secrets ? compose::SecretValues::kPrinted
                                                         : compose::SecretValues::kLeftOut));
  return ok();
}

Result<void> compose_down(ComposeFlags& flags) {
  MK_ASSIGN(const std::string name, compose::project_name(flags.sources));
  return with_compose_access(
      flags.admin, [&name](const compose::Access& access) { return compose::take_down(access, name); });
}

}  // namespace

int compose_project(std::vector<std::string> arguments) {
  ComposeFlags flags;
  adapt_compose_flags(arguments);
  const Invocation call =
      read_invocation("compose", flags.admin, std::move(arguments), with_node_service_settings);
  if (call.exit_code) return *call.exit_code;
  const std::map<std::string_view, Result<void> (*)(ComposeFlags&)> subcommands{
      {"up", compose_up}, {"convert", compose_convert}, {"down", compose_down}};
  Result<void> done = add_surroundings(flags.sources);
  if (done.ok()) done = subcommands.at(call.subcommand)(flags);
  return done.ok() ? 0 : fail("compose", Error(done.error().reason(), terminal_text(done.error().message())));
}

}  // namespace mk::cmd
