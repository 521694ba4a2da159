#pragma once

#include "http/call.h"
#include "registry/lister.h"

// Other forms of objects and lists than their own bytes: metav1.Table and PartialObjectMetadata.
namespace mk::apiserver {

// How a client wants objects: what a long answer needs of its call.
struct Shape {
  explicit Shape(const Call& call);
  ResourceRef resource;
  Encoding encoding;
  Transform transform;
  std::string_view meta_version;
  std::string include_object;  // of a Table's rows
  bool with_columns = true;    // a Table in a watch names them once
};
api::Object present_object(const Shape& shape, const api::Object& object);

// A list in the form that the client wants, item by item.
class ListForm {
 public:
  ListForm(const Call& call, const ListResult& list);
  const api::JsonObject& head() const { return head_; }  // everything but the items
  std::string_view field() const { return shape_.transform == Transform::kTable ? "rows" : "items"; }
  api::Object item(const api::Object& object) const;

 private:
  const Shape shape_;
  const std::int64_t now_;
  api::JsonObject head_;
  api::Object default_class_;
};

// Whether indentation would make `value` many megabytes larger. Such a value is sent as compact JSON, which
// is YAML too.
bool too_deep_to_indent(const api::Json& value);

// A list as its items' shared bytes between a head and a tail.
std::vector<SharedBytes> list_chunks(const api::ResourceInfo& resource, const ListResult& list);

}  // namespace mk::apiserver
