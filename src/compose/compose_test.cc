#include <fmt/core.h>

#include <catch2/catch.hpp>
#include <random>

#include "file/tree.h"
#include "mk/api/views/appsv1.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/temp_dir.h"
#include "mk/compose/manifests.h"

namespace mk::compose {
namespace {

using Catch::Contains;

// A project in the directory "shop".
struct Shop {
  TempDir temporary;
  std::string directory = temporary.path() + "/shop";
  Site site = assumed_site(true);

  void write(const std::string& name, std::string_view content) const {
    REQUIRE(make_dirs(parent_of(path_from(directory, name))).ok());
    REQUIRE(write_file(path_from(directory, name), content).ok());
  }

  // Returns the manifests, or the error.
  std::string convert(std::string_view yaml, SecretValues secrets = SecretValues::kLeftOut) const {
    write("compose.yaml", yaml);
    const auto project = load_project({directory, {{"HOME", "/home/owner"}}, {}, {}, {}, ""});
    if (!project.ok()) return project.error().message();
    const auto manifests = make_manifests(*project, site);
    return manifests.ok() ? to_text(*project, *manifests, secrets) : manifests.error().message();
  }

  std::string with_keys(const std::string& keys) const {
    return convert("services:\n  a:\n    image: x\n    " + keys + "\n");
  }

