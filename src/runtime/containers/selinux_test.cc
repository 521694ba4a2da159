#include "containers/selinux.h"

#include <sys/xattr.h>
#include <unistd.h>

#include <catch2/catch.hpp>

#include "containers/records.h"
#include "containers/spec.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "skip.h"

using namespace mk;
using namespace mk::runtime;

namespace {

constexpr const char* kLevel = "s0:c4,c7";
constexpr const char* kContexts =
    "# as the reference policy has them\n"
    "process = \"system_u:system_r:container_t:s0\"\n"
    "file = \"system_u:object_r:container_file_t:s0\"\n"
    "ro_file=\"system_u:object_r:container_ro_file_t:s0\"\n";

// The files by which a host shows SELinux. Its selinuxfs accepts every context.
struct Host {
  Host() {
    put("/sys/fs/selinux/enforce", "1");
    put("/sys/fs/selinux/context", "");
    put("/etc/selinux/config", "SELINUX=enforcing\n# SELINUXTYPE=mls\nSELINUXTYPE=default\n");
    put("/etc/selinux/default/contexts/lxc_contexts", kContexts);
  }
  void put(const std::string& path, const std::string& content) const {
    REQUIRE(make_dirs(root.path() + path.substr(0, path.rfind('/'))).ok());
    REQUIRE(write_file(root.path() + path, content).ok());
  }
  Result<ContainerPolicy> policy() const { return ContainerPolicy::detect(root.path()); }
  Result<SeLinuxLabels> labels(const SeLinuxOptions& options) const {
    return policy()->labels(options, kLevel);
  }

  TempDir root;
};

std::string label_of(const std::string& path) {
  std::string label(200, '\0');
  (void)::lgetxattr(path.c_str(), "security.selinux", label.data(), label.size() - 1);
  return label.substr(0, label.find('\0'));
}

}  // namespace

TEST_CASE("SELinux: a host without it or without contexts for containers says which it lacks") {
  const Host host;
  REQUIRE(host.policy().ok());
  CHECK(host.policy()->read_only_label() == "system_u:object_r:container_ro_file_t:s0");
  host.put("/etc/selinux/default/contexts/lxc_contexts", "content = \"a:b:c:s0\"\n");
  CHECK_THAT(host.policy().error().message(),
             Catch::Contains("lxc_contexts names no contexts for containers"));
  host.put("/proc/self/attr/current", std::string("kernel") + '\0');
  CHECK(host.policy().error().message() == "SELinux is not enabled on this machine");
  const TempDir empty;
  CHECK(ContainerPolicy::detect(empty.path()).error().message() == "SELinux is not enabled on this machine");
}

TEST_CASE("SELinux: the contexts of container-selinux come before those of the base policy") {
  const Host host;
  host.put("/usr/share/containers/selinux/contexts",
           "process = \"u:r:own_t\"\nfile = \"u:object_r:own_file_t\"\n");
  CHECK(host.labels({})->process == "u:r:own_t");  // a policy without MCS has no level
  CHECK(host.policy()->read_only_label() == "u:object_r:own_file_t");
}

TEST_CASE("SELinux: options replace parts of the process's label, and the files' user and level") {
  const Host host;
  CHECK(host.labels({})->process == "system_u:system_r:container_t:s0:c4,c7");
  CHECK(host.labels({})->file == "system_u:object_r:container_file_t:s0:c4,c7");
  CHECK(host.labels({"", "", "spc_t", ""})->process == "system_u:system_r:spc_t:s0:c4,c7");
  const auto all = host.labels({"user_u", "user_r", "user_t", "s0-s0:c0.c1023"});
  CHECK(all->process == "user_u:user_r:user_t:s0-s0:c0.c1023");
  CHECK(all->file == "user_u:object_r:container_file_t:s0-s0:c0.c1023");
}

TEST_CASE("SELinux: malformed options are refused") {
  const Host host;
  for (const char* level : {"s0", "s0:c1", "s0:c1,c2,c3", "s0-s0:c0.c3,c6"})
    CHECK(host.labels({"", "", "", level}).ok());
  for (const char* level : {"c1", "s0:", "s0:c12345", "s0,c0,c3", "s0:c1\",upperdir=/x", "s0\n"})
    CHECK(host.labels({"", "", "", level}).error().is(Reason::kInvalid));
  for (const char* name : {"a:b", "a\"", "a,b", "a b"}) {
    CHECK_FALSE(host.labels({name, "", "", ""}).ok());
    CHECK_FALSE(host.labels({"", "", name, ""}).ok());
  }
}

