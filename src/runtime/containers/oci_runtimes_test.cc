#include "containers/test_node.h"

#include "mk/runtime/runtime_handlers.h"

using namespace mk;
using namespace mk::runtime;
using namespace mk::runtime::testing;

TEST_CASE("a pod whose record names no OCI runtime keeps that of its supervisor", "[root]") {
  if (skip_without_runtime()) return;
  TestNode node;
  node.handlers["other"] = rt::find_program("runc");
  node.make_runtime();
  SandboxConfig config;
  config.handler = "other";
  const auto pod = node.sandbox(config);
  const auto id = node.start(pod.id, node.config("main", {"sleep", "1000"}));
  const std::string folder = node.dir + "/run/pods/" + pod.id;
  api::Json record = *api::parse_json(*read_file(folder + "/sandbox.json"), own_data());
  REQUIRE(record.as_object().erase("runtime") == 1);
  REQUIRE(write_file(folder + "/sandbox.json", api::to_json(record)).ok());
  CHECK(load_sandbox(folder)->runtime == node.handlers["other"]);

  node.handlers["other"] = "/bin/false";
  node.make_runtime();
  LinuxResources resources;
  resources.cpu_shares = 512;
  CHECK(run(node.loop, node.runtime->update_resources(id, resources)).ok());
}

TEST_CASE("a new pod is told that the OCI runtime of its handler was removed", "[root]") {
  if (skip_without_runtime()) return;
  TestNode node;
  node.handlers["other"] = node.dir + "/removed";
  node.make_runtime();
  SandboxConfig config;
  config.handler = "other";
  CHECK(run(node.loop, node.runtime->run_sandbox(config)).error().message() ==
        "the OCI runtime " + node.dir + "/removed is no longer installed; install it again");
}

TEST_CASE("a handler that a machine cannot run is explained") {
  NodeRuntimeOptions options;
  CHECK(
      find_handler(options, "wasmtime").error().message() ==
      "no runtime for \"wasmtime\" is configured: it is a containerd shim, and mk can only use OCI runtimes");
  options.default_handler = "kata";
  CHECK(find_handler(options, "").error().message() ==
        "--default-runtime: no runtime for \"kata\" is configured: name its program with --runtime-handler");
  options.handlers = {{"kata", "/bin/true"}, {"wasmtime", "/bin/false"}};
  CHECK(find_handler(options, "").value() == "/bin/true");
  CHECK(find_handler(options, "wasmtime").value() == "/bin/false");
}

TEST_CASE("new pods wait for a missing default runtime, and earlier ones keep theirs", "[root]") {
  if (skip_without_runtime()) return;
  TestNode node;
  const auto earlier = node.sandbox({});
  node.options.default_handler = "nvidia-experimental";
  node.options.toolkit_folder = node.dir;
  node.make_runtime();
  CHECK(node.script(earlier.id, node.config("earlier", {"true"})).exit_code == 0);
  CHECK(run(node.loop, node.runtime->run_sandbox({})).error().message() ==
        "failed to get sandbox runtime: --default-runtime: no runtime for \"nvidia-experimental\" is "
        "configured: nvidia-container-runtime-experimental is not installed on this node");

  // Like NVIDIA's runtime, this one looks for runc on PATH.
  const std::string program = node.dir + "/nvidia-container-runtime-experimental";
  REQUIRE(write_file(program, "#!/bin/sh\necho \"$*\" >> \"$0.log\"\nexec runc \"$@\"\n", 0755).ok());
  const std::string path = std::getenv("PATH");
  ::setenv("PATH", "/nonexistent", 1);
  const auto later = node.sandbox({});
  ::setenv("PATH", path.c_str(), 1);
  CHECK(node.script(earlier.id, node.config("again", {"true"})).exit_code == 0);
  CHECK(!file_exists(program + ".log"));
  CHECK(node.script(later.id, node.config("later", {"true"})).exit_code == 0);
  CHECK(read_file(program + ".log").value_or("").find(" create ") != std::string::npos);
}

TEST_CASE("nonroot-devices gives devices to the user and group of the security context", "[root]") {
  if (skip_without_runtime()) return;
  TestNode node;
  const auto pod = node.sandbox({});
  const auto owner = [&](const std::string& name, std::optional<std::int64_t> group) {
    auto config = node.config(name, {"stat", "-c", "%u:%g", "/dev/unit"});
    config.devices.push_back({"/dev/zero", "/dev/unit", "rw"});
    config.security.run_as_user = 1000;
    config.security.run_as_group = group;
    node.script(pod.id, config);
    return node.log(name);
  };
  CHECK(owner("off", 2000) == "stdout F 0:0\n");
  node.options.nonroot_devices = true;
  node.make_runtime();
  CHECK(owner("both", 2000) == "stdout F 1000:2000\n");
  CHECK(owner("user", std::nullopt) == "stdout F 1000:0\n");
}

TEST_CASE("runc and crun start a container in one call, and other runtimes in two", "[root]") {
  if (skip_without_runtime()) return;
  const std::string name = GENERATE("runc", "nvidia-container-runtime");
  TestNode node;
  const std::string calls = node.dir + "/calls";
  node.handlers["logged"] = node.dir + "/" + name;
  const std::string script =
      "#!/bin/sh\necho \"$7\" >> " + calls + "\nexec " + rt::find_program("runc") + " \"$@\"\n";
  REQUIRE(write_file(node.handlers["logged"], script, 0755).ok());
  node.make_runtime();
  SandboxConfig config;
  config.handler = "logged";
  const auto pod = node.sandbox(config);
  const auto early = [&node](std::string container, std::vector<std::string> argv) {
    ContainerConfig out = node.config(std::move(container), std::move(argv));
    out.may_start_early = true;
    return out;
  };

  const ContainerStatus lasting = node.status(node.start(pod.id, early("lasting", {"sleep", "1000"})));
  CHECK(lasting.state == ContainerState::kRunning);
  CHECK(lasting.pid > 0);
  CHECK(read_file(calls).value() == (name == "runc" ? "run\n" : "create\nstart\n"));

  const ContainerStatus brief =
      node.wait_exit(node.start(pod.id, early("brief", {"sh", "-c", "echo once; exit 7"})));
  CHECK(brief.exit_code == 7);
  CHECK(brief.started_at >= brief.created_at);
  CHECK(brief.finished_at >= brief.started_at);
  CHECK(node.log("brief").ends_with("stdout F once\n"));

  const auto missing = run(node.loop, node.runtime->create_container(pod.id, early("missing", {"/nope"})));
  REQUIRE_FALSE(missing.ok());
  CHECK(is_start_error(missing.error()));
}
