#include <fmt/format.h>

#include <cmath>

#include "mk/api/quantity.h"
#include "mk/api/schema.h"
#include "mk/base/strings.h"
#include "schema/bounds.h"
#include "schema/time_text.h"

namespace mk::api {
namespace {

// Where the decoder is: a chain on the stack, rendered only for messages.
struct Frame {
  const Frame* up = nullptr;
  const Type* owner = nullptr;  // of the field `name`; nullptr for map keys and list elements
  std::string_view name;
  std::int64_t index = -1;  // list element

  // "spec.containers[0].name"; or without indexes, as Go's decoder names a struct field.
  std::string path(bool indexes) const {
    std::string text = up ? up->path(indexes) : "";
    if (index >= 0) return indexes ? text + fmt::format("[{}]", index) : text;
    if (name.empty()) return text;
    return text.empty() ? std::string(name) : text + "." + std::string(name);
  }

  const Type* innermost_owner() const { return owner ? owner : up ? up->innermost_owner() : nullptr; }
};

std::string_view short_name(std::string_view name) {
  const auto dot = name.rfind('.');
  return dot == std::string_view::npos ? name : name.substr(dot + 1);
}

// The Go type that Kubernetes' decoder would name.
std::string go_type(const Type& type) {
  switch (type.kind) {
    case Type::Kind::kString:
      return type.format == "byte" ? "[]uint8" : "string";
    case Type::Kind::kInteger:
      return type.format.empty() ? "int64" : type.format;
    case Type::Kind::kNumber:
      return "float64";
    case Type::Kind::kBoolean:
      return "bool";
    case Type::Kind::kMap:
      return "map[string]" + go_type(*type.element);
    case Type::Kind::kArray:
      return "[]" + go_type(*type.element);
    default:
      break;
  }
  const std::string_view name = type.name;
  const auto last = name.rfind('.');
  if (last == std::string_view::npos || last == 0) return name.empty() ? "object" : std::string(name);
  const auto before = name.rfind('.', last - 1);
  return std::string(name.substr(before == std::string_view::npos ? 0 : before + 1));
}

std::string json_kind(const Json& value) {
  if (value.is_string()) return "string";
  if (value.is_bool()) return "bool";
  if (value.is_object()) return "object";
  return value.is_array() ? "array" : "number";
}

Error wrong_type(const Type& type, std::string_view what, const Frame& frame) {
  const auto* owner = frame.innermost_owner();
  if (!owner) {
    return Error(Reason::kBadRequest,
                 fmt::format("json: cannot unmarshal {} into Go value of type {}", what, go_type(type)));
  }
  return Error(Reason::kBadRequest,
               fmt::format("json: cannot unmarshal {} into Go struct field {}.{} of type {}", what,
                           short_name(owner->name), frame.path(false), go_type(type)));
}

// What null means where a value must stand (a list element, a map's value): Go's zero value.
Json zero_value(const Type& type) {
  switch (type.kind) {
    case Type::Kind::kObject:
      return JsonObject();
    case Type::Kind::kMap:
      return JsonObject();
    case Type::Kind::kArray:
      return JsonArray();
    case Type::Kind::kString:
      return "";
    case Type::Kind::kInteger:
    case Type::Kind::kNumber:
    case Type::Kind::kIntOrString:
      return 0;
    case Type::Kind::kBoolean:
      return false;
    case Type::Kind::kQuantity:
      return "0";
    case Type::Kind::kAny:
      return nullptr;
  }
  return nullptr;
}

// Structs have no zero value: Kubernetes writes them even when nothing is in them.
bool is_zero(const Type& type, const Json& value) {
  switch (type.kind) {
    case Type::Kind::kMap:
    case Type::Kind::kArray:
    case Type::Kind::kString:
    case Type::Kind::kInteger:
    case Type::Kind::kNumber:
    case Type::Kind::kBoolean:
      return value == zero_value(type);
    default:
      return false;
  }
}

class Decoder {
 public:
  Decoder(FieldProblems& unknown, Zeros zeros) : unknown_(unknown), zeros_(zeros) {}

