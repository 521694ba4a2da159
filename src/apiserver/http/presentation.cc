#include "http/presentation.h"

#include <algorithm>
#include <ctime>

#include "cacher/autoscaler_versions.h"
#include "custom_resources/custom_resource.h"
#include "mk/api/raw_json.h"
#include "mk/api/table.h"
#include "mk/api/volume_matching.h"

namespace mk::apiserver {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

// The forms below contain parts of the object's text as they are, so no tree is built for them.
void append_partial(std::string& out, const Shape& shape, const api::Object& object) {
  const SharedBytes text = object.own_bytes();
  const std::string_view metadata = api::raw_member(text, "metadata");
  constexpr std::size_t kAround = 100;
  out.reserve(out.size() + metadata.size() + kAround);
  out.append(R"({"kind":"PartialObjectMetadata","apiVersion":")").append(shape.meta_version);
  out.append(R"(","metadata":)").append(metadata.starts_with('{') ? metadata : "{}").append("}");
}

api::Object partial(const Shape& shape, const api::Object& object) {
  std::string out;
  append_partial(out, shape, object);
  return api::Object(SharedBytes(std::move(out)));
}

const std::vector<api::Column>& columns_of(const api::ResourceInfo& resource) {
  const auto* custom = custom_of(resource);
  return custom ? custom->columns() : api::table_columns(resource.gvk());
}

JsonArray cells_of(const api::ResourceInfo& resource, const api::Object& object, std::int64_t now) {
  const auto* custom = custom_of(resource);
  if (custom) return custom->cells(object.json(), now);
  if (resource.gvr.group == "autoscaling" && is_old_autoscaler(object.json()))
    return api::table_cells(resource.gvk(), api::Object(autoscaler_for_store(object.json())), now);
  return api::table_cells(resource.gvk(), object, now);
}

Json list_kind(const api::ResourceInfo& resource) {
  const auto* custom = custom_of(resource);
  return api::text(custom ? custom->list_kind() : resource.kind + "List");
}

JsonArray column_definitions(const api::ResourceInfo& resource) {
  JsonArray out;
  for (const auto& column : columns_of(resource)) {
    JsonObject item;
    item["name"] = api::text(column.name);
    item["type"] = api::text(column.type);
    item["format"] = api::text(column.format);
    item["description"] = api::text(column.description);
    item["priority"] = column.priority;
    out.push_back(std::move(item));
  }
  return out;
}

std::string table_row(const Shape& shape, JsonArray cells, const api::Object& object) {
  std::string row = R"({"cells":)" + api::to_json(Json(std::move(cells)));
  if (shape.include_object != "None") row += R"(,"object":)";
  if (shape.include_object == "Object") {
    row += object.own_bytes().view();
  } else if (shape.include_object != "None") {
    append_partial(row, shape, object);
  }
  row += '}';
  return row;
}

JsonObject list_metadata(const ListResult& list) {
  JsonObject metadata;
  metadata["resourceVersion"] = api::text(std::to_string(list.revision));
  if (!list.continue_token.empty()) metadata["continue"] = api::text(list.continue_token);
  if (list.remaining >= 0) metadata["remainingItemCount"] = list.remaining;
  return metadata;
}

// Of a list, without its items.
JsonObject list_head(const api::ResourceInfo& resource, const ListResult& list) {
  JsonObject head;
  head["kind"] = list_kind(resource);
  head["apiVersion"] = api::text(resource.gvr.api_version());
  JsonObject metadata = list_metadata(list);
  if (resource.extension) metadata.emplace("continue", "");  // lists of custom resources always have the key
  head["metadata"] = std::move(metadata);
  return head;
}

// Of a Table, without its rows.
JsonObject table_head(const Shape& shape, const api::ResourceInfo& resource, JsonObject metadata) {
  JsonObject out;
  out["kind"] = "Table";
  out["apiVersion"] = api::text(shape.meta_version);
  out["metadata"] = std::move(metadata);
  out["columnDefinitions"] = shape.with_columns ? Json(column_definitions(resource)) : Json();
  return out;
}

