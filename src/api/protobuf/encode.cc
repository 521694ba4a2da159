#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "mk/api/duration.h"
#include "mk/api/protobuf.h"
#include "mk/api/same_key.h"
#include "mk/api/view.h"
#include "mk/base/strings.h"
#include "protobuf/tables.h"
#include "protobuf/wire.h"
#include "schema/time_text.h"

namespace mk::api {
namespace protobuf {
namespace {

constexpr int kJsonDepthMax = 1000;  // what the parser lets in

using Kind = Token::Kind;

template <class Visit>
bool all_children(const Token& parent, Visit visit) {
  for (const Token* each = &parent + 1; each != &parent + parent.span; each += each->span)
    if (!visit(*each)) return false;
  return true;
}

const Field* field_named(const Message& message, std::string_view name) {
  for (const Field& field : message.fields) {
    if (same_key(field.name, name) && !field.inlined) return &field;
  }
  return nullptr;
}

// Reads the index of an object's text, and builds no tree. Functions return false after setting error_.
class Encoder {
 public:
  explicit Encoder(std::size_t expected_size) { out_.reserve(expected_size); }

  bool message(const Message& type, const Token& object, int depth = 0) {
    if (depth > kJsonDepthMax) return fail("the object is nested too deeply");
    const std::size_t first = members_.size();
    all_children(object, [&](const Token& value) {
      const Field* known = value.kind == Kind::kNull ? nullptr : field_named(type, value.key());
      if (known != nullptr) members_.push_back({known, &value});
      return true;
    });
    for (const Field* each : type.inlined) members_.push_back({each, &object});
    // Like Go, this writes the fields in the order of their numbers, which is that of their addresses.
    const std::size_t last = members_.size();
    std::ranges::sort(std::span(members_).subspan(first), {}, &Member::field);
    for (std::size_t i = first; i < last; ++i) {
      const auto [known, value] = members_[i];
      if (!(known->inlined ? inlined(*known, *value, depth) : field(*known, *value, depth))) return false;
    }
    members_.resize(first);
    return true;
  }

  // One field with a message as its value, written whole: for lists that are sent in pieces.
  bool embedded(const Field& field, const Token& value) { return element(field, field.number, value, 0); }

  Error take_error() { return std::move(error_); }
  std::string take() { return out_.take(); }

 private:
  struct Member {
    const Field* field = nullptr;
    const Token* value = nullptr;
  };

  bool fail(std::string what) {
    error_ = Error(Reason::kInternalError, "protobuf: " + std::move(what));
    return false;
  }
  bool mismatch(const Field& field) {
    return fail(fmt::format("field {} has a value of another type", field.name));
  }

  // Fields of an inlined message stand in `object`; without any of them the message is not written at all.
  bool inlined(const Field& field, const Token& object, int depth) {
    const auto before = out_.size();
    const auto begun = out_.begin(field.number);
    if (!message(*field.message, object, depth + 1)) return false;
    if (out_.size() == begun) {
      out_.cut(before);
    } else {
      out_.end(begun);
    }
    return true;
  }

  bool field(const Field& field, const Token& value, int depth) {
    if (field.label == Label::kOptional) return element(field, field.number, value, depth);
    if (field.label == Label::kRepeated) {
      if (value.kind != Kind::kArray) return mismatch(field);
      return all_children(value, [&](const Token& one) { return element(field, field.number, one, depth); });
    }
    if (value.kind != Kind::kObject) return mismatch(field);
    return all_children(value, [&](const Token& entry) {
      const auto begun = out_.begin(field.number);
      out_.bytes(1, entry.key());
      if (!element(field, 2, entry, depth)) return false;
      out_.end(begun);
      return true;
    });
  }

