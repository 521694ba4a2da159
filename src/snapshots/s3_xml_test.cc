#include "s3_xml.h"

#include <catch2/catch.hpp>

using namespace mk;
using namespace mk::snapshots;

TEST_CASE("character references in the answers of S3 are decoded once") {
  const auto [written, read] = GENERATE(table<std::string, std::string>({
      {"&lt;&gt;&quot;&apos;&amp;", "<>\"'&"},
      {"ann&#39;s &#34;&#x9;&#xe4;&#x20AC;&#128512;", "ann's \"\t\u00e4\u20ac\U0001F600"},
      {"&amp;#39; &#38;lt;", "&#39; &lt;"},
      {"& &; &#; &#x; &#0; &#-1; &#3a; &#xD800; &#x110000; &nbsp; &#39",
       "& &; &#; &#x; &#0; &#-1; &#3a; &#xD800; &#x110000; &nbsp; &#39"},
  }));
  CHECK(xml_element("<Key>" + written + "</Key>", "Key") == read);
}

TEST_CASE("snapshots in a folder with an apostrophe are listed") {
  const auto items = listed_items("<Contents><Key>ann&#39;s/one</Key><Size>3</Size></Contents>", "ann's/");
  REQUIRE(items.size() == 1);
  CHECK(items[0].name == "one");
}
