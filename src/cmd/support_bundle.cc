#include <fmt/format.h>

#include <unistd.h>
#include <algorithm>
#include <cstdio>
#include <filesystem>

#include "admin.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/version.h"
#include "mk/cmd/verbs.h"
#include "progress.h"
#include "support/bundle.h"
#include "support/machine.h"
#include "support/redact.h"
#include "support/secret_search.h"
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
    const MachineFiles machine =
        describe_machine(flags_.config_file(), flags_.options().private_registry, redactor_);
    for (const std::string& secret : redactor_.seen()) search_.add(secret);
    const Result<void> searchable = learn_secrets();
    MK_TRY(add_machine(machine));
    if (searchable.ok()) {
      MK_TRY(add_machine(describe_activity()));
      MK_TRY(collect_resources("/api/v1"));
      const api::Json groups = ask("/apis");
      for (const auto& group : api::list(groups, "groups"))
        MK_TRY(collect_resources("/apis/" + std::string(api::str(group, "preferredVersion.groupVersion"))));
    } else {
      omission_ = "the bundle has no objects and no logs, because they cannot be searched for secrets: " +
                  searchable.error().message() + "\n";
    }
    return add_text("problems.txt", omission_ + problems_);
  }

  const std::string& omission() const { return omission_; }  // one line, or ""

 private:
  Result<void> learn_secrets() {
    MK_ASSIGN(const auto keys, read_machine_keys(flags_.options()));
    for (const std::string& key : keys) search_.add(key);
    progress_.set("reading the Secrets");
    std::string next;
    do {
      MK_ASSIGN(
          const api::Json page,
          ask_server(kubeconfig_, Question{"GET", "/api/v1/secrets?limit=20&continue=" + url_encode(next)}));
      for (const api::Json& secret : api::list(page, "items")) learn_secret(secret);
      next = api::str(page, "metadata.continue");
    } while (!next.empty());
    return ok();
  }

  void learn_secret(const api::Json& secret) {
    for (const auto& each : api::object(secret, "data")) {
      if (!each.value().is_string()) continue;
      const std::string value = base64_decode(each.value().get_string()).value_or("");
      // The token of a service account comes with the name of its namespace, which is no secret.
      if (each.key() != "namespace" || value != api::str(secret, "metadata.namespace")) search_.add(value);
    }
  }

  Result<void> add_text(const std::string& name, const std::string& text) {
    return bundle_.add(name, search_.remove_from(redact_text(text)));
  }

  Result<void> add_machine(const MachineFiles& files) {
    for (const auto& [name, text] : files) MK_TRY(add_text("machine/" + name, text));
    return ok();
  }

  api::Json ask(const std::string& path) {
    progress_.set("reading " + path);
    auto answer = ask_server(kubeconfig_, Question{"GET", path});
    if (answer.ok()) return std::move(answer).value();
    problems_ += fmt::format("{}: {}\n", path, answer.error().message());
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
      const api::Gvk gvk = api::parse_gvk(api::str(served, "groupVersion"), api::str(resource, "kind"));
      std::string text;
      for (api::Json object : api::list(objects, "items")) {
        redact_object(gvk, object);
        search_.remove_within(object);
        text += "---\n" + api::to_yaml(object);
      }
      MK_TRY(bundle_.add("objects" + version.substr(version.find('/', 1)) + "/" + name + ".yaml", text));
    }
    return ok();
  }

  const AdminFlags& flags_;
  const KubeconfigChoice kubeconfig_;
  Bundle& bundle_;
  SettingsRedactor redactor_;
  SecretSearch search_;
  std::string problems_, omission_;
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
  std::string omission;
  {
    Collector collector(flags, bundle);  // Its progress line ends with it.
    MK_TRY(collector.collect());
    omission = collector.omission();
  }
  if (!omission.empty()) fmt::print(stderr, "mk support-bundle: {}", omission);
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
