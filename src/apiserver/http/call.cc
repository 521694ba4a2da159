#include "http/call.h"

#include "errors/status.h"
#include "http/presentation.h"
#include "mk/api/cbor.h"
#include "mk/api/protobuf.h"
#include "mk/base/memory_charge.h"
#include "mk/client/any_server.h"
#include "mk/net/gzip.h"
#include "mk/rt/compute.h"

namespace mk::apiserver {

namespace {

constexpr std::string_view kJsonType = "application/json", kYamlType = "application/yaml";

std::string quote_warning(const std::string& text) {
  std::string out = "299 - \"";
  for (char c : text) {
    if (c == '"' || c == '\\') out.push_back('\\');
    out.push_back(c == '\n' || c == '\r' ? ' ' : c);
  }
  return out + "\"";
}

}  // namespace

net::Headers answer_headers(const Call& call, std::string_view content_type) {
  net::Headers headers;
  headers.add("Content-Type", std::string(content_type));
  headers.add("Cache-Control", "no-cache, private");
  headers.add("Audit-Id", call.audit_id);
  if (call.flow.schema) {
    headers.add("X-Kubernetes-PF-FlowSchema-UID", call.flow.schema->uid);
    headers.add("X-Kubernetes-PF-PriorityLevel-UID", call.flow.level->config().uid);
  }
  for (const auto& warning : call.warnings) headers.add("Warning", quote_warning(warning));
  return headers;
}

namespace {

constexpr std::size_t kGzipSlice = 128 << 10;  // bytes compressed in one job, about a millisecond
constexpr std::size_t kGzipWrite = 32 << 10;   // packed bytes kept before they are sent

// Packs while it sends, so that only a piece is in memory at any time.
class GzippedBody final : public net::BodyWriter {
 public:
  GzippedBody(std::unique_ptr<net::BodyWriter> body, rt::BlockingPool* pool)
      : body_(std::move(body)), pool_(pool) {}

  rt::Task<Result<void>> write(std::vector<SharedBytes> chunks) override {
    std::string_view text;  // the rest of the chunk before `next`
    auto next = chunks.begin();
    const auto compress_slice = [&] {
      for (std::size_t room = kGzipSlice; room > 0 && (!text.empty() || next != chunks.end());) {
        if (text.empty()) text = (next++)->view();
        const std::string_view part = text.substr(0, room);
        gzip_.write(part, out_);
        text.remove_prefix(part.size());
        room -= part.size();
      }
    };
    while (!text.empty() || next != chunks.end()) {
      co_await rt::compute(pool_, compress_slice);
      if (out_.size() >= kGzipWrite) MK_CO_TRY(co_await flush());
    }
    co_return ok();
  }

  rt::Task<Result<void>> finish() override {
    gzip_.finish(out_);
    MK_CO_TRY(co_await flush());
    co_return co_await body_->finish();
  }

 private:
  rt::Task<Result<void>> flush() { return body_->write({SharedBytes(std::exchange(out_, {}))}); }

