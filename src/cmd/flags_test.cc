#include <unistd.h>
#include <catch2/catch.hpp>

#include <cstdlib>

#include "mk/base/files.h"
#include "mk/base/real_path.h"
#include "mk/base/temp_dir.h"
#include "mk/cmd/flags.h"
#include "node_flags.h"
#include "secret_arguments.h"

using namespace mk;

namespace {

struct Settings {
  std::string data_dir = "/default";
  int port = 6443;
  bool debug = false;
  std::vector<std::string> labels;
  cmd::FlagSet flags;

  Settings() {
    flags.text("data-dir", data_dir, "")
        .number("https-listen-port", port, "")
        .boolean("debug", debug, "")
        .list("node-label", labels, "")
        .alias("-d", "data-dir");
  }
  Result<void> arguments(std::vector<std::string> given) {
    std::vector<std::string> positional;
    return flags.read_arguments(given, positional);
  }
};

}  // namespace

TEST_CASE("flags take their value behind a blank or an equals sign, switches need none") {
  Settings s;
  REQUIRE(s.arguments({"--data-dir", "/a", "--https-listen-port=7000", "--debug"}).ok());
  CHECK(s.data_dir == "/a");
  CHECK(s.port == 7000);
  CHECK(s.debug);
  REQUIRE(s.arguments({"-d", "/b", "--debug=false"}).ok());
  CHECK(s.data_dir == "/b");
  CHECK(!s.debug);
}

TEST_CASE("a bad flag is refused with its name") {
  Settings s;
  CHECK(s.arguments({"--nonsense"}).error().message().find("--nonsense") != std::string::npos);
  CHECK(s.arguments({"--https-listen-port", "x"}).error().message().find("needs a number") !=
        std::string::npos);
  CHECK(s.arguments({"--data-dir"}).error().message().find("needs a value") != std::string::npos);
  CHECK(s.arguments({"--debug=maybe"}).error().message().find("true or false") != std::string::npos);
}

TEST_CASE("the file is weaker than the environment, and that than the command line") {
  TempDir dir;
  const std::string file = dir.path() + "/config.yaml";
  REQUIRE(
      write_file(file, "data-dir: /file\nhttps-listen-port: 1\nnode-label: [a=1]\nunknown-key: 5\n").ok());
  REQUIRE(make_dirs(file + ".d").ok());
  REQUIRE(write_file(file + ".d/10.yaml", "https-listen-port: 2\nnode-label+:\n- b=2\n").ok());
  REQUIRE(write_file(file + ".d/20.txt", "https-listen-port: 3\n").ok());
  Settings s;
  REQUIRE(s.flags.read_config(file).ok());
  CHECK(s.port == 2);
  CHECK(s.labels == std::vector<std::string>{"a=1", "b=2"});
  ::setenv("MK_DATA_DIR", "/environment", 1);
  REQUIRE(s.flags.read_environment().ok());
  ::unsetenv("MK_DATA_DIR");
  CHECK(s.data_dir == "/environment");
  REQUIRE(s.arguments({"--node-label", "c=3,d=4", "--node-label", "e=5"}).ok());
  CHECK(s.labels == std::vector<std::string>{"c=3", "d=4", "e=5"});
}

TEST_CASE("a config file that is no map of settings is refused with its path") {
  TempDir dir;
  const std::string file = dir.path() + "/config.yaml";
  for (const char* text : {"[1, 2]", "data-dir: {a: b}", "a: [", "debug: 7"}) {
    REQUIRE(write_file(file, text).ok());
    Settings s;
    const auto read = s.flags.read_config(file);
    REQUIRE(!read.ok());
    CHECK(read.error().message().find(file) != std::string::npos);
  }
}

TEST_CASE("a config file is read as its author meant it") {
  Settings s;
  REQUIRE(s.flags
              .read_config_text(
                  "c", "# old Mac\rdata-dir: 0123\rdebug: yes\rnode-label+: a\rnode-label+: b\r---\r")
              .ok());
  CHECK(s.data_dir == "0123");
  CHECK(s.debug);
  CHECK(s.labels == std::vector<std::string>{"a", "b"});
  CHECK(s.flags.config_warnings().empty());
}

TEST_CASE("mistakes in a config file are reported with their lines") {
  const auto error = [](const std::string& text) {
    const auto read = Settings().flags.read_config_text("c", "debug: true\n" + text);
    return read.ok() ? "" : read.error().message();
  };
  CHECK(error("---\ndata-dir: /a\n").starts_with("c:2: a second document"));
  CHECK(error("data-dir: \"/a\nnode-label: b\n") == "c:2: a quote is not closed");
  CHECK(error("node-label:\n  data-dir: /a\n").starts_with("c:2: \"node-label\" must be a value or a list"));
  CHECK(error("https-listen-port: winter\n") == "c:2: \"https-listen-port\" must be a number");
  Settings s;
  REQUIRE(s.flags.read_config_text("c", "data_dir: /a\nmirrors: {}\ndebug: true\ndebug: false\n").ok());
  CHECK(s.flags.config_warnings() ==
        std::vector<std::string>{
            "c:1: \"data_dir\" is an unknown key and is ignored; write it as \"data-dir\"",
            "c:2: \"mirrors\" is an unknown key and is ignored; it belongs in registries.yaml",
            "c:4: \"debug\" replaces an earlier line that sets it too"});
}