  bool element(const Field& field, std::uint32_t number, const Token& value, int depth) {
    switch (field.scalar) {
      case Scalar::kMessage: {
        const auto begun = out_.begin(number);
        if (!message_value(field, *field.message, value, depth + 1)) return false;
        out_.end(begun);
        return true;
      }
      case Scalar::kString:
        if (value.kind != Kind::kString) return mismatch(field);
        return out_.bytes(number, value.text()), true;
      case Scalar::kBytes: {
        const auto bytes = value.kind == Kind::kString ? base64_decode(value.text()) : std::nullopt;
        if (!bytes) return mismatch(field);
        return out_.bytes(number, *bytes), true;
      }
      case Scalar::kBool:
        if (!OptionalBool(Value(&value)).is_set()) return mismatch(field);
        return out_.number(number, value.kind == Kind::kTrue ? 1 : 0), true;
      case Scalar::kDouble: {
        const auto real = Value(&value).number();
        if (!real) return mismatch(field);
        return out_.real(number, *real), true;
      }
      case Scalar::kInt32:
      case Scalar::kInt64:
        break;
    }
    const auto whole = Value(&value).integer();
    if (!whole || (field.scalar == Scalar::kInt32 && (*whole > INT32_MAX || *whole < INT32_MIN)))
      return mismatch(field);
    return out_.number(number, *whole), true;
  }

  bool message_value(const Field& field, const Message& type, const Token& value, int depth) {
    switch (type.form) {
      case Form::kPlain:
        if (value.kind == Kind::kNull) return true;
        return value.kind == Kind::kObject ? message(type, value, depth) : mismatch(field);
      case Form::kTime:
      case Form::kMicroTime:
        return time(field, type.form, value);
      case Form::kDuration: {
        const auto nanos = value.kind == Kind::kString ? parse_duration(value.text()) : std::nullopt;
        if (!nanos) return mismatch(field);
        return out_.number(1, *nanos), true;
      }
      case Form::kQuantity:
        if (value.kind != Kind::kString && value.kind != Kind::kNumber) return mismatch(field);
        return out_.bytes(1, value.text()), true;
      case Form::kIntOrString:
        return int_or_string(field, value);
      case Form::kRaw:
        return raw(value), true;
      case Form::kItems:
        return items(field, value);
      case Form::kSchemaOrArray:
        return schema_or(type, value, "jSONSchemas", value.kind == Kind::kArray, depth);
      case Form::kSchemaOrStrings:
        return schema_or(type, value, "property", value.kind == Kind::kArray, depth);
      case Form::kSchemaOrBool: {
        const bool is_bool = OptionalBool(Value(&value)).is_set();
        if (!is_bool) out_.number(1, 1);  // a schema allows what it describes
        return schema_or(type, value, "allows", is_bool, depth);
      }
    }
    return false;
  }

  void raw(const Token& value) {
    if (value.kind != Kind::kString) return out_.bytes(1, value.text());
    std::string quoted;
    append_json_string(quoted, value.text());
    out_.bytes(1, quoted);
  }

  bool time(const Field& field, Form form, const Token& value) {
    if (value.kind == Kind::kNull) return true;
    const auto point = value.kind == Kind::kString ? parse_time(value.text()) : std::nullopt;
    if (!point) return mismatch(field);
    out_.number(1, point->seconds);
    out_.number(2, form == Form::kMicroTime ? point->micros * 1000 : 0);
    return true;
  }

  bool int_or_string(const Field& field, const Token& value) {
    const bool is_text = value.kind == Kind::kString;
    const auto number = is_text ? std::optional<std::int64_t>(0) : Value(&value).integer();
    if (!number) return mismatch(field);
    out_.number(1, is_text ? 1 : 0);
    out_.number(2, *number);
    out_.bytes(3, Value(&value).string());
    return true;
  }

  bool items(const Field& field, const Token& value) {
    if (value.kind != Kind::kArray) return mismatch(field);
    return all_children(value, [&](const Token& one) {
      if (one.kind != Kind::kString) return mismatch(field);
      return out_.bytes(1, one.text()), true;
    });
  }

  bool schema_or(const Message& type, const Token& value, std::string_view other, bool is_other, int depth) {
    const std::string_view wanted = is_other ? other : std::string_view("schema");
    if (const Field* one = field_named(type, wanted)) return field(*one, value, depth);
    return fail(fmt::format("{} has no field {}", type.name, wanted));
  }

