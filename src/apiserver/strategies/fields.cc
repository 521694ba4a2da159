#include "strategies/fields.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/quantity.h"
#include "mk/base/strings.h"

namespace mk::apiserver {

using api::Json;

namespace {

std::string quoted(std::string_view text) {
  return api::to_json(api::text(text));
}

constexpr std::size_t kAnnotationBytesMax = 256 * 1024;

bool holds_quantities(std::string_view field) {
  return field == "limits" || field == "requests" || field == "overhead" || field == "sizeLimit" ||
         field == "divisor";
}

bool equal_values(const Json& left, const Json& right, bool quantities) {
  if (left.is_object() && right.is_object()) {
    const auto &a = left.get_object(), &b = right.get_object();
    return a.size() == b.size() && std::all_of(a.begin(), a.end(), [&](const auto& entry) {
             const Json* other = b.if_contains(entry.key());
             return other && equal_values(entry.value(), *other, quantities || holds_quantities(entry.key()));
           });
  }
  if (left.is_array() && right.is_array()) {
    const auto &a = left.get_array(), &b = right.get_array();
    return std::equal(a.begin(), a.end(), b.begin(), b.end(), equivalent);
  }
  if (left == right) return true;
  if (!quantities) return false;
  const auto a = api::Quantity::parse(text_of(left)), b = api::Quantity::parse(text_of(right));
  return a.ok() && b.ok() && *a == *b;
}

}  // namespace

std::string Path::str() const {
  std::string text = parent_ ? parent_->str() : "";
  if (index_ >= 0) return text + fmt::format("[{}]", index_);
  if (key_) return text + fmt::format("[{}]", name_);
  if (!text.empty() && !name_.empty()) text += '.';
  return text.append(name_);
}

void Report::invalid(const Path& path, const Json& value, std::string_view detail) {
  causes_.push_back(api::invalid(path.str(), api::to_json(value), detail));
}

void Report::invalid(const Path& path, std::string_view value, std::string_view detail) {
  causes_.push_back(api::invalid(path.str(), quoted(value), detail));
}

void Report::invalid(const Path& path, std::int64_t value, std::string_view detail) {
  causes_.push_back(api::invalid(path.str(), fmt::to_string(value), detail));
}

void Report::not_supported(const Path& path, std::string_view value,
                           const std::vector<std::string>& supported) {
  causes_.push_back(api::not_supported(path.str(), quoted(value), supported));
}

void Report::duplicate(const Path& path, std::string_view value) {
  causes_.push_back(api::duplicate(path.str(), quoted(value)));
}

void Report::duplicate(const Path& path, std::int64_t value) {
  causes_.push_back(api::duplicate(path.str(), fmt::to_string(value)));
}

void Report::not_found(const Path& path, std::string_view value, std::string_view detail) {
  causes_.emplace_back(path.str(), "FieldValueNotFound",
                       fmt::format("Not found: {}{}{}", quoted(value), detail.empty() ? "" : ": ", detail));
}

void Report::too_many(const Path& path, std::size_t actual, std::size_t count_max) {
  causes_.emplace_back(path.str(), "FieldValueTooMany",
                       fmt::format("Too many: {}: must have at most {} {}", actual, count_max,
                                   count_max == 1 ? "item" : "items"));
}

const Json& value_at(const Json& object, std::string_view path) {
  static const Json none = api::JsonObject();
  const Json* value = api::find(object, path);
  return value ? *value : none;
}

const Json* find_annotation(const Json& object, std::string_view key) {
  return api::object(object, "metadata.annotations").if_contains(key);
}

void require_texts(const Json& object, std::initializer_list<std::string_view> fields, const Path& path,
                   Report& report) {
  for (const auto field : fields)
    if (api::str(object, field).empty()) report.required(path.child(field));
}

void check_text(const Json& object, std::string_view field, TextCheck* check, When when, const Path& path,
                Report& report) {
  const auto text = api::str(object, field);
  if (text.empty()) {
    if (when == When::kRequired) return report.required(path.child(field));
    if (when == When::kNotEmpty || (when == When::kPresent && !api::find(object, field))) return;
  }
  report.check(path.child(field), text, check(text));
}

void check_supported(const Json& object, std::string_view field, const std::vector<std::string>& supported,
                     const Path& path, Report& report) {
  const auto value = api::str(object, field);
  if (std::find(supported.begin(), supported.end(), value) == supported.end())
    report.not_supported(path.child(field), value, supported);
}

void check_between(const Json& object, std::string_view field, std::int64_t low, std::int64_t high,
                   const Path& path, Report& report) {
  if (const auto value = api::num(object, field, low); value < low || value > high)
    report.invalid(path.child(field), value, fmt::format("must be between {} and {}, inclusive", low, high));
}

bool equivalent(const Json& left, const Json& right) {
  return equal_values(left, right, false);
}

void check_enum(const Json& object, std::string_view field, const std::vector<std::string>& supported,
                const Path& path, Report& report, Presence presence) {
  const auto value = api::str(object, field);
  if (std::find(supported.begin(), supported.end(), value) != supported.end()) return;
  if (value.empty() && presence == Presence::kRequired) return report.required(path.child(field));
  if (api::find(object, field) != nullptr) report.not_supported(path.child(field), value, supported);
}

void check_non_negative(const Json& object, std::string_view field, const Path& path, Report& report) {
  if (const auto value = api::num(object, field); value < 0)
    report.invalid(path.child(field), value, kNotNegative);
}

void check_positive(const Json& object, std::string_view field, const Path& path, Report& report) {
  if (api::find(object, field) == nullptr) return;
  if (const auto value = api::num(object, field); value <= 0) {
    report.invalid(path.child(field), value, "must be greater than 0");
  }
}

bool same(const Json& left, const Json& right, std::string_view field) {
  const Json* a = api::find(left, field);
  const Json* b = api::find(right, field);
  return a == nullptr || b == nullptr ? a == b : *a == *b;
}

void check_immutable(const Json& object, const Json& old, std::string_view field, Report& report) {
  if (same(object, old, field)) return;
  const Json* value = api::find(object, field);
  report.invalid(Path(field), value ? *value : Json(), "field is immutable");
}

void validate_labels(const api::JsonObject& labels, const Path& path, Report& report) {
  for (const auto& label : labels) {
    const std::string_view key = label.key();
    report.check(path, key, api::check_qualified_name(key));
    report.check(path, text_of(label.value()), api::check_label_value(text_of(label.value())));
  }
}

void validate_annotations(const api::JsonObject& annotations, const Path& path, Report& report) {
  std::size_t bytes = 0;
  for (const auto& annotation : annotations) {
    const std::string_view key = annotation.key();
    report.check(path, key, api::check_qualified_name(to_lower(key)));
    bytes += key.size() + text_of(annotation.value()).size();
  }
  if (bytes > kAnnotationBytesMax) report.too_long(path, kAnnotationBytesMax);
}

void validate_template_metadata(const Json& metadata, const Path& path, Report& report) {
  validate_labels(api::object(metadata, "labels"), path.child("labels"), report);
  validate_annotations(api::object(metadata, "annotations"), path.child("annotations"), report);
}

Json* edit(Json& root, std::string_view path) {
  // The found value belongs to `root`, which is not const.
  return const_cast<Json*>(api::find(root, path));
}

api::JsonArray* edit_list(Json& root, std::string_view path) {
  Json* value = edit(root, path);
  return value ? value->if_array() : nullptr;
}

void default_to(Json& object, std::string_view path, Json value) {
  if (object.is_object() && api::find(object, path) == nullptr) api::set(object, path, std::move(value));
}

void default_text(Json& object, std::string_view path, std::string_view value) {
  if (api::str(object, path).empty()) api::erase(object, path);
  default_to(object, path, api::text(value));
}

void default_number(Json& object, std::string_view path, std::int64_t value) {
  if (object.is_object() && api::num(object, path) == 0) api::set(object, path, value);
}

void copy_field(Json& object, const Json& from, std::string_view path) {
  if (const Json* value = api::find(from, path)) {
    api::set(object, path, *value);
  } else {
    api::erase(object, path);
  }
}

Json without(Json object, std::initializer_list<std::string_view> paths) {
  for (const auto path : paths) api::erase(object, path);
  return object;
}

bool has_wildcard(const api::JsonArray& values) {
  return std::find(values.begin(), values.end(), api::Json("*")) != values.end();
}

}  // namespace mk::apiserver