  const std::unique_ptr<net::BodyWriter> body_;
  rt::BlockingPool* const pool_;
  net::GzipWriter gzip_;
  std::string out_;
};

rt::Task<Result<void>> send_gzipped(Call& call, int status, net::Headers headers,
                                    std::vector<SharedBytes> chunks) {
  // The exchange sees only the compressed pieces.
  MemoryCharge plain(MemoryUse::kBuffers, user_account(call.user.name));
  if (auto charged = plain.adopt(call.sent); !charged.ok()) {
    chunks.clear();
    co_await answer_error(call, charged.error());
    co_return charged;
  }
  MK_CO_ASSIGN(auto body, co_await start_body(call, status, std::move(headers)));
  MK_CO_TRY(co_await body->write(std::move(chunks)));
  co_return co_await body->finish();
}

}  // namespace

bool wants_gzip(const Call& call) {
  return call.info.method == "GET" &&
         net::accepts_gzip(call.exchange->request().headers.get("Accept-Encoding"));
}

rt::Task<Result<std::unique_ptr<net::BodyWriter>>> start_body(Call& call, int status, net::Headers headers) {
  if (!wants_gzip(call)) co_return co_await call.exchange->start(status, std::move(headers));
  headers.set("Content-Encoding", "gzip");
  headers.add("Vary", "Accept-Encoding");
  MK_CO_ASSIGN(auto body, co_await call.exchange->start(status, std::move(headers)));
  co_return std::unique_ptr<net::BodyWriter>(std::make_unique<GzippedBody>(std::move(body), call.encoders));
}

rt::Task<Result<void>> send_body(Call& call, int status, net::Headers headers,
                                 std::vector<SharedBytes> chunks) {
  std::size_t size = 0;
  for (const SharedBytes& chunk : chunks) size += chunk.size();
  call.sent = size;
  // A large response is charged to its user, which limits how many wait for their clients.
  if (size >= kLargeBody) call.seats = Seats();
  if (size < kLargeBody || !wants_gzip(call) || headers.has("Content-Encoding"))
    return call.exchange->respond(status, std::move(headers), std::move(chunks));
  return send_gzipped(call, status, std::move(headers), std::move(chunks));
}

namespace {

struct Encoded {
  std::string_view content_type;
  std::string text;
};

// A document as the client wants it; what has no protobuf form goes out in the client's next choice, or as
// JSON where there is none: the work is done, and front.cc has refused what could be refused before.
Encoded encode(const Call& call, const api::Object& body) {
  const Accepted* accepted = &call.accepted;
  if (accepted->encoding == Encoding::kProtobuf) {
    auto encoded = api::encode_protobuf(body);
    if (encoded.ok()) return {api::kProtobufMediaType, std::move(encoded).value()};
    accepted = accepted->otherwise.get();
  }
  const Encoding encoding = accepted ? accepted->encoding : Encoding::kJson;
  if (encoding == Encoding::kCbor) return {api::kCborMediaType, api::encode_cbor(body.json())};
  const bool is_yaml = encoding == Encoding::kYaml;
  const std::string_view type = is_yaml ? kYamlType : kJsonType;
  if ((is_yaml || call.query.flag("pretty")) && !too_deep_to_indent(body.json()))
    return {type, is_yaml ? api::to_yaml(body.json()) : api::to_pretty_json(body.json()) + "\n"};
  return {type, std::string(body.own_bytes().view()) + "\n"};
}

rt::Task<> answer_encoded(Call& call, int status, Encoded encoded) {
  std::vector<SharedBytes> chunks;
  chunks.emplace_back(std::move(encoded.text));
  call.status = status;
  (void)co_await send_body(call, status, answer_headers(call, encoded.content_type), std::move(chunks));
}

}  // namespace

rt::Task<> answer_json(Call& call, int status, const api::Json& body) {
  return answer_encoded(call, status, encode(call, api::Object(SharedBytes(api::to_json(body)))));
}

bool sends_bytes(const Call& call) {
  return call.accepted.transform == Transform::kNone && call.accepted.encoding == Encoding::kJson &&
         !call.query.flag("pretty");
}

rt::Task<> answer_object(Call& call, int status, api::Object object) {
  if (sends_bytes(call)) {
    std::vector<SharedBytes> chunks;
    chunks.push_back(object.bytes());
    call.status = status;
    (void)co_await send_body(call, status, answer_headers(call, kJsonType), std::move(chunks));
    co_return;
  }
  // The tree is larger than its text, and is freed before the response waits for its client.
  Encoded encoded = encode(call, present_object(Shape(call), std::exchange(object, {})));
  co_await answer_encoded(call, status, std::move(encoded));
}

rt::Task<> answer_error(Call& call, Error error) {
  call.accepted.transform = Transform::kNone;
  const api::Json status = status_of(error);
  Encoded encoded = encode(call, api::Object(status));
  net::Headers headers = answer_headers(call, encoded.content_type);
  if (call.unserved) headers.set(client::kUnservedHeader, "true");
  if (error.retry_after_seconds > 0) headers.set("Retry-After", std::to_string(error.retry_after_seconds));
  std::vector<SharedBytes> chunks;
  chunks.emplace_back(std::move(encoded.text));
  call.status = static_cast<int>(api::num(status, "code"));
  (void)co_await call.exchange->respond(call.status, std::move(headers), std::move(chunks));
}

rt::Task<> answer_text(Call& call, int status, std::string content_type, std::string body) {
  std::vector<SharedBytes> chunks;
  chunks.emplace_back(std::move(body));
  call.status = status;
  (void)co_await send_body(call, status, answer_headers(call, content_type), std::move(chunks));
}

}  // namespace mk::apiserver