  WireWriter out_;
  std::vector<Member> members_;  // of all messages that are being written, the innermost last
  Error error_{Reason::kUnknown, ""};
};

Error no_message(const Gvk& kind) {
  return Error(Reason::kInternalError,
               fmt::format("kind \"{}\" of {} has no protobuf form", kind.kind, kind.api_version()));
}

// Everything of the envelope that comes before the message's bytes.
std::string envelope_head(const Gvk& kind, std::size_t raw_size) {
  WireWriter out;
  const auto meta = out.begin(unknown::kTypeMeta);
  out.bytes(unknown::kApiVersion, kind.api_version());
  out.bytes(unknown::kKind, kind.kind);
  out.end(meta);
  out.tag(unknown::kRaw, kBytes);
  out.varint(raw_size);
  return std::string(kMagic) + out.take();
}

// And what comes after them: Kubernetes writes both fields, empty.
std::string envelope_tail() {
  WireWriter out;
  out.bytes(unknown::kContentEncoding, "");
  out.bytes(unknown::kContentType, "");
  return out.take();
}

Result<std::string> encode_field(const Field& field, const Object& value) {
  const Document document(value.own_bytes());
  Encoder encoder(document.root().size);
  if (!encoder.embedded(field, document.root())) return encoder.take_error();
  return encoder.take();
}

}  // namespace
}  // namespace protobuf

bool has_protobuf(const Gvk& kind) {
  const auto* type = protobuf::find_message(kind);
  return type && type->form == protobuf::Form::kPlain;
}

Result<std::string> encode_protobuf(const Object& object) {
  const Document document(object.own_bytes());
  const Map<std::string_view> members(Value(&document.root()));
  const Gvk kind = parse_gvk(members["apiVersion"], members["kind"]);
  const auto* type = protobuf::find_message(kind);
  if (!type || !members) return protobuf::no_message(kind);
  protobuf::Encoder encoder(document.root().size);
  if (!encoder.message(*type, document.root())) return encoder.take_error();
  const std::string raw = encoder.take();
  std::string out = protobuf::envelope_head(kind, raw.size());
  return out.append(raw).append(protobuf::envelope_tail());
}

Result<ProtobufList> ProtobufList::begin(const Gvk& list_kind, const Json& metadata) {
  const auto* type = protobuf::find_message(list_kind);
  const auto* head_field = type ? protobuf::field_named(*type, "metadata") : nullptr;
  const auto* item_field = type ? protobuf::field_named(*type, "items") : nullptr;
  if (!head_field || !item_field || !item_field->message) return protobuf::no_message(list_kind);
  MK_ASSIGN(std::string head, protobuf::encode_field(*head_field, Object(metadata)));
  ProtobufList list(list_kind);
  list.item_field_ = item_field;
  list.metadata_ = std::move(head);
  return list;
}

std::string ProtobufList::head(std::size_t items_size) const {
  return protobuf::envelope_head(kind_, metadata_.size() + items_size) + metadata_;
}

Result<std::string> ProtobufList::item(const Object& object) const {
  return protobuf::encode_field(*static_cast<const protobuf::Field*>(item_field_), object);
}

std::string ProtobufList::tail() {
  return protobuf::envelope_tail();
}

Result<std::string> encode_protobuf_watch_frame(std::string_view type, const Object& object) {
  MK_ASSIGN(const std::string embedded, encode_protobuf(object));
  protobuf::WireWriter event;
  event.bytes(protobuf::watch_event::kType, type);
  const auto begun = event.begin(protobuf::watch_event::kObject);
  event.bytes(protobuf::watch_event::kObjectRaw, embedded);
  event.end(begun);
  const std::string message = event.take();
  std::string out;
  for (int shift = 24; shift >= 0; shift -= 8) out.push_back(static_cast<char>(message.size() >> shift));
  return out.append(message);
}

}  // namespace mk::api
