#include "template/go_functions.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>

#include "mk/base/c_string.h"
#include "mk/base/strings.h"

namespace mk::api::go {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

using Arguments = std::vector<GoValue>;

Error bad_arguments(std::string message) {
  return Error(Reason::kBadRequest, std::move(message));
}

bool is_nil(GoValue value) {
  return value == nullptr || value->is_null();
}

const char* type_of(GoValue value) {
  if (is_nil(value)) return "nil";
  if (value->is_string()) return "string";
  if (value->is_bool()) return "bool";
  if (value->is_double()) return "float64";
  if (value->is_array()) return "[]interface {}";
  return value->is_object() ? "map[string]interface {}" : "int64";
}

// As strconv's 'g' with the fewest digits: exponents from 1e+06 and below 1e-4 on.
std::string float_text(double value) {
  if (std::isinf(value)) return value > 0 ? "+Inf" : "-Inf";
  if (std::isnan(value)) return "NaN";
  char digits[64];
  const double size = std::fabs(value);
  const bool scientific = size != 0 && (size < 1e-4 || size >= 1e6);
  const auto format = scientific ? std::chars_format::scientific : std::chars_format::fixed;
  const auto end = std::to_chars(digits, digits + sizeof digits, value, format).ptr;
  return std::string(digits, end);
}

void append_text(GoValue value, std::string& out) {
  if (is_nil(value)) {
    out += "<nil>";
  } else if (const auto* text = value->if_string()) {
    out.append(text->data(), text->size());
  } else if (value->is_double()) {
    out += float_text(value->get_double());
  } else if (const auto* array = value->if_array()) {
    out += "[";
    for (const auto& item : *array) {
      if (&item != array->begin()) out += " ";
      append_text(&item, out);
    }
    out += "]";
  } else if (const auto* object = value->if_object()) {
    std::vector<std::string_view> keys;
    for (const auto& field : *object) keys.emplace_back(field.key().data(), field.key().size());
    std::sort(keys.begin(), keys.end());
    out += "map[";
    for (const auto key : keys) {
      out += (key == keys[0] ? "" : " ") + std::string(key) + ":";
      append_text(object->if_contains(key), out);
    }
    out += "]";
  } else {
    out += api::to_json(*value);  // whole numbers and booleans
  }
}

// What Sprint writes: spaces between neighbours of which neither is text.
std::string sprint(const Arguments& arguments, bool line) {
  std::string out;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const auto is_text = [&](std::size_t at) { return !is_nil(arguments[at]) && arguments[at]->is_string(); };
    if (i > 0 && (line || (!is_text(i) && !is_text(i - 1)))) out += " ";
    append_text(arguments[i], out);
  }
  return line ? out + "\n" : out;
}

Result<Json> print_plain(const Arguments& arguments) {
  return api::text(sprint(arguments, false));
}
Result<Json> print_line(const Arguments& arguments) {
  return api::text(sprint(arguments, true));
}

Result<Json> print_formatted(const Arguments& arguments) {
  if (arguments.empty() || is_nil(arguments[0]) || !arguments[0]->is_string())
    return bad_arguments("wrong type for value; expected string; got " +
                         std::string(arguments.empty() ? "nothing" : type_of(arguments[0])));
  const std::string format(arguments[0]->get_string());
  return api::text(go_format(format, Arguments(arguments.begin() + 1, arguments.end())));
}

Result<Json> length_of(const Arguments& arguments) {
  if (arguments.size() != 1) return bad_arguments("wrong number of args for len: want 1");
  const GoValue value = arguments[0];
  if (is_nil(value)) return bad_arguments("len of nil pointer");
  if (value->is_string()) return Json(static_cast<std::int64_t>(value->get_string().size()));
  if (value->is_array()) return Json(static_cast<std::int64_t>(value->get_array().size()));
  if (value->is_object()) return Json(static_cast<std::int64_t>(value->get_object().size()));
  return bad_arguments(fmt::format("len of type {}", type_of(value)));
}