  // "TARGET=CLAIM/PATH" for each mount of a claim, and "TARGET=host" or "TARGET=copy" for the others.
  std::string places(const std::string& volumes) const {
    std::string text = with_keys("restart: always\n    volumes: " + volumes);
    if (!text.starts_with("---")) return text;
    const api::Object workload(api::parse_yaml_documents(text)->back());
    const auto pod = api::appsv1::Deployment(workload).spec().template_().spec();
    std::vector<std::string> out;
    for (const auto mount : pod.containers().front().volume_mounts()) {
      const auto volume = pod.volumes().find_if([mount](auto each) { return each.name() == mount.name(); });
      const std::string claim = fmt::format("{}/{}", mount.name(), mount.sub_path());
      if (mount.name() != kAnonymousClaim)
        out.push_back(fmt::format("{}={}", mount.mount_path(),
                                  volume.host_path() ? "host"
                                  : volume.secret()  ? "copy"
                                                     : claim));
    }
    return join(out, " ");
  }
};

std::string random_text(std::mt19937& chance, const std::vector<std::string_view>& pieces, unsigned most) {
  std::string out;
  for (auto left = chance() % (most + 1); left > 0; --left) out += pieces[chance() % pieces.size()];
  return out;
}

const std::vector<std::string_view> kTextPieces{"$", "{",  "}",  "A",  ":-", "?", "+", " ", "#",
                                                "'", "\"", "\\", "\n", "=",  "é", "(", ")", ";"};

TEST_CASE("a key that mk cannot apply is refused with its file and line") {
  const auto [keys, message] = GENERATE(table<std::string, std::string>({
      {"enviroment: [A]", "mk cannot apply `enviroment`; check its spelling"},
      {"healthcheck: {tset: x}", "mk cannot apply `tset`"},
      {"deploy: {resources: {reservations: {devices: [{driver: nvidia}]}}}", "runtime: nvidia"},
      {"volumes: [/var/run/docker.sock:/s:ro]", "An Ingress replaces a proxy"},
      {"volumes: [data:/data]", "`volumes` must define data"},
      {"volumes: ['./a:/a:rx']", "a mount may have the options"},
      {"networks: {default: {ipv4_address: 10.0.0.2}}", "pods get their addresses"},
      {"network_mode: 'service:b'", "can be host, bridge or none"},
      {"ports: ['80:eighty']", "a port must have the form"},
      {"ports: ['1-65535:1-65535']", "may have 2000 ports"},
      {"ports: 80", "`ports` must be a list"},
      {"ulimits: {rtprio: 99}", "cannot set the ulimit"},
      {"security_opt: [seccomp=own.json]", "`security_opt` may have"},
      {"logging: {driver: syslog}", "keeps logs only in files"},
      {"mem_limit: much", "must be a size"},
      {"depends_on: [b]", "has no service b"},
      {"extends: a", "leads in a circle"},
      {"command: ${MISSING:?ask}", "MISSING needs a value: ask"},
      {"env_file: absent.env", "absent.env"},
  }));
  CHECK_THAT(Shop().with_keys(keys), Catch::StartsWith("compose.yaml:4: ") && Contains(message));
}

TEST_CASE("services that contradict each other are refused") {
  const auto [services, message] = GENERATE(table<std::string, std::string>({
      {"a_b: {image: x}, a-b: {image: x}", "would both become a-b"},
      {"a: {image: x, hostname: b}, b: {image: x}", "both have the name b"},
      {"a: {image: x, ports: ['80:80']}, b: {image: x, ports: ['127.0.0.1:80:81']}",
       "several containers publish"},
      {"a: {image: x, depends_on: [b]}, b: {image: x, depends_on: [a]}", "into a circle"},
      {"a: {image: x, profiles: [p]}", "choose one with --profile"},
      {"", "has no `services`"},
  }));
  CHECK_THAT(Shop().convert("services: {" + services + "}"), Contains(message));
}

TEST_CASE("values of variables and of secrets are only in Secrets, and in no message") {
  const Shop shop;
  shop.write(".env", "P=hunter2\n");
  shop.write("key", "hunter2");
  const std::string yaml = R"(
services:
  a:
    image: x
    command: run --password=$P
    entrypoint: [sh, $P]
    environment: ["URL=db://$P@db", P, "ODD[0]=$P"]
    env_file: .env
    healthcheck: {test: check $P}
    labels: [auth=$P]
    secrets: [file, variable]
    configs: [text]
secrets: {file: {file: key}, variable: {environment: P}}
configs: {text: {content: $P}}
)";
  CHECK_THAT(shop.convert(yaml), Catch::StartsWith("---") && !Contains("hunter2") && !Contains("aHVudGVyM"));
  CHECK_THAT(shop.convert(yaml, SecretValues::kPrinted), Contains("db://hunter2@db"));
  for (const char* line : {"P='hunter2\n", "hunter2!\n", "P=${hunter2\n", "P=hunter2\xe9\n"}) {
    shop.write(".env", std::string("# first\n") + line);
    CHECK_THAT(shop.convert(yaml), Catch::StartsWith(".env:2: ") && !Contains("hunter2"));
  }
}

TEST_CASE("a project reads the same however its files were saved") {
  const Shop shop;
  const std::string yaml = "services:\n  a:\n    image: x\n    environment:\n      - A\n      - B\n";
  shop.write(".env", "A=1\nB='é'\n");
  const std::string clean = shop.convert(yaml, SecretValues::kPrinted);
  REQUIRE_THAT(clean, Contains("B: é"));
  const std::string utf16(
      "\xff\xfe"
      "A\0=\0"
      "1\0\n\0B\0=\0\xe9\0",
      16);
  for (const std::string& env :
       {std::string("\ufeffA=1\r\nB='é'\r\n"), std::string(" export A = 1\u00a0\nB: é # x"), utf16}) {
    shop.write(".env", env);
    CHECK(shop.convert("\ufeff" + replace_all(yaml, "\n", "\r\n"), SecretValues::kPrinted) == clean);
  }
  CHECK_THAT(shop.convert(replace_all(yaml, "    image", "\timage")), Contains("a tab is used"));
}

TEST_CASE("on the node, bind mounts share the outermost directory that they need") {
  Shop shop;
  shop.write("conf/app.conf", "x");
  shop.write("top.conf", "x");
  CHECK(shop.places("[./data/db:/db, ./data:/data, ./conf/app.conf:/c]") ==
        "/c=dir-conf/app.conf /data=dir-data/ /db=dir-data/db");
  CHECK(shop.places("[./data:/data, ./top.conf:/c]") == "/c=dir/top.conf /data=dir/data");
  CHECK(shop.places("[/srv/a:/a, /srv/films:/f:ro, /etc/localtime:/t]") == "/a=host-srv-a/ /f=host /t=host");
  CHECK(shop.places("[./a_b:/1, ./a-b:/2]").starts_with("/1=dir-a-b-"));

  shop.site.claims = {{"dir-data", "./data", shop.directory + "/data", "", true}};
  CHECK(shop.places("[./data/new:/new]") == "/new=dir-data/new");
  shop.site.claims[0].directory = "/other/shop/data";
  CHECK_THAT(shop.places("[./data:/data]"), Contains("the claim dir-data has /other/shop/data"));
  shop.site.claims[0].directory = "";
  CHECK(shop.places("[./data:/data]") == "/data=dir-data/");
  shop.write("data/stale", "x");
  CHECK_THAT(shop.places("[./data:/data]"), Contains("both data and the claim dir-data have data"));
}

TEST_CASE("on another machine, only configuration travels") {
  Shop shop;
  shop.site = assumed_site(false);
  shop.write("conf/app.conf", "x");
  shop.write("app.db", std::string(4, '\0'));
  shop.write("empty/.gitkeep", "");
  CHECK(shop.places("[./conf:/a:ro, ./conf/app.conf:/b, ./empty:/c, ./new:/d]") ==
        "/a=copy /b=copy /c=dir-empty/ /d=dir-new/");
  for (const char* volumes : {"[./conf:/a]", "[./app.db:/a]"})
    CHECK_THAT(shop.places(volumes), Contains("is not the node"));
  shop.site.claims = {{"dir-new", "./new", "/srv/shop/new", "", true}};
  CHECK_THAT(shop.places("[./new:/d]"), Contains("run the command there"));
}

TEST_CASE("values that multiply are refused") {
  const Shop shop;
  std::string doubling = "A=0123456789\n";
  for (int i = 0; i < 40; ++i) doubling += "A=$A$A\n";
  shop.write(".env", doubling);
  CHECK_THAT(shop.with_keys(""), Contains("exceed 16 MiB"));
  shop.write(".env", "");
  std::string anchors = "x-0: &a0 [1, 2]\n";
  for (int i = 1; i < 40; ++i) anchors += fmt::format("x-{0}: &a{0} [*a{1}, *a{1}]\n", i, i - 1);
  CHECK_THAT(shop.convert(anchors), Contains("excessive aliasing"));
  CHECK_THAT(shop.convert(std::string(kFileBytesMax + 1, '#')), Contains("compose.yaml"));
}

TEST_CASE("any text survives its quoting in a value, an environment file and a command") {
  const Values none;
  for (unsigned seed = 0; seed < 3000; ++seed) {
    std::mt19937 chance(seed);
    const std::string text = random_text(chance, kTextPieces, 12), escaped = replace_all(text, "$", "$$");
    INFO(text);
    Interpolator interpolator;
    CHECK(interpolator.expand(escaped, lookup_in(none))->text == text);
    const auto quoted = [](const std::string& raw) {
      return '"' + replace_all(replace_all(raw, "\\", "\\\\"), "\"", "\\\"") + '"';
    };
    Values read;
    REQUIRE(interpolator.read_env_file("A=" + quoted(escaped) + "\nB=$A\n", lookup_in(none), read).ok());
    CHECK(read == Values{{"A", text}, {"B", text}});
    CHECK(split_command("a " + quoted(text) + " b")->words == std::vector<std::string>{"a", text, "b"});
  }
}

TEST_CASE("a generated project converts, or each of its problems has a place") {
  const std::vector<std::string_view> keys = split(
      "image build command entrypoint environment env_file healthcheck depends_on restart ports expose "
      "volumes tmpfs devices "
      "networks network_mode user ulimits sysctls extra_hosts secrets deploy extends links hostname shm_size "
      "dns profiles logging",
      ' ');
  const std::vector<std::string_view> inner = split(
      "test type source target published volume bind tmpfs soft resources limits memory condition a default "
      "file path args",
      ' ');
  const std::vector<std::string_view> scalars = split(
      "a b ~ '' 1 -1 1.5 true 80:80 ./x:/y /dev/x v:/v CMD bind volume tmpfs always 1s 2m ${A:-b} '::' "
      "99999999999999999999 a=b",
      ' ');
  const Shop shop;
  int converted = 0;
  for (unsigned seed = 0; seed < 1500; ++seed) {
    std::mt19937 chance(seed);
    const auto pick = [&chance](const std::vector<std::string_view>& all) {
      return std::string(all[chance() % all.size()]);
    };
    const std::function<std::string(int)> value = [&](int depth) -> std::string {
      const auto kind = depth > 2 ? 0 : chance() % 4;
      const std::string scalar = pick(scalars);
      if (kind < 2) return scalar.starts_with('$') ? "'" + scalar + "'" : scalar;
      return kind == 2 ? "[" + value(depth + 1) + " ]" : "{" + pick(inner) + ": " + value(depth + 1) + " }";
    };
    const std::string yaml = fmt::format(
        "volumes: {{v: {} }}\nservices:\n  b: {{image: x}}\n  a:\n    <<: {{image: x}}\n    {}: {}\n",
        seed % 4 == 0 ? value(0) : "", pick(keys), value(0));
    INFO(yaml);
    const std::string result = shop.convert(yaml);
    if (result.starts_with("---")) {
      ++converted;
      CHECK(api::parse_yaml_documents(result).ok());
      continue;
    }
    for (const std::string_view line : split(result, '\n')) CHECK(line.starts_with("compose.yaml:"));
  }
  CHECK(converted > 100);
}

}  // namespace
}  // namespace mk::compose
