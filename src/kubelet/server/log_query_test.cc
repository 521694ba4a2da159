#include "server/log_query.h"

#include <catch2/catch.hpp>

#include "mk/base/strings.h"

using namespace mk;
using namespace mk::kubelet;

TEST_CASE("a query of a node's logs names services or one file") {
  const std::pair<const char*, const char*> cases[] = {
      {"query=mk&query=ssh&tailLines=5&boot=-1&pattern=a%20b", "|mk ssh|--lines=5 --boot=-1 --grep=a b"},
      {"query=mk&sinceTime=1970-01-01T01:01:00%2B01:00&untilTime=1970-01-01T00:02:00Z",
       "|mk|--since=@60 --until=@120"},
      {"query=/apt/history.log", "apt/history.log||"},
      {"query=%20", "400"},
      {"query=mk&sinceTime=yesterday", "400"},
      {"query=mk&tailLines=many", "400"},
      {"query=mk&tailLines=100001", "406"},
      {"query=mk&boot=1", "406"},
      {"query=mk&sinceTime=2026-01-02T00:00:00Z&untilTime=2026-01-01T00:00:00Z", "406"},
      {"query=a%3Bb", "406"},
      {"query=..", "406"},
      {"query=a&query=b&query=c&query=d&query=e", "406"},
      {"query=/a&query=b", "406"},
      {"query=/a&tailLines=1", "406"}};
  for (const auto& [text, wanted] : cases) {
    INFO(text);
    const auto query = LogQuery::parse(net::Query(text));
    CHECK((query.ok() ? query->file + "|" + join(query->services, " ") + "|" + join(query->filters, " ")
                      : std::to_string(http_code(query.error().reason()))) == wanted);
  }
}
