#include "steps/nginx_syntax.h"

#include <catch2/catch.hpp>
#include <random>

#include "steps/snippet.h"

using namespace mk;
using namespace mk::gateway;

namespace {

// Makes directives together with one of their spellings.
class DirectiveGenerator {
 public:
  explicit DirectiveGenerator(unsigned seed) : random_(seed) {}

  std::vector<NginxDirective> write(std::string& text, bool is_block = false) {
    std::vector<NginxDirective> out(random_() % 4);
    for (NginxDirective& each : out) {
      each.name = pick({"location", "return", "rewrite", "deny", "add_header", "more_set_headers"});
      text += gap() + each.name;
      for (auto count = random_() % 4; count > 0; --count) {
        each.arguments.push_back(
            pick({"", "/a", "301", "all", "=", "~", "$host", "a b", "{;}#", "\"'\\", "\n", "büro"}));
        text += gap() + quoted(each.arguments.back());
      }
      each.has_block = !is_block && random_() % 3 == 0;
      text += gap() + (each.has_block ? "{" : ";");
      if (!each.has_block) continue;
      each.block = write(text, true);
      text += gap() + "}";
    }
    return out;
  }

  std::string damaged(std::string text) {
    const std::size_t at = random_() % (text.size() + 1), size = random_() % 3;
    return text.replace(at, size, pick({"", "{", "}", ";", "\"", "'", "\\", "#", "$", "\xFF"}));
  }

 private:
  std::string pick(const std::vector<std::string>& choices) { return choices[random_() % choices.size()]; }
  std::string gap() { return pick({" ", "\t", "\r\n", " # a comment; {\n"}); }

  std::string quoted(const std::string& word) {
    if (!word.empty() && word.find_first_of(" {\"\n") == std::string::npos && random_() % 2 == 0) return word;
    const std::string quote = pick({"\"", "'"});
    std::string out = quote;
    for (const char c : word) {
      if (c == '\\' || c == quote.front()) out += '\\';
      out += c;
    }
    return out + quote;
  }

  std::mt19937 random_;
};

bool same_directives(const std::vector<NginxDirective>& left, const std::vector<NginxDirective>& right) {
  return std::ranges::equal(left, right, [](const NginxDirective& one, const NginxDirective& other) {
    return one.name == other.name && one.arguments == other.arguments && one.has_block == other.has_block &&
           same_directives(one.block, other.block);
  });
}

}  // namespace

TEST_CASE("generated directives parse in every spelling, and damaged ones give a result or a message") {
  for (unsigned seed = 0; seed < 2000; ++seed) {
    DirectiveGenerator generator(seed);
    std::string text;
    const auto written = generator.write(text);
    INFO("seed " << seed << ": " << text);
    const auto parsed = parse_nginx_directives(text);
    REQUIRE(parsed.ok());
    CHECK(same_directives(*parsed, written));
    const auto snippet = Snippet::parse(generator.damaged(text), Snippet::Context::kServer, true);
    CHECK((snippet.ok() || snippet.error().is(Reason::kInvalid)));
  }
}
