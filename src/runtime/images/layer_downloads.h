#pragma once

#include <atomic>
#include <condition_variable>
#include <future>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "images/install.h"
#include "mk/base/mutex.h"

namespace mk::runtime {

Error pull_cancelled();

// Into the store of blobs, continuing where an earlier attempt ended.
Result<void> download_blob(ImageJob& job, RegistryClient& client, const Descriptor& blob);

// Downloads the missing layers of an image on a few threads, lowest first. A layer is unpacked as it arrives
// where that is possible (layer_stream.h), and is otherwise left in the store of blobs.
class LayerDownloads {
 public:
  // The job's lease must hold the layers and their blobs.
  LayerDownloads(ImageJob& job, RegistryClient& client, const Manifest& manifest, const ImageConfig& config);
  ~LayerDownloads();  // waits for the downloads that have begun

  // Returns when the layer or its blob is in the store. All layers below it must be unpacked.
  Result<void> wait(std::size_t index);

 private:
  void work();
  Result<void> download(std::size_t index);
  Result<void> stream(std::size_t index);
  Result<void> receive_patiently(const Descriptor& blob, LayerStream& stream);
  Result<void> await_parents(std::size_t index);
  void stop();

  ImageJob& job_;
  RegistryClient& client_;
  const std::vector<Descriptor>& blobs_;
  const std::vector<std::string>& diff_ids_;
  const std::vector<std::string> chain_;
  std::map<std::string, int> uses_;  // of each blob by the image
  std::vector<std::packaged_task<Result<void>()>> tasks_;
  std::map<std::string, std::shared_future<Result<void>>> results_;  // by the blob's digest
  std::atomic<std::size_t> next_task_ = 0;
  std::vector<std::thread> threads_;
  Mutex mutex_;
  std::size_t unpacked_ MK_GUARDED_BY(mutex_) = 0;  // so many of the lowest layers are in the store
  bool is_stopped_ MK_GUARDED_BY(mutex_) = false;
  std::condition_variable changed_;
};

}  // namespace mk::runtime
