#include "manifests/manifest.h"

#include <catch2/catch.hpp>
#include <random>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/temp_dir.h"

using namespace mk;
using namespace mk::node;

namespace {

const std::string kConfig = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}\n";

std::string substituted(const std::string& yaml) {
  const SiteValues site = SiteValues::parse("# a shop\r\nNAME = north\r\nN=2\nQUOTED=\" a: b \"\n").value();
  api::Json document = api::parse_yaml(yaml).value();
  const auto done = site.substitute(document);
  return done.ok() ? api::to_json(document) : done.error().message();
}

std::string random_text(std::mt19937& random, const std::vector<std::string>& pieces) {
  std::string out;
  for (auto count = random() % 8; count > 0; --count) out += pieces[random() % pieces.size()];
  return out;
}

}  // namespace

TEST_CASE("a checkout has other files beside its manifests", "[manifests]") {
  SetFiles files{
      {"app/web.yaml", kConfig},
      {"app/kustomization.yaml", "kind: Kustomization\napiVersion: v1beta1\nresources: [web.yaml]\n"},
      {"chart/Chart.yaml", "apiVersion: v2\nname: shop\n"},
      {"chart/templates/web.yaml", "apiVersion: v1\nkind: {{ .Values.kind }\n"},
      {"compose.yaml", "services: {web: {image: nginx}}\n"},
      {"overlays.skip", ""},
      {"overlays/kustomization.yaml", "namespace: other\n"},
      {"tsconfig.json", "{ /* a comment */ \"a\": [ }"}};
  CHECK_THAT(read_manifest_set(files, {}).files.at("overlays/kustomization.yaml").error,
             Catch::Contains("kustomize"));
  erase_skipped(files);
  const ManifestSet set = read_manifest_set(files, {});
  CHECK(join(set.other_files(), " ") == "app/kustomization.yaml chart/Chart.yaml compose.yaml tsconfig.json");
  CHECK(set.files.size() == 5);
  CHECK(set.files.at("app/web.yaml").manifests.size() == 1);
  for (const char* path : {".github/workflows/ci.yml", "app/.web.yaml", "README.md"})
    CHECK_FALSE(may_belong_to_set(path));
}

TEST_CASE("a kustomization must list exactly the manifests below it", "[manifests]") {
  const auto error_of = [](const std::string& list) {
    const SetFiles files{{"k/a.yaml", kConfig},
                         {"k/sub/b.yaml", kConfig},
                         {"other.yaml", kConfig},
                         {"k/kustomization.yaml", "resources: [" + list + "]\n"}};
    return read_manifest_set(files, {}).files.at("k/kustomization.yaml").error;
  };
  for (const char* list : {"a.yaml, sub", "./a.yaml, sub/", "a.yaml, sub/b.yaml"})
    CHECK(error_of(list).empty());
  CHECK_THAT(error_of("a.yaml"), Catch::Contains("leaves out k/sub/b.yaml"));
  for (const std::string entry : {"../other.yaml", "https://h.example/a.yaml", "absent.yaml"})
    CHECK_THAT(error_of("a.yaml, sub, " + entry), Catch::Contains("it lists " + entry));
}

TEST_CASE("an error quotes no part of a JSON value", "[manifests]") {
  const SiteValues site = SiteValues::parse(R"(A={"first": ["second", 12345]})").value();
  CHECK(site.redact("first second 12345") == "*** *** ***");
}

TEST_CASE("variables are replaced in strings and keys, and a missing one is an error", "[manifests]") {
  CHECK(substituted(
            "{$(mk.site.NAME): [shop-$(mk.site.N), $(mk.site.N), $(mk.site.N|json), $(mk.site.QUOTED)]}") ==
        R"({"north":["shop-2","2",2," a: b "]})");
  CHECK(substituted("[$$(mk.site.NAME)]") == R"x(["$(mk.site.NAME)"])x");
  CHECK_THAT(substituted("[$(mk.site.OTHER)]"), Catch::Contains("lacks the value OTHER"));
  CHECK_THAT(substituted("[$(mk.site.NAME|json)]"), Catch::Contains("is not JSON"));
  for (const char* text : {"[$(mk.site.NAME]", "[a$(mk.site.N|json)]", "[$(mk.site.|json)]"})
    CHECK_THAT(substituted(text), Catch::Contains("must have the form"));
}

TEST_CASE("a script stays as it is, and a value arrives as it is", "[manifests]") {
  std::mt19937 random(GENERATE(1U, 2U));
  for (int round = 0; round < 2000; ++round) {
    const std::string script =
        random_text(random, {"$", "${A}", "$(A)", "{{ A }}", "%", "$$", ")", "(mk", "\n"}) + " ";
    const std::string value =
        "<" + random_text(random, {"\"", "'", "\\", ": ", "#", "=", "$(mk.site.A)", "}"}) + "key>";
    const SiteValues site = SiteValues::parse("A=" + value).value();
    api::Json document = api::text(script + "$(mk.site.A)" + script);
    REQUIRE(site.substitute(document).ok());
    REQUIRE(document == api::text(script + value + script));
    REQUIRE_THAT(site.redact(value + api::to_json(document)), !Catch::Contains("key>"));
  }
}

TEST_CASE("a file of values that is malformed or open to other users gives no value", "[manifests]") {
  const TempDir dir;
  const std::string path = dir.path() + "/site.env";
  CHECK(SiteValues::read(path).problem.empty());
  const auto [text, mode] = GENERATE(std::pair("A=hunter2\n", 0640U), std::pair("A=1\nhunter2\n", 0600U),
                                     std::pair("A=1\nA=hunter2\n", 0600U), std::pair("A=hunter2\xff", 0600U));
  REQUIRE(write_file(path, text, mode).ok());
  const SiteValues site = SiteValues::read(path);
  CHECK(site.values.empty());
  CHECK_THAT(site.problem, Catch::Contains(path) && !Catch::Contains("hunter2"));
}
