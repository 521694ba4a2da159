#include "raw_stream.h"

#include "mk/net/account.h"
#include "mk/net/edge.h"

namespace mk::net {
namespace {

constexpr std::size_t kTlsRecordBytes = 16 << 10;

class RawStreamImpl : public RawStream, public RemotePeer, public Accounted {
 public:
  RawStreamImpl(std::shared_ptr<Stream> stream, std::string account)
      : stream_(std::move(stream)), account_(std::move(account)) {}
  ~RawStreamImpl() override { stream_->close(); }

  rt::Task<Result<std::string>> read_some(std::size_t count_max) override {
    auto stream = stream_;
    // The buffer comes into being when there is something to read: a quiet tunnel costs none.
    if (!stream->has_pending() && !at_end_) MK_CO_TRY(co_await stream->wait_readable());
    std::string data(std::min<std::size_t>(count_max, 64 << 10), '\0');
    auto count = co_await stream->read_some(data.data(), data.size());
    if (!count) co_return std::move(count).error();
    // TLS returns one record at a time. In a bulk transfer, those that have arrived are passed on together.
    std::size_t size = *count;
    while (size >= kTlsRecordBytes && size < data.size()) {
      const std::ptrdiff_t more = stream->try_read(data.data() + size, data.size() - size);
      at_end_ = more == 0;
      if (more <= 0) break;
      size += static_cast<std::size_t>(more);
    }
    data.resize(size);
    co_return data;
  }

  rt::Task<Result<void>> write_all(std::string data) override {
    auto stream = stream_;
    co_return co_await stream->write(data);
  }

  rt::Task<> flush() override {
    auto stream = stream_;
    co_await stream->flush();
  }

  void close_write() override { stream_->close_write(); }
  void close() override { stream_->close(); }
  std::string remote_address() const override { return stream_->remote_address(); }
  std::string account() const override { return account_; }

 private:
  std::shared_ptr<Stream> stream_;
  const std::string account_;
  bool at_end_ = false;  // the end or an error has been read, and the socket may not become readable again
};

// When `to` has gone, its last words may still be on their way to `from`, who may not take them before it has
// been rid of its own. So it is listened to for a while.
rt::Task<> pass_on(std::shared_ptr<RawStream> from, std::shared_ptr<RawStream> to) {
  constexpr std::size_t kUnheardMax = 1 << 20;
  for (std::size_t unheard = 0; unheard < kUnheardMax;) {
    auto data = co_await from->read_some(64 << 10);
    if (!data.ok() || data->empty()) break;
    const std::size_t size = data->size();
    if (unheard > 0 || !(co_await to->write_all(std::move(data).value())).ok()) unheard += size;
  }
  co_await to->flush();
}

}  // namespace

rt::Task<> join_streams(std::shared_ptr<RawStream> one, std::shared_ptr<RawStream> other) {
  co_await rt::race(pass_on(one, other), pass_on(other, one));
  one->close();
  other->close();
}

std::unique_ptr<RawStream> make_raw_stream(std::shared_ptr<Stream> stream, std::string account) {
  return std::make_unique<RawStreamImpl>(std::move(stream), std::move(account));
}

}  // namespace mk::net
