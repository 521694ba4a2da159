#include "discovery/openapi_documents.h"

#include <catch2/catch.hpp>
#include <thread>

#include "run_task.h"

using namespace mk;
using namespace mk::apiserver;

TEST_CASE("an OpenAPI document is built once for each change, on another thread") {
  rt::Loop loop;
  OpenApiDocuments documents;
  std::vector<std::thread::id> builders;
  const auto get = [&](const std::string& name, const std::string& tag) {
    const auto build = [&]() -> std::optional<std::string> {
      builders.push_back(std::this_thread::get_id());
      return name + tag + std::string(10'000, 'x');
    };
    return std::string(
        run_task(loop, documents.get(name, tag, OpenApiDocuments::Form::kPlain, build)).value().view());
  };
  const std::string first = get("json", "1");
  CHECK(get("protobuf", "1").starts_with("protobuf1"));
  CHECK(get("json", "1") == first);
  CHECK(builders.size() == 2);
  CHECK(get("json", "2").starts_with("json2"));
  REQUIRE(builders.size() == 3);
  CHECK(builders[0] != std::this_thread::get_id());

  for (std::size_t i = 0; i < OpenApiDocuments::kKeptMax; ++i) {
    get("json", "2");
    get("group" + std::to_string(i), "1");
  }
  builders.clear();
  get("json", "2");
  CHECK(builders.empty());
  get("protobuf", "1");
  CHECK(builders.size() == 1);
}