Result<std::size_t> position(GoValue index, std::size_t limit) {
  if (is_nil(index) || !index->is_int64())
    return bad_arguments(fmt::format("cannot index slice/array with type {}", type_of(index)));
  const std::int64_t at = index->get_int64();
  if (at < 0 || static_cast<std::size_t>(at) >= limit)
    return bad_arguments(fmt::format("index out of range: {}", at));
  return static_cast<std::size_t>(at);
}

Result<Json> value_at(const Arguments& arguments) {
  if (arguments.empty()) return bad_arguments("wrong number of args for index: want at least 1 got 0");
  GoValue value = arguments[0];
  for (std::size_t i = 1; i < arguments.size(); ++i) {
    if (is_nil(value)) return bad_arguments("index of untyped nil");
    if (const auto* object = value->if_object()) {
      if (is_nil(arguments[i]) || !arguments[i]->is_string())
        return bad_arguments(fmt::format("value has type {}; should be string", type_of(arguments[i])));
      value = object->if_contains(arguments[i]->get_string());
    } else if (const auto* array = value->if_array()) {
      MK_ASSIGN(const std::size_t at, position(arguments[i], array->size()));
      value = &(*array)[at];
    } else if (const auto* text = value->if_string(); text != nullptr && i + 1 == arguments.size()) {
      MK_ASSIGN(const std::size_t at, position(arguments[i], text->size()));
      return Json(static_cast<std::int64_t>(static_cast<unsigned char>((*text)[at])));
    } else {
      return bad_arguments(fmt::format("can't index item of type {}", type_of(value)));
    }
  }
  return value == nullptr ? Json() : *value;
}

Result<Json> slice_of(const Arguments& arguments) {
  if (arguments.empty() || is_nil(arguments[0])) return bad_arguments("slice of untyped nil");
  const auto* text = arguments[0]->if_string();
  const auto* array = arguments[0]->if_array();
  if (text == nullptr && array == nullptr)
    return bad_arguments(fmt::format("can't slice item of type {}", type_of(arguments[0])));
  const std::size_t size = text != nullptr ? text->size() : array->size();
  std::size_t bounds[2] = {0, size};
  for (std::size_t i = 1; i < std::min<std::size_t>(arguments.size(), 3); ++i) {
    MK_ASSIGN(bounds[i - 1], position(arguments[i], size + 1));
  }
  if (bounds[0] > bounds[1])
    return bad_arguments(fmt::format("invalid slice index: {} > {}", bounds[0], bounds[1]));
  if (text != nullptr) return api::text(std::string_view(text->data() + bounds[0], bounds[1] - bounds[0]));
  return Json(JsonArray(array->begin() + bounds[0], array->begin() + bounds[1]));
}

Result<Json> negation(const Arguments& arguments) {
  if (arguments.size() != 1) return bad_arguments("wrong number of args for not: want 1");
  return Json(!go_truth(arguments[0]));
}

bool is_simple(GoValue value) {
  return !is_nil(value) && !value->is_array() && !value->is_object();
}

// Values of different types are not compared, as in Go: a count and 3.0 neither.
Result<int> order(GoValue a, GoValue b) {
  if (std::string_view(type_of(a)) != type_of(b))
    return bad_arguments(fmt::format("incompatible types for comparison: {} and {}", type_of(a), type_of(b)));
  const auto compare = [](const auto& x, const auto& y) { return x < y ? -1 : y < x ? 1 : 0; };
  if (a->is_string()) return compare(a->get_string(), b->get_string());
  if (a->is_double()) return compare(a->get_double(), b->get_double());
  if (a->is_bool()) return compare(a->get_bool(), b->get_bool());
  return compare(a->to_number<std::int64_t>(), b->to_number<std::int64_t>());
}

Result<bool> equal(GoValue a, GoValue b) {
  if (is_nil(a) || is_nil(b)) return is_nil(a) == is_nil(b);
  if (!is_simple(a) || !is_simple(b)) return bad_arguments("non-comparable type " + std::string(type_of(a)));
  MK_ASSIGN(const int found, order(a, b));
  return found == 0;
}