  Result<void> decode(const Type& type, Json& value, const Frame& frame) {
    switch (type.kind) {
      case Type::Kind::kObject:
        return decode_object(type, value, frame);
      case Type::Kind::kMap:
        return decode_map(type, value, frame);
      case Type::Kind::kArray:
        return decode_array(type, value, frame);
      case Type::Kind::kString:
        return decode_string(type, value, frame);
      case Type::Kind::kInteger:
        return decode_integer(type, value, frame);
      case Type::Kind::kNumber:
        return value.is_number() ? ok() : wrong_type(type, json_kind(value), frame);
      case Type::Kind::kBoolean:
        return value.is_bool() ? ok() : wrong_type(type, json_kind(value), frame);
      case Type::Kind::kIntOrString:
        return decode_int_or_string(value, frame);
      case Type::Kind::kQuantity:
        return decode_quantity(value, frame);
      case Type::Kind::kAny:
        return decode_any(type, value, frame);
    }
    return ok();
  }

 private:
  Result<void> decode_object(const Type& type, Json& value, const Frame& frame) {
    auto* fields = value.if_object();
    if (!fields) return wrong_type(type, json_kind(value), frame);
    for (auto at = fields->begin(); at != fields->end();) {
      const auto* field = type.field(at->key());
      if (!field && !type.preserve_unknown && accepts_more(unknown_)) {
        Frame unknown{&frame, &type, at->key()};
        unknown_.push_back(fmt::format("unknown field \"{}\"", unknown.path(true)));
      }
      if (field && !at->value().is_null())
        MK_TRY(decode(*field->type, at->value(), Frame{&frame, &type, at->key()}));
      const bool keep = field ? says_something(*field, at->value()) : type.preserve_unknown;
      at = keep ? std::next(at) : erase_member(*fields, at);
    }
    return ok();
  }

  // In a CRD, `items` is a schema or a list of them, and `additionalProperties` a schema or a boolean.
  // Kubernetes drops unknown fields inside these without reporting them.
  Result<void> decode_any(const Type& type, Json& value, const Frame& frame) const {
    const bool or_list = type.name.ends_with(".JSONSchemaPropsOrArray");
    if (!or_list && !type.name.ends_with(".JSONSchemaPropsOrBool")) return ok();
    if (value.is_object() && frame.owner) {
      FieldProblems unreported;
      return Decoder(unreported, zeros_).decode(*frame.owner, value, frame);
    }
    if (!or_list)
      return value.is_bool() ? ok() : Error(Reason::kBadRequest, "boolean or JSON schema expected");
    if (!value.is_array() || value.get_array().empty()) value = nullptr;
    return ok();
  }

  bool says_something(const Type::Field& field, const Json& value) const {
    if (field.switched_off) return false;
    if (value.is_null()) return field.type->nullable;
    return zeros_ == Zeros::kKept || field.required || field.presence || !is_zero(*field.type, value);
  }

  Result<void> decode_map(const Type& type, Json& value, const Frame& frame) {
    auto* fields = value.if_object();
    if (!fields) return wrong_type(type, json_kind(value), frame);
    for (auto& field : *fields) {
      if (field.value().is_null() && !type.element->nullable) field.value() = zero_value(*type.element);
      if (field.value().is_null()) continue;
      MK_TRY(decode(*type.element, field.value(), Frame{&frame, nullptr, field.key()}));
      // Kubernetes rounds the resource lists of the core group to thousandths.
      if (type.element->kind == Type::Kind::kQuantity && frame.owner != nullptr &&
          frame.owner->name.starts_with("io.k8s.api.core."))
        count_in_milli(field.value());
    }
    return ok();
  }

  Result<void> decode_array(const Type& type, Json& value, const Frame& frame) {
    auto* elements = value.if_array();
    if (!elements) return wrong_type(type, json_kind(value), frame);
    std::int64_t index = 0;
    for (auto& element : *elements) {
      if (element.is_null() && !type.element->nullable) element = zero_value(*type.element);
      if (!element.is_null()) MK_TRY(decode(*type.element, element, Frame{&frame, nullptr, {}, index}));
      ++index;
    }
    return ok();
  }

