#pragma once

#include "mk/api/protobuf_wire.h"

// The envelopes and limits of Kubernetes' protobuf encoding.
namespace mk::api::protobuf {

inline constexpr std::string_view kMagic{"k8s\0", 4};

// runtime.Unknown and its runtime.TypeMeta, metav1.WatchEvent.
namespace unknown {
enum : std::uint32_t { kTypeMeta = 1, kRaw = 2, kContentEncoding = 3, kContentType = 4 };
enum : std::uint32_t { kApiVersion = 1, kKind = 2 };
}  // namespace unknown
namespace watch_event {
enum : std::uint32_t { kType = 1, kObject = 2, kObjectRaw = 1 };
}  // namespace watch_event

// Messages within messages. A schema of a CRD nests deepest: two levels of JSON for each of its own.
inline constexpr int kDepthMax = 150;
inline constexpr int kRawDepthMax = 300;  // JSON within a RawExtension

}  // namespace mk::api::protobuf