// The sum of the depths of all lines.
std::uint64_t indentation_of(const Json& value, std::uint64_t depth) {
  std::uint64_t sum = depth;
  if (const auto* fields = value.if_object()) {
    for (const auto& field : *fields) sum += indentation_of(field.value(), depth + 1);
  } else if (const auto* elements = value.if_array()) {
    for (const Json& element : *elements) sum += indentation_of(element, depth + 1);
  } else if (const auto* text = value.if_string()) {
    sum += depth * static_cast<std::uint64_t>(std::count(text->begin(), text->end(), '\n'));
  }
  return sum;
}

}  // namespace

Shape::Shape(const Call& call)
    : resource(call.resource),
      encoding(call.accepted.encoding),
      transform(call.accepted.transform),
      meta_version(call.accepted.meta_version),
      include_object(call.query.get("includeObject")) {}

api::Object present_object(const Shape& shape, const api::Object& object) {
  if (shape.resource == nullptr || shape.transform == Transform::kNone) return object;
  // Besides the resource's own kind only a Scale has columns; a Status stays what it is.
  static const api::ResourceInfo kScale = [] {
    api::ResourceInfo scale;
    scale.gvr = {"autoscaling", "v1", "scales"};
    scale.kind = "Scale";
    return scale;
  }();
  const api::ResourceInfo& resource = object.kind() == shape.resource->kind ? *shape.resource : kScale;
  if (object.kind() != resource.kind) return object;
  if (shape.transform == Transform::kPartial) return partial(shape, object);
  JsonObject metadata;
  if (const auto version = object.resource_version(); !version.empty())
    metadata["resourceVersion"] = api::text(version);
  std::string out = api::to_json(table_head(shape, resource, std::move(metadata)));
  out.pop_back();  // goes on with the rows
  out.append(R"(,"rows":[)").append(table_row(shape, cells_of(resource, object, std::time(nullptr)), object));
  return api::Object(SharedBytes(std::move(out.append("]}"))));
}

ListForm::ListForm(const Call& call, const ListResult& list)
    : shape_(call), now_(std::time(nullptr)), head_(list_head(*call.resource, list)) {
  if (shape_.transform == Transform::kPartial) {
    head_["kind"] = "PartialObjectMetadataList";
    head_["apiVersion"] = api::text(shape_.meta_version);
  } else if (shape_.transform == Transform::kTable) {
    head_ = table_head(shape_, *call.resource, list_metadata(list));
    if (call.resource->gvr == api::volume::kClasses) default_class_ = api::volume::default_class(list.items);
  }
}

api::Object ListForm::item(const api::Object& object) const {
  if (shape_.transform == Transform::kNone) return object;
  if (shape_.transform == Transform::kPartial) return partial(shape_, object);
  JsonArray cells = cells_of(*shape_.resource, object, now_);
  // Several classes may be marked as the default. Claims get one of them, and only that one is shown as it.
  if (default_class_ && object.name() != default_class_.name()) cells[0] = api::text(object.name());
  return api::Object(SharedBytes(table_row(shape_, std::move(cells), object)));
}

bool too_deep_to_indent(const Json& value) {
  return indentation_of(value, 0) > (4 << 20);
}

std::vector<SharedBytes> list_chunks(const api::ResourceInfo& resource, const ListResult& list) {
  static const SharedBytes kComma(std::string(","));
  static const SharedBytes kEnd(std::string("]}\n"));
  std::string open = api::to_json(list_head(resource, list));
  open.pop_back();  // goes on with the items
  open.append(",\"items\":[");
  std::vector<SharedBytes> chunks;
  chunks.reserve(list.items.size() * 2 + 2);
  chunks.emplace_back(std::move(open));
  bool first = true;
  for (const auto& object : list.items) {
    if (!first) chunks.push_back(kComma);
    first = false;
    chunks.push_back(object.bytes());
  }
  chunks.push_back(kEnd);
  return chunks;
}

}  // namespace mk::apiserver