TEST_CASE("a token may come from a file") {
  TempDir dir;
  const auto text = GENERATE(as<std::string>(), "secret\n", "\xEF\xBB\xBFsecret\r\n",
                             std::string("\xFF\xFEs\0e\0c\0r\0e\0t\0\r\0\n\0", 18));
  REQUIRE(write_file(dir.path() + "/token", text).ok());
  cmd::NodeFlags flags;
  REQUIRE(flags
              .read({"--config", dir.path() + "/none.yaml", "--token-file", dir.path() + "/token", "--server",
                     "https://a:1", "--agent-token-file", dir.path() + "/token"})
              .ok());
  CHECK(flags.options().token == "secret");
  CHECK(flags.options().agent_token == "secret");
  CHECK(flags.options().join == "https://a:1");
}

TEST_CASE("snapshot settings of k3s are known by their names there") {
  TempDir dir;
  const std::string config = dir.path() + "/config.yaml";
  REQUIRE(write_file(config, "etcd-snapshot-retention: 9\netcd-s3: true\netcd-s3-bucket: b\n").ok());
  cmd::NodeFlags flags;
  REQUIRE(flags.read({"--config", config, "--snapshot-dir", "/backup"}).ok());
  CHECK(flags.options().snapshot_retention == 9);
  CHECK(flags.options().s3.on);
  CHECK(flags.options().s3.bucket == "b");
  CHECK(flags.options().snapshot_dir == "/backup");
}

TEST_CASE("secrets among the arguments are overwritten, and nothing else") {
  std::vector<std::string> words = {
      "mk", "server", "--token", "hidden", "--data-dir", "/data", "--agent-token=hidden",
      "-t", "hidden", "--token"};
  std::vector<char*> arguments;
  for (auto& word : words) arguments.push_back(word.data());
  cmd::hide_secrets(static_cast<int>(arguments.size()), arguments.data());
  std::string seen;
  for (const char* argument : arguments) seen += std::string(argument) + " ";
  CHECK(seen == "mk server --token *** --data-dir /data --agent-token=*** -t *** --token ");
}

TEST_CASE("the data directory is taken by its real path, however it is written") {
  TempDir dir;
  const std::string real = real_path(dir.path()) + "/disk";
  REQUIRE(make_dirs(real).ok());
  REQUIRE(::symlink(real.c_str(), (dir.path() + "/link").c_str()) == 0);
  for (const std::string written : {"/link", "/link/", "//link//", "/disk/../link/."}) {
    cmd::NodeFlags flags;
    REQUIRE(flags.read({"--config", "/none.yaml", "--data-dir", dir.path() + written}).ok());
    CHECK(flags.options().data_dir == real);
  }
  cmd::NodeFlags flags;
  REQUIRE(flags.read({"--config", "/none.yaml", "--data-dir", "not/there/"}).ok());
  CHECK(flags.options().data_dir == real_path(".") + "/not/there");
}

TEST_CASE("a host that was renamed stays the node it was, unless it is given another name") {
  TempDir dir;
  REQUIRE(make_dirs(dir.path() + "/agent").ok());
  REQUIRE(write_file(dir.path() + "/agent/node-name", "kitchen\n").ok());
  cmd::NodeFlags flags, named;
  REQUIRE(flags.read({"--config", "/none.yaml", "--data-dir", dir.path()}).ok());
  CHECK(flags.options().node_name == "kitchen");
  REQUIRE(named.read({"--config", "/none.yaml", "--data-dir", dir.path(), "--node-name", "cellar"}).ok());
  CHECK(named.options().node_name == "cellar");
}

TEST_CASE("the memory limit is a quantity that a server can run in") {
  cmd::NodeFlags flags;
  REQUIRE(flags.read({"--config", "/none.yaml", "--memory-limit", "256Mi"}).ok());
  CHECK(flags.options().memory_limit == (256 << 20));
  for (const char* wrong : {"256", "256MB", "-1Gi"})
    CHECK(!cmd::NodeFlags().read({"--config", "/none.yaml", "--memory-limit", wrong}).ok());
}

TEST_CASE("a key that nearly names a setting is a near miss, and another unknown key is not") {
  const auto near_misses = [](const std::string& key) {
    std::vector<std::string> addresses;
    cmd::FlagSet flags;
    flags.list("publish-addresses", addresses, "");
    REQUIRE(flags.read_config_text("c", key + ": [eth0]").ok());
    return flags.near_misses();
  };
  for (const char* key :
       {"publish-address", "publish_addresses", "publishAddresses", "publish-address+", "publish"}) {
    CAPTURE(key);
    REQUIRE(near_misses(key).size() == 1);
    CHECK_THAT(near_misses(key).front(), Catch::Contains("\"publish-addresses\""));
  }
  for (const char* key : {"publish-addresses", "publish-addresses+", "x-owner"})
    CHECK(near_misses(key).empty());
}
