#include <fmt/format.h>

#include <unistd.h>
#include <algorithm>
#include <cstdio>
#include <filesystem>

#include "admin.h"
#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/base/version.h"
#include "mk/cmd/verbs.h"
#include "progress.h"
#include "support/bundle.h"
#include "support/machine.h"
#include "support/redact.h"
#include "usage.h"

// `mk support-bundle`: the cluster's objects and what there is to know of this machine, in one file, without
// secrets.
namespace mk::cmd {
namespace {

class Collector {
 public:
  Collector(const AdminFlags& flags, Bundle& bundle)
      : flags_(flags), kubeconfig_(flags.kubeconfig()), bundle_(bundle), redactor_(flags.flags()) {}

  // What cannot be had is said in problems.txt: a cluster in trouble is why somebody collects.
  Result<void> collect() {
    MK_TRY(bundle_.add("version.txt", std::string(kVersion) + "\n"));
    for (auto& [name, text] :
         describe_machine(flags_.config_file(), flags_.options().private_registry, redactor_))
      MK_TRY(add("machine/" + name, redact_text(std::move(text))));
    MK_TRY(collect_resources("/api/v1"));
    const api::Json groups = ask("/apis");
    for (const auto& group : api::list(groups, "groups"))
      MK_TRY(collect_resources("/apis/" + std::string(api::str(group, "preferredVersion.groupVersion"))));
    return add("problems.txt", problems_);
  }

 private:
  Result<void> add(const std::string& name, std::string text) {
    return bundle_.add(name, redactor_.remove_seen(std::move(text)));
  }

  api::Json ask(const std::string& path) {
    progress_.set("reading " + path);
    auto answer = ask_server(kubeconfig_, Question{"GET", path});
    if (answer.ok()) return std::move(answer).value();
    problems_ += fmt::format("{}: {}\n", path, redact_text(answer.error().message()));
    return nullptr;
  }

  Result<void> collect_resources(const std::string& version) {
    const api::Json served = ask(version);
    for (const auto& resource : api::list(served, "resources")) {
      const auto verbs = api::strings(resource, "verbs");
      const std::string name(api::str(resource, "name"));
      if (std::find(verbs.begin(), verbs.end(), "list") == verbs.end()) continue;
      api::Json objects = ask(version + "/" + name);
      if (objects.is_null() || api::list(objects, "items").empty()) continue;
      std::string text;
      for (api::Json object : api::list(objects, "items")) {
        redact_object(object);
        text += "---\n" + api::to_yaml(object);
      }
      MK_TRY(add("objects" + version.substr(version.find('/', 1)) + "/" + name + ".yaml", text));
    }
    return ok();
  }

  const AdminFlags& flags_;
  const KubeconfigChoice kubeconfig_;
  Bundle& bundle_;
  SettingsRedactor redactor_;
  std::string problems_;
  Progress progress_{"examining this machine"};
};

Result<void> check_new_file(const std::filesystem::path& path) {
  if (struct stat info{}; sys::lstat(path, &info) == 0)
    return Error(Reason::kAlreadyExists, path.string() + " exists; remove it, or name another file");
  if (sys::access(path.parent_path() / ".", W_OK) != 0)
    return Error(Reason::kForbidden, "the directory of " + path.string() + " is missing or not writable");
  return ok();
}

Result<void> write_bundle(const AdminFlags& flags, const std::string& path) {
  MK_TRY(check_new_file(path));
  Bundle bundle;
  MK_TRY(Collector(flags, bundle).collect());
  MK_ASSIGN(const std::string bytes, bundle.finish());
  MK_TRY(check_new_file(path));  // collecting can take minutes
  return write_file(path, bytes, 0600);
}

}  // namespace

int support_bundle(std::vector<std::string> arguments) {
  AdminFlags flags;
  const Invocation call = read_invocation("support-bundle", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  const std::string path = call.operands.empty() ? "mk-support.tar.gz" : call.operands[0];
  const auto done = write_bundle(flags, path);
  if (!done.ok()) return fail("support-bundle", done.error());
  std::printf("%s\n", path.c_str());
  return 0;
}

}  // namespace mk::cmd