// True if the first equals any of the others.
Result<Json> is_equal(const Arguments& arguments) {
  if (arguments.size() < 2) return bad_arguments("missing argument for comparison");
  for (std::size_t i = 1; i < arguments.size(); ++i) {
    MK_ASSIGN(const bool same, equal(arguments[0], arguments[i]));
    if (same) return Json(true);
  }
  return Json(false);
}
Result<Json> is_unequal(const Arguments& arguments) {
  if (arguments.size() != 2) return bad_arguments("wrong number of args for ne: want 2");
  MK_ASSIGN(const bool same, equal(arguments[0], arguments[1]));
  return Json(!same);
}

template <bool (*holds)(int)>
Result<Json> compared(const Arguments& arguments) {
  if (arguments.size() != 2) return bad_arguments("wrong number of args: want 2");
  if (!is_simple(arguments[0]) || !is_simple(arguments[1]) || arguments[0]->is_bool())
    return bad_arguments("invalid type for comparison");
  MK_ASSIGN(const int found, order(arguments[0], arguments[1]));
  return Json(holds(found));
}
bool is_below(int found) {
  return found < 0;
}
bool is_at_most(int found) {
  return found <= 0;
}
bool is_above(int found) {
  return found > 0;
}
bool is_at_least(int found) {
  return found >= 0;
}

// The printer stops at the argument that decides; with all of them the last one is the answer, or that one.
Result<Json> deciding(const Arguments& arguments, bool truth) {
  for (const GoValue value : arguments) {
    if (go_truth(value) == truth || value == arguments.back()) return value == nullptr ? Json() : *value;
  }
  return bad_arguments("wrong number of args: want at least 1 got 0");
}
Result<Json> conjunction(const Arguments& arguments) {
  return deciding(arguments, false);
}
Result<Json> disjunction(const Arguments& arguments) {
  return deciding(arguments, true);
}

struct Spelling {
  char character;
  const char* written;
};

Json escaped(const Arguments& arguments, const std::vector<Spelling>& spellings) {
  std::string out;
  for (const char c : sprint(arguments, false)) {
    const auto found = std::find_if(spellings.begin(), spellings.end(),
                                    [&](const Spelling& one) { return one.character == c; });
    out += found == spellings.end() ? std::string(1, c) : found->written;
  }
  return api::text(out);
}
Result<Json> escape_html(const Arguments& arguments) {
  return escaped(arguments, {{'<', "&lt;"}, {'>', "&gt;"}, {'&', "&amp;"}, {'\'', "&#39;"}, {'"', "&#34;"}});
}
Result<Json> escape_script(const Arguments& arguments) {
  return escaped(arguments, {{'<', "\\u003C"},
                             {'>', "\\u003E"},
                             {'&', "\\u0026"},
                             {'=', "\\u003D"},
                             {'\'', "\\'"},
                             {'"', "\\\""},
                             {'\\', "\\\\"},
                             {'\n', "\\u000A"},
                             {'\r', "\\u000D"},
                             {'\t', "\\u0009"}});
}
Result<Json> escape_query(const Arguments& arguments) {
  return api::text(replace_all(url_encode(sprint(arguments, false)), "%20", "+"));
}

// kubectl's own: whether there is something at these indices.
Result<Json> exists_at(const Arguments& arguments) {
  const auto found = value_at(arguments);
  return Json(found.ok() && !found->is_null());
}
Result<Json> decode_base64(const Arguments& arguments) {
  if (arguments.size() != 1 || is_nil(arguments[0]) || !arguments[0]->is_string())
    return bad_arguments("wrong type for value; expected string");
  const auto decoded = base64_decode(std::string_view(arguments[0]->get_string()));
  if (!decoded) return bad_arguments("base64 decode failed: illegal base64 data");
  return api::text(*decoded);
}

