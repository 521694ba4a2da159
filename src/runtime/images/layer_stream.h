#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <semaphore>
#include <string>

#include "images/blobs.h"

namespace mk::runtime {

// Each stream has two processes with the windows of their decoders, so a store has only a few.
inline constexpr int kLayerStreamsMax = 6;
using StreamSlots = std::counting_semaphore<kLayerStreamsMax>;

// A blob that is unpacked on a second thread while it arrives, and is never stored. A stream cannot outlive
// its pull, so it holds back the first bytes and begins only if they came fast. Otherwise write() fails, and
// the caller stores head() and continues on the disk.
class LayerStream final : public BlobSink {
 public:
  static constexpr std::int64_t kHeadSize = 512 << 10;

  // Returns once the whole blob has arrived with the right digest, or with the reason why it has not.
  using Verdict = std::function<Result<void>()>;
  // Reads the blob from `socket`. It must not publish anything before the verdict.
  using Unpack = std::function<Result<void>(int socket, const Verdict& verdict)>;

  LayerStream(std::string digest, StreamSlots& slots, std::chrono::milliseconds head_time_max, Unpack unpack);
  ~LayerStream() override;

  std::int64_t size() const override { return position_; }
  Result<void> restart() override;  // the bytes that come again are skipped
  Result<void> write(std::string_view bytes) override;

  bool has_begun() const { return unpacked_.valid(); }
  bool has_declined() const { return has_declined_; }
  std::int64_t taken() const { return taken_; }      // unlike size(), it is not reset by restart()
  std::string_view head() const { return unsent_; }  // all bytes so far, until it has begun
  // Ends a stream that has begun. `received` is the result of the download from `host`.
  Result<void> finish(Result<void> received, const std::string& host);

 private:
  bool begin();
  Result<void> run_unpack(const std::shared_future<Result<void>>& verdict);
  void flush();

  const std::string digest_;
  StreamSlots& slots_;
  const std::chrono::milliseconds head_time_max_;
  const Unpack unpack_;
  std::chrono::steady_clock::time_point first_byte_;
  pki::Sha256 hash_;
  std::int64_t position_ = 0, taken_ = 0;  // they differ after restart()
  std::string unsent_;
  UniqueFd sender_, receiver_;
  bool has_declined_ = false, is_finished_ = false;
  std::atomic<bool> has_unpack_ended_ = false;
  std::promise<Result<void>> verdict_;
  std::shared_future<Result<void>> unpacked_;
};

}  // namespace mk::runtime
