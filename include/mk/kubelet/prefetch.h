#pragma once

#include <string>
#include <vector>

#include "mk/api/json.h"

// A server has a node pull an image before any pod needs it. It repeats its POST until the answer is final.
namespace mk::kubelet {

inline constexpr const char* kPrefetchPath = "/prefetch";

struct PrefetchRequest {
  std::string image = {}, policy = {};
  // The future pod, and its pull Secrets. The node cannot read these, which may not exist yet.
  api::Json pod = {};
  std::vector<api::Json> secrets = {};

  static void fields(auto&& field) {
    field("image", &PrefetchRequest::image);
    field("policy", &PrefetchRequest::policy);
    field("pod", &PrefetchRequest::pod);
    field("secrets", &PrefetchRequest::secrets);
  }
};

struct PrefetchAnswer {
  bool is_final = false;
  std::string error = {};
  std::string image_id = {};  // of the image that the node now has under that name
  std::string digest = {};    // by which its registry serves it

  static void fields(auto&& field) {
    field("final", &PrefetchAnswer::is_final);
    field("error", &PrefetchAnswer::error);
    field("imageID", &PrefetchAnswer::image_id);
    field("digest", &PrefetchAnswer::digest);
  }
};

}  // namespace mk::kubelet
