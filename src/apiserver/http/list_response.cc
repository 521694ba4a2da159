#include "http/list_response.h"

#include "http/list_encoder.h"

namespace mk::apiserver {
namespace {

constexpr int kUnreadListSeconds = 60;  // Kubernetes' request timeout
constexpr std::size_t kGzipStateBytes = 300 << 10;

struct ListStream {
  Call& call;
  ListEncoder& encoder;
  Reservation& memory;
  std::optional<ListTurns::Ticket> ticket = {};  // none: the list is cheap to encode
  bool writing = false;
};

rt::Task<Result<ListEncoder::Piece>> next_piece(ListStream& stream) {
  if (stream.ticket) co_await stream.ticket->acquire();
  auto piece = co_await stream.encoder.next();
  if (stream.ticket) stream.ticket->release();
  co_return piece;
}

// `piece` is reserved already. Returning early cuts the response, so that the client sees the failure.
rt::Task<> stream_list(ListStream& stream, ListEncoder::Piece piece) {
  Call& call = stream.call;
  auto body = co_await start_body(call, 200, answer_headers(call, stream.encoder.content_type()));
  if (!body.ok()) co_return;
  for (;;) {
    stream.writing = true;
    if (!(co_await (*body)->write(std::move(piece.chunks))).ok()) co_return;
    call.sent += piece.size;
    if (stream.encoder.done()) break;
    stream.writing = false;
    auto next = co_await next_piece(stream);
    if (!next.ok()) co_return;
    stream.memory.remove(piece.size);
    piece = std::move(next).value();
    stream.memory.add(piece.size);
  }
  (void)co_await (*body)->finish();
}

// A list that waits for its client gives up its seats. This task ends when the client has stopped reading,
// because the list keeps old versions of its objects alive.
rt::Task<> until_unread(ListStream& stream, rt::Clock& clock) {
  for (int stalled = 0; stalled < kUnreadListSeconds;) {
    const std::size_t sent = stream.call.sent;
    co_await clock.sleep_for(std::chrono::seconds(1));
    if (stream.writing) stream.call.seats = Seats();
    stalled = stream.writing && stream.call.sent == sent ? stalled + 1 : 0;
  }
}

}  // namespace

rt::Task<Result<void>> answer_list(Call& call, ListResult list, Cacher& cacher, ListTurns& turns,
                                   rt::Clock& clock) {
  Reservation memory(cacher.budget(), call.user.name);
  // The reply to a deletecollection is not refused: its work is done.
  const auto reserve = [&](std::size_t bytes) {
    if (call.info.verb == "list") return memory.require(bytes);
    memory.add(bytes);
    return ok();
  };
  // A long list is admitted before any of it is encoded, a short one if its first piece is large.
  constexpr std::size_t kLongList = 256;
  const bool is_long = list.items.size() >= kLongList;
  const std::size_t buffers =
      list.items.size() * sizeof(api::Packed) + (wants_gzip(call) ? kGzipStateBytes : 0);
  if (is_long) MK_CO_TRY(reserve(buffers + 2 * kLargeBody));
  ListEncoder encoder(call, list, cacher.encoded_items());
  ListStream stream{call, encoder, memory};
  if (is_long && !sends_bytes(call)) stream.ticket.emplace(turns, call.user.name);
  MK_CO_ASSIGN(ListEncoder::Piece piece, co_await next_piece(stream));
  if (is_long) memory.remove(2 * kLargeBody);
  if (piece.size >= (is_long ? 2 : 1) * kLargeBody) {
    MK_CO_TRY(reserve(piece.size + (is_long ? 0 : buffers)));
  } else {
    memory.add(piece.size);
  }
  while (call.audits_response && !encoder.done()) {
    MK_CO_ASSIGN(const ListEncoder::Piece more, co_await next_piece(stream));
    piece.chunks.insert(piece.chunks.end(), more.chunks.begin(), more.chunks.end());
    piece.size += more.size;
    constexpr std::size_t kAuditGrowth = 8;  // the audit log parses the whole response
    MK_CO_TRY(reserve(kAuditGrowth * piece.size));
    memory.remove(kAuditGrowth * piece.size - more.size);
  }
  call.status = 200;
  if (encoder.done()) {
    (void)co_await send_body(call, 200, answer_headers(call, encoder.content_type()),
                             std::move(piece.chunks));
  } else {
    co_await rt::race(stream_list(stream, std::move(piece)), until_unread(stream, clock));
  }
  co_return ok();
}

}  // namespace mk::apiserver
