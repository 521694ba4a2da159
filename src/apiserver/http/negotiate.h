#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "mk/api/schema.h"
#include "mk/base/result.h"
#include "mk/client/client.h"

namespace mk::apiserver {

// CBOR is a feature gate of Kubernetes that is off by default, because there it changes what is stored too.
// Here it is always on: objects are kept as JSON whatever a client speaks, and nobody gets CBOR who does not
// ask for it.
enum class Encoding { kJson, kYaml, kProtobuf, kCbor };
enum class Transform { kNone, kTable, kPartial };

// What a client's Accept header gets.
struct Accepted {
  Encoding encoding = Encoding::kJson;
  Transform transform = Transform::kNone;
  std::string_view meta_version = "meta.k8s.io/v1";  // the apiVersion of what the transform makes
  bool aggregated_discovery = false;                 // as=APIGroupDiscoveryList
  bool openapi_v2_protobuf = false;
  // With kProtobuf: what the client takes where there is no protobuf form (CRDs, plain paths); may be null.
  std::shared_ptr<const Accepted> otherwise;
};
// The first acceptable alternative, in the client's order of preference. kNotAcceptable lists what there is.
// `transforms`: there are Tables and metadata alone to be had.
Result<Accepted> negotiate(std::string_view accept, bool transforms = true);
Error not_acceptable();

// A request body as JSON, by its Content-Type (none: JSON). kUnsupportedMediaType, kBadRequest. `repeated`,
// if given, gets the keys that a JSON or YAML text has twice.
Result<api::Json> parse_body(std::string_view content_type, std::string_view body,
                             api::FieldProblems* repeated = nullptr);
bool is_json(std::string_view content_type);
Result<client::PatchType> patch_type(std::string_view content_type);
// The body of a patch, of a type that patch_type() knows. `repeated` gets the keys that a document has twice.
Result<api::Json> parse_patch(std::string_view content_type, std::string_view body,
                              api::FieldProblems& repeated);

}  // namespace mk::apiserver
