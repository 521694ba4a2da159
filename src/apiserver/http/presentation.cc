#include "http/presentation.h"

#include <ctime>

#include "cacher/autoscaler_versions.h"
#include "custom_resources/custom_resource.h"
#include "mk/api/cbor.h"
#include "mk/api/protobuf.h"
#include "mk/api/table.h"
#include "mk/api/volume_matching.h"

namespace mk::apiserver {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

constexpr std::string_view kMetaVersion = "meta.k8s.io/v1";
constexpr std::size_t kPauseEvery = 16;  // objects of some 20 us each

Json partial(const api::Object& object) {
  JsonObject out;
  out["kind"] = "PartialObjectMetadata";
  out["apiVersion"] = api::text(kMetaVersion);
  out["metadata"] = api::object(object.json(), "metadata");
  return out;
}

const std::vector<api::Column>& columns_of(const api::ResourceInfo& resource) {
  const auto* custom = custom_of(resource);
  return custom ? custom->columns() : api::table_columns(resource.gvk());
}

JsonArray cells_of(const api::ResourceInfo& resource, const Json& object, std::int64_t now) {
  const auto* custom = custom_of(resource);
  if (custom) return custom->cells(object, now);
  if (is_old_autoscaler(object)) return api::table_cells(resource.gvk(), autoscaler_for_store(object), now);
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

JsonObject table_row(const api::ResourceInfo& resource, const api::Object& object, std::string_view include,
                     std::int64_t now) {
  JsonObject row;
  row["cells"] = cells_of(resource, object.json(), now);
  if (include == "Object") {
    row["object"] = object.json();
  } else if (include != "None") {
    row["object"] = partial(object);
  }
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

Json table(const api::ResourceInfo& resource, JsonArray rows, JsonObject metadata, bool with_columns = true) {
  JsonObject out;
  out["kind"] = "Table";
  out["apiVersion"] = api::text(kMetaVersion);
  out["metadata"] = std::move(metadata);
  out["columnDefinitions"] = with_columns ? Json(column_definitions(resource)) : Json();
  out["rows"] = std::move(rows);
  return out;
}

// Several classes may be marked as the default. Claims get one of them, and only that one is shown as it.
void show_one_default(const api::Objects& classes, JsonArray& rows) {
  const std::vector<api::Object> all(classes.begin(), classes.end());
  const api::Object chosen = api::volume::default_class(all);
  for (std::size_t i = 0; chosen && i < all.size(); ++i)
    if (all[i].name() != chosen.name()) rows[i].as_object()["cells"].as_array()[0] = api::text(all[i].name());
}

}  // namespace

Shape::Shape(const Call& call)
    : resource(call.resource),
      encoding(call.accepted.encoding),
      transform(call.accepted.transform),
      include_object(call.query.get("includeObject")) {}

Json present_object(const Shape& shape, const api::Object& object) {
  if (shape.resource == nullptr) return object.json();
  // Besides the resource's own kind only a Scale has columns; a Status stays what it is.
  static const api::ResourceInfo kScale = [] {
    api::ResourceInfo scale;
    scale.gvr = {"autoscaling", "v1", "scales"};
    scale.kind = "Scale";
    return scale;
  }();
  const api::ResourceInfo& resource = object.kind() == shape.resource->kind ? *shape.resource : kScale;
  if (object.kind() != resource.kind) return object.json();
  if (shape.transform == Transform::kPartial) return partial(object);
  if (shape.transform != Transform::kTable) return object.json();
  JsonObject metadata;
  if (const auto version = object.resource_version(); !version.empty())
    metadata["resourceVersion"] = api::text(version);
  JsonArray rows;
  rows.push_back(table_row(resource, object, shape.include_object, std::time(nullptr)));
  return table(resource, std::move(rows), std::move(metadata), shape.with_columns);
}

rt::Task<Json> present_list(const Call& call, const ListResult& list) {
  const Transform transform = call.accepted.transform;
  const std::string_view include = call.query.get("includeObject");
  const std::int64_t now = std::time(nullptr);
  JsonArray items;
  for (std::size_t i = 0; i < list.items.size(); ++i) {
    const api::Object object = list.items[i];
    if (transform == Transform::kTable) {
      items.push_back(table_row(*call.resource, object, include, now));
    } else {
      items.push_back(transform == Transform::kPartial ? partial(object) : object.json());
    }
    if (i % kPauseEvery == kPauseEvery - 1) co_await rt::yield();
  }
  if (transform == Transform::kTable) {
    if (call.resource->gvr == api::volume::kClasses) show_one_default(list.items, items);
    co_return table(*call.resource, std::move(items), list_metadata(list));
  }
  JsonObject out = list_head(*call.resource, list);
  if (transform == Transform::kPartial) {
    out["kind"] = "PartialObjectMetadataList";
    out["apiVersion"] = api::text(kMetaVersion);
  }
  out["items"] = std::move(items);
  co_return out;
}

rt::Task<Result<std::vector<SharedBytes>>> protobuf_list_chunks(const api::ResourceInfo& resource,
                                                                const ListResult& list) {
  const api::Gvk kind{resource.gvr.group, resource.gvr.version, resource.kind + "List"};
  MK_CO_ASSIGN(api::ProtobufList out, api::ProtobufList::begin(kind, list_metadata(list)));
  for (std::size_t i = 0; i < list.items.size(); ++i) {
    const api::Object object = list.items[i];
    MK_CO_TRY(out.add(object.json()));
    if (i % kPauseEvery == kPauseEvery - 1) co_await rt::yield();
  }
  co_return out.finish();
}

rt::Task<std::vector<SharedBytes>> cbor_list_chunks(const api::ResourceInfo& resource,
                                                    const ListResult& list) {
  std::vector<SharedBytes> chunks;
  std::string piece = api::cbor_list_head(list_head(resource, list), list.items.size());
  for (std::size_t i = 0; i < list.items.size(); ++i) {
    const api::Object object = list.items[i];
    api::append_cbor(piece, object.json());
    if (i % kPauseEvery < kPauseEvery - 1) continue;
    chunks.emplace_back(std::move(piece));
    piece = std::string();
    co_await rt::yield();
  }
  chunks.emplace_back(std::move(piece));
  co_return chunks;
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