TEST_CASE("SELinux: each pod has two categories that no other has, and gets them again") {
  std::set<std::string> taken;
  for (int pod = 0; pod < 3000; ++pod) {
    const std::string uid = "uid-" + std::to_string(pod), level = choose_level(uid, taken);
    REQUIRE(choose_level(uid, taken) == level);
    REQUIRE(level.starts_with("s0:c"));
    const int first = std::stoi(level.substr(4)), second = std::stoi(level.substr(level.find(",c") + 2));
    REQUIRE((first < second && second < 1024));
    REQUIRE(taken.insert(level).second);
  }
}

TEST_CASE("SELinux: a pod's level is in its record") {
  const TempDir dir;
  SandboxRecord sandbox;
  sandbox.folder = dir.path();
  sandbox.status.id = "uid-0";
  sandbox.config.cgroup_parent = "kubepods/poduid";
  sandbox.level = kLevel;
  REQUIRE(save(sandbox).ok());
  CHECK(load_sandbox(dir.path())->level == kLevel);
}

TEST_CASE("SELinux: a privileged container has labelled files but no label of its own, also in exec") {
  ContainerConfig container;
  container.argv = {"sh"};
  container.security.privileged = GENERATE(false, true);
  SandboxConfig pod;
  pod.host_network = pod.host_pid = pod.host_ipc = GENERATE(false, true);
  SpecInputs inputs(container, pod);
  CHECK(api::to_json(*build_spec(inputs)).find("Label\"") == std::string::npos);
  inputs.selinux = {"the process", "the files"};
  const api::Json spec = *build_spec(inputs);
  const std::string_view process = container.security.privileged ? "" : "the process";
  CHECK(api::str(spec, "linux.mountLabel") == "the files");
  CHECK(api::str(spec, "process.selinuxLabel") == process);
  CHECK(api::str(build_exec_process(spec, {"id"}, false), "selinuxLabel") == process);
}

TEST_CASE("SELinux: a volume is relabelled without following the links in it", "[root]") {
  if (::geteuid() != 0) {
    mk::skip("needs root");
    return;
  }
  const TempDir dir;
  const std::string volume = dir.path() + "/volume", outside = dir.path() + "/outside";
  const std::string label = "system_u:object_r:container_file_t:s0:c4,c7";
  REQUIRE((make_dirs(volume + "/a/b").ok() && write_file(volume + "/a/b/file", "").ok()));
  REQUIRE((make_dirs(outside).ok() && write_file(outside + "/file", "").ok()));
  REQUIRE(::symlink(outside.c_str(), (volume + "/link").c_str()) == 0);
  REQUIRE(::symlink(volume.c_str(), (dir.path() + "/path").c_str()) == 0);
  REQUIRE(set_label(volume + "/a", label + "0").ok());
  REQUIRE(relabel_tree(dir.path() + "/path", label).ok());
  for (const char* path : {"", "/a", "/a/b", "/a/b/file", "/link"}) CHECK(label_of(volume + path) == label);
  CHECK(label_of(outside) != label);
  CHECK(label_of(outside + "/file") != label);
  CHECK(relabel_tree(outside + "/absent", label).error().is(Reason::kNotFound));
}

TEST_CASE("SELinux: a runtime that is a domain's entry point runs from a current copy", "[root]") {
  if (::geteuid() != 0) {
    mk::skip("needs root");
    return;
  }
  const TempDir dir;
  const std::string program = dir.path() + "/runc", copies = dir.path() + "/copies";
  REQUIRE(write_file(program, "plain").ok());
  CHECK(*without_transition(program, copies) == program);
  std::set<std::string> paths;
  for (const char* version : {"first", "second"}) {
    REQUIRE(write_file(program, version).ok());
    REQUIRE(set_label(program, "system_u:object_r:container_engine_exec_t:s0").ok());
    const std::string copy = *without_transition(program, copies);
    CHECK((copy.starts_with(copies) && copy.ends_with("/runc")));
    CHECK(*read_file(copy) == version);
    paths.insert(copy);
  }
  CHECK(paths.size() == 1);
}

TEST_CASE("SELinux: the host's own directories are not relabelled") {
  const TempDir dir;
  REQUIRE(::symlink("/proc", (dir.path() + "/link").c_str()) == 0);
  // /proc takes no labels, so a broken guard changes nothing.
  for (const std::string& path : {std::string("/proc/"), dir.path() + "/link"})
    CHECK(relabel_tree(path, "u:r:t:s0").error().message() == "SELinux relabeling of /proc is not allowed");
}
