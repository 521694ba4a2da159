#pragma once

#include <string_view>

#include "mk/api/view.h"

// A pod that was read from the node's disk carries one more top-level field until a server confirms the pod.
// The API server drops unknown fields, so no user can set it.
namespace mk::kubelet {

inline constexpr std::string_view kSavedPodField = "offline";
inline constexpr std::string_view kSavedPodStarts = "start", kSavedPodWaits = "wait";

// "": a server has confirmed the pod.
inline std::string_view saved_pod_state(const api::Object& pod MK_INSIDE) {
  return api::view_of<api::Map<std::string_view>>(pod)[kSavedPodField];
}

inline bool is_saved_pod(const api::Object& pod) {
  return !saved_pod_state(pod).empty();
}

inline bool waits_for_server(const api::Object& pod) {
  return saved_pod_state(pod) == kSavedPodWaits;
}

}  // namespace mk::kubelet
