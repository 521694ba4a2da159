#include "images/layer_stream.h"

#include <sys/socket.h>

#include <algorithm>

#include "mk/rt/descriptors.h"
#include "mk/rt/frames.h"
#include "names/runtime.h"

namespace mk::runtime {
namespace {

constexpr std::size_t kStreamPiece = 128 << 10;  // libcurl's 16 KiB would wake the decompressor too often

}  // namespace

LayerStream::LayerStream(std::string digest, StreamSlots& slots, std::chrono::milliseconds head_time_max,
                         Unpack unpack)
    : digest_(std::move(digest)), slots_(slots), head_time_max_(head_time_max), unpack_(std::move(unpack)) {}

LayerStream::~LayerStream() {
  if (!has_begun()) return;
  ::shutdown(sender_.get(), SHUT_WR);
  if (!is_finished_) verdict_.set_value(Error(Reason::kInternalError, "the download was abandoned"));
  unpacked_.wait();
}

Result<void> LayerStream::restart() {
  position_ = 0;
  return ok();
}

bool LayerStream::begin() {
  if (std::chrono::steady_clock::now() - first_byte_ >= head_time_max_) return false;
  auto ends = rt::socket_pair();
  if (!ends.ok()) return false;
  std::tie(sender_, receiver_) = std::move(ends).value();
  if (!slots_.try_acquire()) return false;
  try {
    unpacked_ = std::async(std::launch::async, &LayerStream::run_unpack, this, verdict_.get_future().share());
  } catch (const std::system_error&) {
    slots_.release();
  }
  return has_begun();
}

// A decompressor may stop before the blob's end. The socket is then shut, so that the download does not
// block.
Result<void> LayerStream::run_unpack(const std::shared_future<Result<void>>& verdict) {
  struct AtEnd {
    LayerStream& stream;
    ~AtEnd() {
      stream.slots_.release();
      stream.has_unpack_ended_ = true;
      ::shutdown(stream.receiver_.get(), SHUT_RD);
    }
  } const at_end{*this};
  return unpack_(receiver_.get(), [&] {
    ::shutdown(receiver_.get(), SHUT_RD);
    return verdict.get();
  });
}

// If bytes are lost here, the unpacker has stopped reading, or fails on the truncated stream.
void LayerStream::flush() {
  if (!rt::send_fully(sender_.get(), unsent_)) ::shutdown(sender_.get(), SHUT_WR);
  unsent_.clear();
}

Result<void> LayerStream::write(std::string_view bytes) {
  // Invalid content is read to its end, because only the digest tells whether the image or the link is at
  // fault.
  if (has_unpack_ended_ && !unpacked_.get().ok() && !unpacked_.get().error().is(Reason::kInvalid))
    return unpacked_.get();
  if (taken_ == 0) first_byte_ = std::chrono::steady_clock::now();
  const std::int64_t repeated = std::min<std::int64_t>(taken_ - position_, std::ssize(bytes));
  position_ += std::ssize(bytes);
  bytes.remove_prefix(static_cast<std::size_t>(repeated));
  taken_ += std::ssize(bytes);
  hash_.update(bytes);
  unsent_ += bytes;
  if (!has_begun()) {
    if (taken_ < kHeadSize) return ok();
    has_declined_ = !begin();
    if (has_declined_) return Error(Reason::kConflict, "the layer cannot be unpacked as it arrives");
  }
  if (unsent_.size() >= kStreamPiece) flush();
  return ok();
}

Result<void> LayerStream::finish(Result<void> received, const std::string& host) {
  if (auto checked = check_blob_digest(hash_, digest_); received.ok() && !checked.ok())
    received = std::move(checked).error().wrap(host);
  if (received.ok()) flush();
  ::shutdown(sender_.get(), SHUT_WR);
  verdict_.set_value(received);
  is_finished_ = true;
  const Result<void>& unpacked = unpacked_.get();
  return received.ok() ? unpacked : received;
}

}  // namespace mk::runtime
