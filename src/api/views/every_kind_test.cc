// The generated views and editors of every kind agree with the generic tree.
#include <catch2/catch.hpp>

#include "mk/api/views/reflection_for_tests.h"
#include "object_generator.h"

using namespace mk;
using namespace mk::api;

namespace {

template <class T, class E>
void transcribe(List<T> list, E editor, const Json* tree);
template <class T, class E>
void transcribe(Map<T> map, E editor, const Json* tree);

// Each transcribe() reads one value through its view, and writes it through its editor, leaf by leaf. `tree`
// tells only what is present, because a view cannot tell an absent field from a zero where Kubernetes cannot
// either.
template <class T, class E>
void transcribe(T value, E editor, const Json* tree) {
  if constexpr (std::derived_from<T, View>) {
    if (value) editor.create();
    if (value)
      each_field(value, editor, [tree](const char* name, auto field, auto its_editor) {
        transcribe(field, its_editor, member(*tree, name));
      });
  } else if constexpr (std::same_as<T, OptionalBool>) {
    if (value.is_true() || value.is_false()) editor.set(value.is_true());
  } else if constexpr (std::same_as<T, IntOrString>) {
    if (const auto number = value.integer()) editor.set(*number);
    if (!value.string().empty()) editor.set(value.string());
  } else if constexpr (std::same_as<T,
                                    Value>) {  // NOLINT(bugprone-branch-clone): it has no comparison with T()
    editor.set(value);
  } else if constexpr (requires { value.text(); }) {
    if (!value.empty()) editor.set(value);
  } else if constexpr (requires { value.has_value(); }) {
    if (value) editor.set(*value);
  } else if (tree != nullptr || value != T()) {
    editor.set(value);
  }
}

template <class T, class E>
void transcribe(List<T> list, E editor, const Json* tree) {
  if (list.empty()) return editor.set(list);
  std::size_t at = 0;
  for (const T each : list) transcribe(each, editor.append(), &tree->as_array().at(at++));
}

template <class T, class E>
void transcribe(Map<T> map, E editor, const Json* tree) {
  if (map) editor.create();
  for (const auto& [key, each] : map) transcribe(each, editor[key], member(*tree, key));
}

template <class Kind>
void check_kind(const Type& type, ObjectGenerator& random) {
  Json tree = random.value(type, 12, 0);
  erase(tree, "kind");
  const Object object(SharedBytes(to_json(tree)));
  Draft<Kind> rebuilt;
  transcribe(Kind(object), Editor<Kind>(rebuilt), &tree);
  REQUIRE(rebuilt.patch() == tree);

  // Every editor is reached, and none is used.
  Draft<Kind> untouched(object);
  each_field(Kind(object), Editor<Kind>(untouched), [](const char*, auto, auto) {});
  REQUIRE(untouched.json() == object.bytes().view());

  Draft<Kind> thinned(object);
  each_field(Kind(object), Editor<Kind>(thinned), [&](const char* name, auto, auto editor) {
    if (random.below(2) == 0) return;
    editor.erase();
    erase(tree, name);
  });
  REQUIRE(thinned.patch() == tree);
}

}  // namespace

TEST_CASE("views: views, editors and the tree agree on random objects of every kind") {
  ObjectGenerator random(1);
  int kinds = 0;
  each_kind([&]<class Kind>(const char* name, Kind) {
    INFO(name);
    for (int round = 0; round < 40; ++round) check_kind<Kind>(*builtin_schema().type(name), random);
    ++kinds;
  });
  CHECK(kinds > 70);
}
