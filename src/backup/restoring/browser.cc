#include "restoring/browser.h"

#include <condition_variable>

#include "mk/api/record.h"
#include "mk/base/ids.h"
#include "mk/base/mutex.h"
#include "mk/base/strings.h"
#include "restoring/claim_reading.h"

namespace mk::backup {
namespace {

constexpr std::size_t kStreamsMax = 4, kPieceBytes = 1 << 20;
constexpr auto kReaderPatience = std::chrono::minutes(2);

// Carries bytes from the thread of a source to the requests of its reader. The source waits while a piece is
// unread, and is stopped if the reader does not return.
class PieceBuffer {
 public:
  explicit PieceBuffer(std::shared_ptr<restic::Control> control) : control_(std::move(control)) {}

  void write(std::string_view bytes) {
    MutexLock lock(mutex_);
    while (unread_.size() >= kPieceBytes && !control_->stop) {
      lock.wait_until(changed_, std::chrono::steady_clock::now() + std::chrono::milliseconds(200));
      if (is_overdue()) control_->stop = true;
    }
    if (!control_->stop) unread_.append(bytes);
    if (unread_.size() >= kPieceBytes) changed_.notify_all();
  }

  void end(Result<void> result) {
    const MutexLock lock(mutex_);
    // write() drops bytes after a stop, which a source that was about to end may not have noticed.
    result_ =
        control_->stop ? Error(Reason::kTimeout, "the server has stopped the transfer") : std::move(result);
    changed_.notify_all();
  }

  // Waits a moment for a whole piece. The source's error follows its last bytes.
  Result<ReadPiece> take(std::int64_t offset) {
    MutexLock lock(mutex_);
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(1);
    while (!result_ && unread_.size() < kPieceBytes && std::chrono::steady_clock::now() < deadline)
      lock.wait_until(changed_, deadline);
    read_at_ = std::chrono::steady_clock::now();
    if (offset != offset_) return Error(Reason::kConflict, "a piece of the transfer was lost");
    if (unread_.empty() && result_) MK_TRY(*result_);
    offset_ += std::ssize(unread_);
    changed_.notify_all();
    return ReadPiece{"", offset, base64_encode(std::exchange(unread_, {})), result_ && result_->ok()};
  }

  bool is_abandoned() {
    const MutexLock lock(mutex_);
    return is_overdue();
  }

 private:
  bool is_overdue() const MK_REQUIRES(mutex_) {
    return std::chrono::steady_clock::now() - read_at_ > kReaderPatience;
  }

  const std::shared_ptr<restic::Control> control_;
  Mutex mutex_;
  std::condition_variable changed_;
  std::string unread_ MK_GUARDED_BY(mutex_);
  std::int64_t offset_ MK_GUARDED_BY(mutex_) = 0;
  std::optional<Result<void>> result_ MK_GUARDED_BY(mutex_);
  std::chrono::steady_clock::time_point read_at_ MK_GUARDED_BY(mutex_) = std::chrono::steady_clock::now();
};

}  // namespace

struct Browser::Stream {
  explicit Stream(const Server& server) : run{server, activity} {}
  void stop() const { run.control.get()->stop = true; }

  Activity activity;
  const Run run;
  const std::shared_ptr<PieceBuffer> buffer = std::make_shared<PieceBuffer>(run.control.get());
};

bool Browser::answers(const apiserver::OperationCall& call) {
  return call.method == "POST" &&
         (call.rest == "read" || call.rest == "read-next" || call.rest == "read-close");
}

rt::Task<> Browser::fill(std::shared_ptr<Stream> stream, ReadRequest request) {
  ByteSink write = [buffer = stream->buffer](std::string_view bytes) { buffer->write(bytes); };
  stream->buffer->end(co_await read_claim(stream->run, std::move(request), std::move(write)));
}

Result<api::Json> Browser::open(const api::Json& body, rt::Group& tasks) {
  MK_ASSIGN(ReadRequest request, api::record::decode<ReadRequest>(body));
  if (is_closed_) return Error(Reason::kServiceUnavailable, "the server is stopping");
  std::erase_if(streams_, [](const auto& each) {
    const bool is_abandoned = each.second->buffer->is_abandoned();
    if (is_abandoned) each.second->stop();
    return is_abandoned;
  });
  if (streams_.size() >= kStreamsMax)
    return Error(Reason::kTooManyRequests,
                 "four other commands are reading backups; one that was killed counts for two minutes");
  const ReadPiece first{random_token(32)};
  const auto stream = streams_[first.id] = std::make_shared<Stream>(server_);
  tasks.spawn_contained("backup", "read a backup", fill(stream, std::move(request)));
  return api::record::encode(first);
}

rt::Task<Result<api::Json>> Browser::operate(apiserver::OperationCall call, rt::Group& tasks) {
  if (call.rest == "read") co_return open(call.body, tasks);
  MK_CO_ASSIGN(const ReadPiece asked, api::record::decode<ReadPiece>(call.body));
  const auto found = streams_.find(asked.id);
  if (found == streams_.end())
    co_return Error(Reason::kNotFound,
                    "the server has restarted, or the transfer has paused for two minutes");
  if (call.rest == "read-close") {
    found->second->stop();
    streams_.erase(found);
    co_return api::record::encode(asked);
  }
  auto take = [buffer = found->second->buffer, offset = asked.offset] { return buffer->take(offset); };
  MK_CO_ASSIGN(const ReadPiece piece, co_await server_.process.pool.run(std::move(take)));
  co_return api::record::encode(piece);
}

void Browser::close_all() {
  is_closed_ = true;
  for (const auto& [id, stream] : std::exchange(streams_, {})) stream->stop();
}

}  // namespace mk::backup
