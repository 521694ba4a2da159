#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "context/context.h"
#include "mk/rt/group.h"
#include "pods/pod_manager.h"
#include "settings/settings.h"

namespace mk::kubelet {

// When an image was on the node first, and when a pod had it last.
struct ImageAge {
  rt::WallTime first_seen, last_used;
  rt::MonoTime unused_since = {};  // a step of the clock must not delete the images of an offline site
};

// The images that may go, the one longest unused first: nobody has them, they are old enough and were not
// imported. Pure.
std::vector<ImageInfo> unused_images(const std::vector<ImageInfo>& images,
                                     const std::set<std::string>& in_use,
                                     const std::map<std::string, ImageAge>& ages, rt::WallTime now,
                                     rt::Duration age_min);

// How much must go so that `low` per cent are in use; 0 below `high`, or if `high` is 100. Pure.
std::int64_t bytes_to_free(std::int64_t available, std::int64_t capacity, int high, int low);

// Deletes images that no pod needs when their disk fills up, or when they have been unused for too long.
class ImageCollector {
 public:
  ImageCollector(Context& context, PodManager& pods, const KubeletSettings& settings);
  ~ImageCollector();
  ImageCollector(const ImageCollector&) = delete;

  void start(rt::Group& group);
  rt::Task<> collect();      // old images, and down to the low threshold if the disk is above the high one
  rt::Task<> before_pull();  // down to the low threshold if the disk is above the high one
  rt::Task<bool> remove_unused();  // however young they are; false if there was none
  rt::Task<> make_room();          // those, and what failed pulls have left

 private:
  rt::Task<> run();
  std::set<std::string> look();  // who uses what; remembers when
  std::set<std::string> images_of_ended_pods() const;
  rt::Task<std::int64_t> free_bytes(std::int64_t wanted, rt::Duration age_min);
  rt::Task<std::int64_t> excess();  // the bytes that the thresholds ask to free
  rt::Task<> remove_old_images();
  rt::Task<bool> remove(ImageInfo image);

  Context& context_;
  PodManager& pods_;
  const int high_, low_;
  const rt::Duration age_min_, age_max_;
  std::map<std::string, ImageAge> ages_;  // by id
};

}  // namespace mk::kubelet
