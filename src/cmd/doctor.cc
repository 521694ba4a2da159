#include <cstdio>

#include "admin.h"
#include "mk/base/files.h"
#include "mk/cmd/verbs.h"
#include "mk/doctor/doctor.h"
#include "protections.h"
#include "usage.h"

// `mk doctor`: what is wrong with the cluster, from its objects.
namespace mk::cmd {
namespace {

const Usage kUsage{
    "doctor",
    "usage: mk doctor    says what is wrong with the cluster, and what to type\n"
    "\nEnds with 0 when nothing is wrong, with 1 otherwise. `mk check` looks at this machine.\n",
    {"kubeconfig", "data-dir", "config"}};

// kForbidden and kNotFound are no news: who may not read something is told of the rest.
Result<doctor::Cluster> read_cluster(const std::string& kubeconfig) {
  doctor::Cluster out;
  out.now = rt::make_real_clock()->now();
  for (const auto& [name, path] : doctor::collections()) {
    auto list = ask_server(kubeconfig, Question{"GET", path});
    if (list.ok()) {
      out.lists.emplace(name, std::move(list).value());
    } else if (list.error().is(Reason::kForbidden)) {
      std::fprintf(stderr, "mk doctor: %s: not looked at, as you may not read them\n", name);
    } else if (!list.error().is(Reason::kNotFound)) {
      return std::move(list).error();
    }
  }
  return out;
}

}  // namespace

int doctor(std::vector<std::string> arguments) {
  AdminFlags flags;
  const auto read = flags.read(std::move(arguments));
  if (!read.ok() || flags.wants_help() || !flags.positional().empty()) return show_usage(kUsage, flags, read);
  const auto cluster = read_cluster(flags.kubeconfig());
  if (!cluster.ok()) return fail("doctor", cluster.error());
  auto findings = doctor::examine(*cluster);
  const std::string unapplied = read_file(unapplied_protections_file(flags.options())).value_or("");
  for (auto& each : doctor::unapplied_protections("this server", unapplied))
    findings.push_back(std::move(each));
  for (const auto& [about, what, cure] : findings)
    std::printf("%s: %s\n    %s\n", about.c_str(), what.c_str(), cure.c_str());
  if (findings.empty()) std::puts("nothing is wrong");
  return findings.empty() ? 0 : 1;
}

}  // namespace mk::cmd