  static Result<void> decode_string(const Type& type, Json& value, const Frame& frame) {
    const auto* text = value.if_string();
    if (!text) return wrong_type(type, json_kind(value), frame);
    if (type.format == "byte") {
      // Tools print base64 in lines; what is kept has none.
      if (text->find_first_of("\r\n") != std::string_view::npos) {
        std::string joined;
        std::copy_if(text->begin(), text->end(), std::back_inserter(joined),
                     [](char c) { return c != '\r' && c != '\n'; });
        value = joined;
      }
      if (base64_decode(value.get_string())) return ok();
      return Error(Reason::kBadRequest, fmt::format("illegal base64 data in field \"{}\"", frame.path(true)));
    }
    // Only Kubernetes' own types: a CRD's date-time is a string that stays as it was written.
    if (type.format != "date-time" || type.name.empty()) return ok();
    const auto time = parse_time(*text);
    if (!time) {
      return Error(Reason::kBadRequest,
                   fmt::format("parsing time {} as \"2006-01-02T15:04:05Z07:00\": cannot parse field \"{}\"",
                               to_json(value), frame.path(true)));
    }
    if (type.name.ends_with(".MicroTime")) {
      value = micro_time_text(*time);
    } else if ((*text)[10] != 'T' || (*text)[19] != 'Z') {  // otherwise it is in that form already
      value = time_text(*time);
    }
    return ok();
  }

  static Result<void> decode_integer(const Type& type, Json& value, const Frame& frame) {
    if (!value.is_number()) return wrong_type(type, json_kind(value), frame);
    const auto bad = [&] { return wrong_type(type, "number " + to_json(value), frame); };
    if (const auto* real = value.if_double()) {
      if (*real != std::trunc(*real) || std::abs(*real) >= 9.2e18) return bad();
      value = static_cast<std::int64_t>(*real);
    }
    if (const auto* large = value.if_uint64()) {  // parsed beyond int64, or set by code from an unsigned
      if (*large > INT64_MAX) return bad();
      value = static_cast<std::int64_t>(*large);
    }
    const auto number = value.get_int64();
    if (type.format == "int32" && (number > INT32_MAX || number < INT32_MIN)) return bad();
    return ok();
  }

  static Result<void> decode_int_or_string(Json& value, const Frame& frame) {
    if (value.is_string()) return ok();
    static const Type int32 = [] {
      Type type;
      type.kind = Type::Kind::kInteger;
      type.format = "int32";
      return type;
    }();
    return decode_integer(int32, value, frame);
  }

  // Kept in canonical form, as Kubernetes stores it; one mistake fails the whole decoding, as there.
  static Result<void> decode_quantity(Json& value, const Frame& frame) {
    if (!value.is_string() && !value.is_number()) {
      return Error(Reason::kBadRequest,
                   fmt::format("field \"{}\": a quantity is a string or a number, not {}", frame.path(true),
                               json_kind(value)));
    }
    const auto* text = value.if_string();
    auto quantity = Quantity::parse(text ? std::string(trim(*text)) : to_json(value));
    if (!quantity.ok()) return std::move(quantity).error();
    value = quantity->str();
    return ok();
  }

  static void count_in_milli(Json& value) {
    const std::string_view text = value.get_string();
    if (text.find_first_of("nue") == std::string_view::npos) return;  // no suffix that is finer
    if (const auto quantity = Quantity::parse(text); quantity.ok()) value = quantity->whole_milli().str();
  }

  FieldProblems& unknown_;
  const Zeros zeros_;
};

}  // namespace

Result<void> decode(const Type& type, Json& value, FieldProblems& unknown, Zeros zeros) {
  return Decoder(unknown, zeros).decode(type, value, Frame{});
}

}  // namespace mk::api
