#include "mk/api/settings_file.h"

#include <catch2/catch.hpp>
#include <random>

#include "mk/base/strings.h"

using namespace mk;
using namespace mk::api;

namespace {

std::string outline(const Setting& setting) {
  std::string out = setting.key + "@" + std::to_string(setting.line) + "=" + setting.text;
  for (const Setting& child : setting.children) out += "(" + outline(child) + ")";
  return out;
}

std::string read_as(std::string_view bytes) {
  const auto file = SettingsFile::parse("f", bytes);
  return file.ok() ? outline(file->root()) : file.error().message();
}

template <class Unit>
std::string encoded(std::basic_string_view<Unit> text, bool big_endian) {
  std::string out;
  for (const Unit unit : text)
    for (std::size_t i = 0; i < sizeof unit; ++i)
      out += static_cast<char>(unit >> 8 * (big_endian ? sizeof unit - 1 - i : i));
  return out;
}

}  // namespace

TEST_CASE("a setting stays the text that was typed") {
  for (const std::string text :
       {"012345", "12.50", "1e3", "+4912", "yes", "0x1F", "1_000", "null", "a:,b", "a#b", "1:30"})
    CHECK(read_as("password: " + text) == "@1=(password@1=" + text + ")");
}

TEST_CASE("a tab may precede a value on a line of its own") {
  CHECK(read_as("token:\n\tabc\n") == "@1=(token@1=abc)");
}

TEST_CASE("a settings file is the same in every encoding and with every line ending") {
  const std::string text = "# c\na: \u00e9\U0001F600\nb:\n- x\n",
                    expected = "@2=(a@2=\u00e9\U0001F600)(b@3=(@4=x))";
  for (const std::string& variant :
       {text, "\uFEFF" + text, replace_all(text, "\n", "\r\n"), replace_all(text, "\n", "\r"),
        text.substr(0, text.size() - 1), text + "\x1a", text + "---\n", text + "...\n",
        text + "  \t\n\t# caf\xE9\n", replace_all(text, "- ", "-\t")})
    CHECK(read_as(variant) == expected);
  const std::u16string_view utf16 = u"\uFEFF# c\r\na: \u00e9\U0001F600\r\nb:\r- x";
  const std::u32string_view utf32 = U"\uFEFF# c\na: \u00e9\U0001F600\nb:\n- x";
  for (const bool big_endian : {false, true}) {
    for (const std::size_t skipped : {0, 1}) {
      CHECK(read_as(encoded(utf16.substr(skipped), big_endian)) == expected);
      CHECK(read_as(encoded(utf32.substr(skipped), big_endian)) == expected);
    }
  }
  CHECK(read_as(encoded(utf16, false) + "x") == "f:4: invalid UTF-16");
}

TEST_CASE("a mistake in a settings file is reported with its line and without the value") {
  const std::pair<const char*, const char*> cases[] = {
      {"a: 1\ntoken: \"winter\nb: 2\n", "f:2: a quote is not closed"},
      {"a: 1\ntoken: \"winter\nb: \"2\"\n", "f:2: a quote is not closed"},
      {"a: 1\ntoken: 'winter\nb: 2'\n", "f:2: a quote is not closed"},
      {"a: 1\n---\ntoken: winter\n", "f:2: a second document"},
      {"a: 1\ntoken:winter", "f:2: the line is not KEY: VALUE"},
      {"token=winter\n", "f:1: lines of the form KEY: VALUE"},
      {"a: 1\n  token: winter\n", "f:2: a key is indented too far"},
      {"a:\n\ttoken: winter\n", "f:2: a tab"},
      {"a: 1\ntoken:\u00a0winter\n", "f:2: a no-break space"},
      {"a:\n\u00a0 token: winter\n", "f:2: a no-break space"},
      {"token: !winter\n", "f:1: a value that begins with !"},
      {"token: &winter\n", "f:1: a value that begins with &"},
      {"token: *winter\n", "f:1: a value that begins with *"},
      {"token: \"\\winter\"\n", "f:1: a backslash"},
      {"\ntoken: winter\xE9\n", "f:2: a value is not UTF-8"}};
  for (const auto& [text, beginning] : cases) {
    INFO(text << " gives " << read_as(text));
    CHECK(read_as(text).starts_with(beginning));
    CHECK(read_as(text).find("winter") == std::string::npos);
  }
  const auto file = SettingsFile::parse("f", "{token=winter: 1, password: a,winter}").value();
  CHECK(file.place(file.root().children.at(0)) == "f:1: \"token...\"");
  CHECK(file.place(file.root().children.at(2)) == "f:1: a key");
}

TEST_CASE("settings may be merged, and a repeated key gets a warning") {
  CHECK(read_as("a: &a {x: 1, y: 2}\nb: {y: 3, <<: *a}") == "@1=(a@1=(x@1=1)(y@1=2))(b@2=(y@2=3)(x@1=1))");
  auto file = SettingsFile::parse("f", "a: 1\na: 2\n").value();
  const auto entries = file.entries(file.root()).value();
  REQUIRE(entries.size() == 1);
  CHECK(entries[0]->text == "2");
  CHECK(file.warnings() == std::vector<std::string>{"f:1: \"a\" is ignored, because line 2 sets it again"});
}

TEST_CASE("no damage to a settings file puts a secret into the error") {
  const std::string sample = "a: &a\n  - x\ntoken: winter\nb: {c: \"winter\", d: *a}\n";
  const std::string_view noise = "\"'\n\r\t :-[]{},&*!|>%#?\\\xE9";
  std::mt19937 random(1);
  for (int round = 0; round < 3000; ++round) {
    std::string text = sample;
    for (auto count = 1 + random() % 3; count > 0; --count) {
      const auto at = random() % text.size();
      text.replace(at, random() % 2, 1, noise[random() % noise.size()]);
    }
    const auto file = SettingsFile::parse("f", text);
    if (file.ok()) continue;
    INFO(text << " gives " << file.error().message());
    REQUIRE(file.error().message().starts_with("f:"));
    REQUIRE(file.error().message().find("winter") == std::string::npos);
  }
}
