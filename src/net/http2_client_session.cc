#include "http2_client_session.h"

#include "http2_fields.h"
#include "http_text.h"
#include "mk/base/assert.h"
#include "mk/base/strings.h"

namespace mk::net {

struct Http2ClientSession::Callbacks {
  static constexpr std::size_t kHeaderBytesMax = 1 << 20, kBytesPerField = 32;  // RFC 9113, section 6.5.2

  static Http2ClientSession& self(void* data) { return *static_cast<Http2ClientSession*>(data); }
  static std::string_view view(const std::uint8_t* data, std::size_t size) {
    return {reinterpret_cast<const char*>(data), size};
  }

  static int on_header(nghttp2_session*, const nghttp2_frame* frame, const std::uint8_t* name,
                       std::size_t name_size, const std::uint8_t* value, std::size_t value_size, std::uint8_t,
                       void* data) {
    Http2ClientStream* const stream = self(data).find(frame->hd.stream_id);
    if (frame->hd.type != NGHTTP2_HEADERS || stream == nullptr) return 0;
    const std::string_view key = view(name, name_size), text = view(value, value_size);
    // HPACK repeats a field of 4 KiB for one byte.
    stream->header_bytes += key.size() + text.size() + kBytesPerField;
    if (stream->header_bytes > kHeaderBytesMax) return NGHTTP2_ERR_CALLBACK_FAILURE;
    if (key == ":status") {
      stream->response = Response();
      stream->response.status = static_cast<int>(parse_int(text).value_or(502));
    } else {
      (stream->head_done ? stream->trailers : stream->response.headers)
          .add(std::string(key), std::string(text));
    }
    return 0;
  }

  static int on_data(nghttp2_session* session, std::uint8_t, std::int32_t id, const std::uint8_t* bytes,
                     std::size_t size, void* data) {
    nghttp2_session_consume_connection(session, size);
    if (Http2ClientStream* const stream = self(data).find(id)) {
      stream->received.append(view(bytes, size));
      stream->changed.notify_all();
    }
    return 0;
  }

  static int on_frame(nghttp2_session*, const nghttp2_frame* frame, void* data) {
    Http2ClientStream* const stream = self(data).find(frame->hd.stream_id);
    if (stream == nullptr || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)) return 0;
    if (frame->hd.type == NGHTTP2_HEADERS) {
      stream->continued = true;
      stream->head_done = stream->head_done || stream->response.status / 100 != 1;
    }
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) stream->ended = true;
    stream->changed.notify_all();
    return 0;
  }

  static int on_close(nghttp2_session*, std::int32_t id, std::uint32_t code, void* data) {
    const auto entry = self(data).streams_.extract(id);
    if (entry.empty()) return 0;
    entry.mapped()->closed = true;
    entry.mapped()->refused = code == NGHTTP2_REFUSED_STREAM;
    entry.mapped()->changed.notify_all();
    return 0;
  }

  static ssize_t read_body(nghttp2_session*, std::int32_t id, std::uint8_t* to, std::size_t room,
                           std::uint32_t* flags, nghttp2_data_source*, void* data) {
    Http2ClientStream* const stream = self(data).find(id);
    if (stream == nullptr) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    const std::size_t size = stream->body.copy(reinterpret_cast<char*>(to), room, stream->body_sent);
    stream->body_sent += size;
    if (stream->body_sent == stream->body.size()) {
      stream->body.clear();
      stream->body_sent = 0;
      stream->changed.notify_all();
      if (stream->body_ends) *flags |= NGHTTP2_DATA_FLAG_EOF;
      if (size == 0 && !stream->body_ends) return NGHTTP2_ERR_DEFERRED;
    }
    return static_cast<ssize_t>(size);
  }
};

Http2ClientSession::Http2ClientSession(std::uint32_t stream_window) {
  constexpr std::int32_t kSharedWindow = 16 << 20;  // only the streams' windows bound what is kept
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_option* option = nullptr;
  MK_ASSERT(nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&option) == 0);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, Callbacks::on_header);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, Callbacks::on_data);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, Callbacks::on_frame);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, Callbacks::on_close);
  nghttp2_option_set_no_auto_window_update(option, 1);
  MK_ASSERT(nghttp2_session_client_new2(&session_, callbacks, this, option) == 0);
  nghttp2_session_callbacks_del(callbacks);
  nghttp2_option_del(option);
  const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
                                             {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, stream_window}};
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, std::size(settings));
  nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kSharedWindow);
}

Http2ClientSession::~Http2ClientSession() {
  nghttp2_session_del(session_);
}

Http2ClientStream* Http2ClientSession::find(std::int32_t id) {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : found->second.get();
}

std::shared_ptr<Http2ClientStream> Http2ClientSession::submit(Request request, bool tls, bool follows) {
  auto stream = std::make_shared<Http2ClientStream>();
  stream->body = std::move(request.body);
  stream->body_ends = !follows;
  Headers headers;
  for (const auto& [name, value] : request.headers.all())
    if (!same_name(name, "host")) headers.add(name, value);
  const Http2Fields fields(headers, {{":method", request.method},
                                     {":scheme", tls ? "https" : "http"},
                                     {":path", request.target},
                                     {":authority", request.headers.get("Host")}});
  nghttp2_data_provider provider{};
  provider.read_callback = Callbacks::read_body;
  stream->id = nghttp2_submit_request(session_, nullptr, fields.all().data(), fields.all().size(),
                                      follows || !stream->body.empty() ? &provider : nullptr, nullptr);
  if (stream->id > 0) streams_[stream->id] = stream;
  stream->closed = stream->refused = stream->id <= 0;
  return stream;
}

void Http2ClientSession::resume(const Http2ClientStream& stream) {
  if (!stream.closed) nghttp2_session_resume_data(session_, stream.id);
}

std::string Http2ClientSession::take_received(Http2ClientStream& stream) {
  if (!stream.received.empty() && !stream.closed)
    nghttp2_session_consume_stream(session_, stream.id, stream.received.size());
  return std::exchange(stream.received, std::string());
}

void Http2ClientSession::cancel(const Http2ClientStream& stream) {
  if (!stream.closed) nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream.id, NGHTTP2_CANCEL);
}

void Http2ClientSession::ping() {
  nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr);
}

bool Http2ClientSession::feed(std::string_view data) {
  const auto* bytes = reinterpret_cast<const std::uint8_t*>(data.data());
  return nghttp2_session_mem_recv(session_, bytes, data.size()) == static_cast<ssize_t>(data.size());
}

std::string Http2ClientSession::take_output() {
  constexpr std::size_t kEnough = 64 << 10;
  std::string out;
  const std::uint8_t* data = nullptr;
  for (ssize_t size = 0; out.size() < kEnough && (size = nghttp2_session_mem_send(session_, &data)) > 0;)
    out.append(Callbacks::view(data, static_cast<std::size_t>(size)));
  return out;
}

void Http2ClientSession::abandon() {
  while (!streams_.empty()) Callbacks::on_close(session_, streams_.begin()->first, NGHTTP2_CANCEL, this);
}

bool Http2ClientSession::is_over() const {
  return nghttp2_session_want_read(session_) == 0;
}

bool Http2ClientSession::accepts_requests() const {
  return nghttp2_session_check_request_allowed(session_) != 0;
}

bool Http2ClientSession::is_full() const {
  return streams_.size() >=
         nghttp2_session_get_remote_settings(session_, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
}

}  // namespace mk::net
