#include "image_gc/image_collector.h"

#include <fmt/core.h>

#include <algorithm>

#include "context/events.h"
#include "eviction/pressure.h"
#include "mk/base/log.h"
#include "pods/image_puller.h"

namespace mk::kubelet {

namespace {
constexpr Log kLog("kubelet");
constexpr auto kEvery = std::chrono::minutes(5);
constexpr std::int64_t kAll = INT64_MAX;
}  // namespace

std::vector<ImageInfo> unused_images(const std::vector<ImageInfo>& images,
                                     const std::set<std::string>& in_use,
                                     const std::map<std::string, ImageAge>& ages, rt::WallTime now,
                                     rt::Duration age_min) {
  std::vector<ImageInfo> out;
  for (const auto& image : images) {
    const auto age = ages.find(image.id);
    const bool young = age == ages.end() || now - age->second.first_seen < age_min;
    if (!image.pinned && !young && in_use.count(image.id) == 0) out.push_back(image);
  }
  std::stable_sort(out.begin(), out.end(), [&](const ImageInfo& a, const ImageInfo& b) {
    const auto &left = ages.at(a.id), &right = ages.at(b.id);
    return std::tie(left.last_used, left.first_seen) < std::tie(right.last_used, right.first_seen);
  });
  return out;
}

std::int64_t bytes_to_free(std::int64_t available, std::int64_t capacity, int high, int low) {
  if (capacity <= 0 || high >= 100) return 0;
  const auto used = 100 - available * 100 / capacity;
  if (used < high) return 0;
  return std::max<std::int64_t>(0, capacity * (100 - low) / 100 - available);
}

ImageCollector::ImageCollector(Context& context, PodManager& pods, const KubeletSettings& settings)
    : context_(context),
      pods_(pods),
      high_(settings.image_gc_high),
      low_(settings.image_gc_low),
      age_min_(settings.image_age_min),
      age_max_(settings.image_age_max) {
  context_.runtime.images->is_needed_by_pod = [this](const std::string& id) {
    const auto workers = pods_.workers();
    return std::any_of(workers.begin(), workers.end(),
                       [&](const PodWorker* worker) { return worker->images_in_use().contains(id); });
  };
}

ImageCollector::~ImageCollector() {
  context_.runtime.images->is_needed_by_pod = nullptr;
}

void ImageCollector::start(rt::Group& group) {
  group.spawn("image collection", run());
}

rt::Task<> ImageCollector::run() {
  while (true) {
    co_await collect();
    co_await context_.clock.sleep_for(kEvery);
  }
}

std::set<std::string> ImageCollector::look() {
  const auto now = context_.clock.now();
  std::set<std::string> in_use;
  for (const PodWorker* worker : pods_.workers()) in_use.merge(worker->images_in_use());
  std::map<std::string, ImageAge> ages;
  for (const auto& image : context_.runtime.images->list()) {
    const auto known = ages_.find(image.id);
    auto& age = ages[image.id] =
        known == ages_.end() ? ImageAge{image.stored_at.value_or(now), {}} : known->second;
    // The clock may have been put back.
    age.first_seen = std::min(age.first_seen, now);
    if (in_use.count(image.id) != 0 || age.last_used > now) age.last_used = now;
    if (in_use.contains(image.id) || known == ages_.end()) age.unused_since = context_.clock.mono();
  }
  ages_ = std::move(ages);
  return in_use;
}

std::set<std::string> ImageCollector::images_of_ended_pods() const {
  std::set<std::string> out;
  for (const api::Object& pod : pods_.all_ended())
    out.merge(images_named_by(corev1::Pod(pod), *context_.runtime.images));
  return out;
}

// Deletes until so much is gone; what shares layers with others frees less than it says.
rt::Task<std::int64_t> ImageCollector::free_bytes(std::int64_t wanted, rt::Duration age_min) {
  auto in_use = look();
  // The next run of a CronJob needs its image, so that goes only if a pull or a pod lacks room.
  if (wanted != kAll) in_use.merge(images_of_ended_pods());
  const auto images =
      unused_images(context_.runtime.images->list(), in_use, ages_, context_.clock.now(), age_min);
  std::int64_t freed = 0;
  for (const auto& image : images) {
    if (freed >= wanted) break;
    if (co_await remove(image)) freed += image.size;
  }
  co_return freed;
}

rt::Task<> ImageCollector::remove_old_images() {
  const auto in_use = look();
  if (age_max_.count() == 0) co_return;
  for (const std::string& id : images_of_ended_pods()) ages_[id].unused_since = context_.clock.mono();
  auto images = unused_images(context_.runtime.images->list(), in_use, ages_, context_.clock.now(), age_min_);
  std::erase_if(images, [this](const ImageInfo& image) {
    return context_.clock.mono() - ages_.at(image.id).unused_since <= age_max_;
  });
  for (const auto& image : images) (void)co_await remove(image);
}

rt::Task<bool> ImageCollector::remove(ImageInfo image) {
  auto removed = co_await context_.runtime.images->remove(image.id);
  if (!removed.ok()) {
    kLog.warn("cannot remove an unused image", "image", image.id, "error", removed.error().message());
    co_return false;
  }
  kLog.info("removed an unused image", "image", image.names.empty() ? image.id : image.names.front(), "bytes",
            image.size);
  ages_.erase(image.id);
  co_return true;
}

rt::Task<bool> ImageCollector::remove_unused() {
  co_return co_await free_bytes(kAll, rt::Duration::zero()) > 0;
}

rt::Task<> ImageCollector::make_room() {
  (void)co_await remove_unused();
  co_await context_.runtime.images->discard(UnfinishedPulls::kAll);
}

rt::Task<> ImageCollector::collect() {
  co_await remove_old_images();
  co_await context_.runtime.images->discard(UnfinishedPulls::kExpired);
  const auto wanted = co_await excess();
  if (wanted == 0) co_return;
  const auto freed = co_await free_bytes(wanted, age_min_);
  if (freed >= wanted) co_return;
  context_.events.node(
      "Warning", "FreeDiskSpaceFailed",
      fmt::format("Failed to garbage collect required amount of images. Attempted to free {} bytes, "
                  "but only found {} bytes eligible to free.",
                  wanted, freed));
}

rt::Task<> ImageCollector::before_pull() {
  if (const auto wanted = co_await excess(); wanted > 0) (void)co_await free_bytes(wanted, age_min_);
}

rt::Task<std::int64_t> ImageCollector::excess() {
  auto read = [dir = context_.options.data_dir] { return read_signals(dir); };
  const Observations seen = co_await context_.pool.run(std::move(read));
  const auto files = seen.find(Signal::kImageFs);
  if (files == seen.end()) co_return 0;
  co_return bytes_to_free(files->second.available, files->second.capacity, high_, low_);
}

}  // namespace mk::kubelet
