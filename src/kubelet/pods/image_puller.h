#pragma once

#include <set>
#include <string>
#include <variant>

#include "mk/api/object.h"
#include "mk/runtime/pushed_images.h"
#include "pods/backoff.h"
#include "pods/pod_context.h"
#include "status/pod_status.h"

namespace mk::kubelet {

// Why there is no image yet, and when to try again.
struct ImageWait {
  ReasonMessage why;
  rt::WallTime retry;
};
using ImageAnswer = std::variant<ImageInfo, ImageWait>;

// IfNotPresent where the spec names no policy.
corev1::PullPolicy pull_policy(api::Enum<corev1::PullPolicy> given);

// Gets a container's image onto the node according to its pull policy, with events and back-off.
class ImagePuller {
 public:
  explicit ImagePuller(PodContext& context) : context_(context) {}
  rt::Task<ImageAnswer> ensure(api::Object pod, std::string container);
  // Any image of the pod; `container` may be "" (events are the pod's then).
  rt::Task<ImageAnswer> ensure_image(api::Object pod, std::string image, corev1::PullPolicy policy,
                                     std::string container);
  // Returns true as soon as the name has been pushed since its last pull, and false at `end`.
  rt::Task<bool> wait_for_push(std::string image, rt::WallTime end);

 private:
  // What the pushed images say about a name that a registry does not give: "", or "; " and a sentence.
  std::string pushed_instead(const std::string& image) const;
  // Returns the stored image, unless it is private and the pod lacks the credentials for it.
  rt::Task<std::optional<ImageInfo>> find_accessible(api::Object pod, std::string image);
  std::optional<ImageInfo> find_last_run(const api::Object& pod, const std::string& container,
                                         const std::string& image) const;
  ImageInfo use_last_run(const api::Object& pod, const std::string& container, const std::string& image,
                         ImageInfo last, std::string_view why);
  // Returns "NAME@DIGEST", or nullopt if the image is not a pushed one. An error means that this is unknown.
  rt::Task<Result<std::optional<std::string>>> find_pushed(std::string image);
  std::vector<ImagePeer> servers() const;
  // `pushed` is what find_pushed() has returned, or "".
  rt::Task<ImageAnswer> pull(api::Object pod, std::string container, std::string image, std::string pushed);
  ImageAnswer give_up(const api::Object& pod, const std::string& container, const std::string& image,
                      const Error& error);
  rt::Task<std::vector<RegistryAuth>> credentials(api::Object pod, std::string image);

  PodContext& context_;
  Backoff backoff_;
  std::optional<std::vector<PushedImage>> pushed_;  // what the servers have last told this pod
  rt::MonoTime asks_again_at_;  // after a timeout, so that the pod's other containers do not wait too
};

// The credentials of a kubernetes.io/dockerconfigjson or dockercfg Secret that fit an image's registry.
std::vector<RegistryAuth> registry_auths(const api::Object& secret, std::string_view image);

// Those of the node's own files and credential providers.
rt::Task<std::vector<RegistryAuth>> node_auths(PodContext& context, api::Object pod, std::string image);

// The ids of the stored images that the pod's spec or status names. A pushed image is stored without its tag.
std::set<std::string> images_named_by(corev1::Pod pod, const ImageStore& images);

}  // namespace mk::kubelet
