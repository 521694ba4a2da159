#include "mk/net/grpc.h"

#include "grpc_frames.h"
#include "http2_client_session.h"
#include "mk/base/strings.h"

namespace mk::net {

namespace {

Request grpc_request(const GrpcCall& call) {
  Request out("POST", call.method);
  out.headers.add("host", call.authority);
  out.headers.add("content-type", "application/grpc");
  out.headers.add("te", "trailers");
  out.headers.add("user-agent", call.user_agent);
  out.body = grpc_framed(call.message);
  return out;
}

// An answer without a message has its status in the headers.
Result<GrpcAnswer> grpc_answer(const Http2ClientStream& stream) {
  const Headers& fields = stream.trailers.has("grpc-status") ? stream.trailers : stream.response.headers;
  if (!fields.has("grpc-status"))
    return Error(
        Reason::kServiceUnavailable,
        "the server does not speak gRPC: " +
            (stream.continued ? "HTTP status " + std::to_string(stream.response.status) : "no answer"));
  const std::string text(fields.get("grpc-message"));
  GrpcAnswer out;
  out.code = static_cast<int>(parse_int(fields.get("grpc-status")).value_or(2));  // UNKNOWN
  out.text = url_decode(text, false).value_or(text);
  return out;
}

}  // namespace

rt::Task<Result<GrpcAnswer>> call_grpc(RawStream& connection, GrpcCall call) {
  std::string message;
  std::function<void(std::string)> keep = [&message](std::string one) { message = std::move(one); };
  auto answer = co_await stream_grpc(connection, std::move(call), std::move(keep));
  if (answer.ok()) answer->message = std::move(message);
  co_return answer;
}

rt::Task<Result<GrpcAnswer>> stream_grpc(RawStream& connection, GrpcCall call,
                                         std::function<void(std::string)> each) {
  Http2ClientSession session;
  const auto stream = session.submit(grpc_request(call), false, false);
  std::string received;
  bool is_compressed = false;
  for (;;) {
    for (std::string out = session.take_output(); !out.empty(); out = session.take_output())
      MK_CO_TRY(co_await connection.write_all(std::move(out)));
    if (stream->closed) break;
    MK_CO_ASSIGN(const std::string data, co_await connection.read_some(64 << 10));
    if (data.empty()) co_return Error(Reason::kServiceUnavailable, "the connection was closed");
    const bool fed = session.feed(data);
    received += session.take_received(*stream);
    if (received.size() > kGrpcMessageMax + kGrpcHead)
      co_return Error(Reason::kInvalid, "the answer is too large");
    for (;;) {
      is_compressed |= !received.empty() && received[0] != 0;
      auto message = take_grpc_message(received);
      if (!message) break;
      each(std::move(*message));
    }
    if ((!fed || session.is_over()) && !stream->closed)
      co_return Error(Reason::kServiceUnavailable, "the peer does not speak HTTP/2");
  }
  auto answer = grpc_answer(*stream);
  if (answer.ok() && is_compressed) co_return Error(Reason::kInvalid, "the answer is compressed");
  co_return answer;
}

}  // namespace mk::net