// One verb of Sprintf with its flags, "%-5s".
std::string one_formatted(const std::string& flags, char verb, GoValue value) {
  const auto print = [&](const auto& what, const char* type) {
    char out[512];
    const int length = std::snprintf(out, sizeof out, c_string("%" + flags + type), what);
    return std::string(out,
                       std::min<std::size_t>(static_cast<std::size_t>(std::max(length, 0)), sizeof out - 1));
  };
  const auto whole = [&] { return static_cast<long long>(value->to_number<std::int64_t>()); };
  const bool is_whole = !is_nil(value) && (value->is_int64() || value->is_uint64());
  const std::string_view verbs(&verb, 1);
  if (is_whole && std::string_view("dxXoc").find(verb) != std::string_view::npos)
    return print(whole(), c_string(std::string("ll") + std::string(verbs)));
  if (!is_nil(value) && value->is_double() && std::string_view("feEgG").find(verb) != std::string_view::npos)
    return print(value->get_double(), c_string(std::string(verbs)));
  const bool is_text = !is_nil(value) && value->is_string();
  std::string text;
  append_text(value, text);
  if (verb == 'q' && is_text) text = api::to_json(*value);
  const bool fits = verb == 'v' || (is_text && (verb == 's' || verb == 'q')) ||
                    (verb == 't' && !is_nil(value) && value->is_bool()) || (verb == 's' && !is_simple(value));
  if (!fits) return fmt::format("%!{}({}={})", verb, type_of(value), text);
  return flags.empty() || has_nul(text) ? text : print(c_string(text), "s");
}

}  // namespace

GoFunction find_go_function(std::string_view name) {
  static const std::vector<std::pair<std::string_view, GoFunction>> kFunctions{
      {"len", length_of},
      {"index", value_at},
      {"slice", slice_of},
      {"not", negation},
      {"print", print_plain},
      {"printf", print_formatted},
      {"println", print_line},
      {"eq", is_equal},
      {"ne", is_unequal},
      {"lt", compared<is_below>},
      {"le", compared<is_at_most>},
      {"gt", compared<is_above>},
      {"ge", compared<is_at_least>},
      {"html", escape_html},
      {"js", escape_script},
      {"urlquery", escape_query},
      {"exists", exists_at},
      {"base64decode", decode_base64},
      {"and", conjunction},
      {"or", disjunction},
  };
  for (const auto& [known, function] : kFunctions) {
    if (known == name) return function;
  }
  return nullptr;
}

bool go_truth(GoValue value) {
  if (is_nil(value)) return false;
  if (value->is_bool()) return value->get_bool();
  if (value->is_string()) return !value->get_string().empty();
  if (value->is_array()) return !value->get_array().empty();
  if (value->is_object()) return !value->get_object().empty();
  return value->is_double() ? value->get_double() != 0 : value->to_number<std::int64_t>() != 0;
}

std::string go_text(GoValue value) {
  if (is_nil(value)) return "<no value>";
  std::string out;
  append_text(value, out);
  return out;
}

std::string go_format(std::string_view format, const std::vector<GoValue>& arguments) {
  std::string out;
  std::size_t next = 0;
  for (std::size_t i = 0; i < format.size(); ++i) {
    if (format[i] != '%') {
      out += format[i];
      continue;
    }
    const auto verb = std::min(format.find_first_not_of("+-# 0123456789.", i + 1), format.size());
    const std::string flags(format.substr(i + 1, verb - i - 1));
    i = verb;
    if (verb == format.size()) {
      out += "%!(NOVERB)";
    } else if (format[verb] == '%') {
      out += '%';
    } else if (next >= arguments.size()) {
      out += fmt::format("%!{}(MISSING)", format[verb]);
    } else {
      out += one_formatted(flags, format[verb], arguments[next++]);
    }
  }
  if (next < arguments.size()) {
    std::vector<std::string> extra;
    for (; next < arguments.size(); ++next)
      extra.push_back(fmt::format("{}={}", type_of(arguments[next]), go_text(arguments[next])));
    out += fmt::format("%!(EXTRA {})", join(extra, ", "));
  }
  return out;
}

}  // namespace mk::api::go
