#include "errors/status.h"
#include "front/resource_handlers.h"
#include "front/watch_socket.h"
#include "http/presentation.h"
#include "mk/api/cbor.h"
#include "mk/api/protobuf.h"
#include "mk/api/validation.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"
#include "mk/net/heartbeat.h"

// GET ...?watch=true: changes as they happen: one JSON document a line, one protobuf message a frame, or a
// sequence of CBOR. A client can ask for them through a WebSocket.
namespace mk::apiserver {

using api::Json;
using api::JsonObject;
using api::Object;

namespace {

constexpr std::size_t kBatchMax = 64;  // events gathered into one write when the client lags

// A write keeps its events for as long as the client does not read, so their bytes are limited too.
bool fills_write(const std::vector<SharedBytes>& chunks) {
  std::size_t bytes = 0;
  for (const SharedBytes& chunk : chunks) bytes += chunk.size();
  return bytes >= kLargeBody / 2;
}

// The event in protobuf; an object that cannot be told this way becomes an error the client sees.
SharedBytes protobuf_frame(std::string_view type, const Object& object) {
  auto frame = api::encode_protobuf_watch_frame(type, object);
  if (!frame.ok()) frame = api::encode_protobuf_watch_frame("ERROR", Object(status_of(frame.error())));
  return frame.ok() ? SharedBytes(std::move(frame).value()) : SharedBytes();
}

SharedBytes cbor_event(std::string_view type, Json object) {
  JsonObject event;
  event["type"] = api::text(type);
  event["object"] = std::move(object);
  return api::encode_cbor(std::move(event));
}

SharedBytes encoded_event(Encoding encoding, std::string_view type, const Object& object) {
  return encoding == Encoding::kCbor ? cbor_event(type, object.json()) : protobuf_frame(type, object);
}

// JSON is sent as the bytes that objects are kept in.
bool encodes(const Shape& shape) {
  return shape.encoding == Encoding::kProtobuf || shape.encoding == Encoding::kCbor;
}

// "{"type":"ADDED","object":" <the object's shared bytes> "}\n"
void append_event(std::vector<SharedBytes>& chunks, Shape& shape, EventFrames& frames, std::string_view type,
                  const Object& object) {
  if (encodes(shape)) {
    const SharedBytes bytes = object.bytes();
    const auto make = [&] { return encoded_event(shape.encoding, type, present_object(shape, object)); };
    const int variant = static_cast<int>(shape.encoding) * 8 + static_cast<int>(shape.transform);
    chunks.push_back(frames.get(bytes, type, variant, make));
    return;
  }
  static const SharedBytes kEnd(std::string("}\n"));
  std::string head = "{\"type\":\"";
  head.append(type).append("\",\"object\":");
  if (shape.transform == Transform::kNone) {
    chunks.emplace_back(std::move(head));
    chunks.push_back(object.bytes());
    chunks.push_back(kEnd);
    return;
  }
  head.append(present_object(shape, object).own_bytes().view()).append("}\n");
  shape.with_columns = false;
  chunks.emplace_back(std::move(head));
}

void append_error(std::vector<SharedBytes>& chunks, const Shape& shape, const Error& error) {
  if (encodes(shape)) {
    chunks.push_back(encoded_event(shape.encoding, "ERROR", Object(status_of(error))));
    return;
  }
  chunks.emplace_back("{\"type\":\"ERROR\",\"object\":" + api::to_json(status_of(error)) + "}\n");
}

std::string_view stream_type(const Call& call) {
  if (call.accepted.encoding == Encoding::kProtobuf)
    return "application/vnd.kubernetes.protobuf;stream=watch";
  return call.accepted.encoding == Encoding::kCbor ? api::kCborSequenceMediaType : "application/json";
}

std::string_view type_name(WatchItem::Type type) {
  switch (type) {
    case WatchItem::Type::kAdded:
      return "ADDED";
    case WatchItem::Type::kModified:
      return "MODIFIED";
    case WatchItem::Type::kDeleted:
      return "DELETED";
    case WatchItem::Type::kReminder:
      break;
  }
  return "";
}

client::WatchOptions watch_options(const Call& call) {
  client::WatchOptions options;
  options.resource_version = call.query.get("resourceVersion");
  options.allow_bookmarks = call.query.flag("allowWatchBookmarks");
  options.send_initial_events = call.query.flag("sendInitialEvents");
  options.timeout_seconds = parse_int(call.query.get("timeoutSeconds")).value_or(0);
  return options;
}

Error invalid_match(Cause cause) {
  std::vector<Cause> causes;
  causes.push_back(std::move(cause));
  return api::invalid_object(api::Gvk{"meta.k8s.io", "v1", "ListOptions"}, "", std::move(causes));
}

Result<void> check_watch(const Call& call) {
  const auto match = call.query.get("resourceVersionMatch");
  const bool initial = call.query.has("sendInitialEvents");
  if (!initial && !match.empty())
    return invalid_match(
        api::forbidden("resourceVersionMatch",
                       "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided"));
  if (initial && match != "NotOlderThan")
    return invalid_match(api::forbidden(
        "resourceVersionMatch", "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan"));
  return ok();
}

// Everything a running watch needs between two events.
struct Stream {
  Stream(const Call& call, EventFrames& frames_, WatchStart start_, std::unique_ptr<net::BodyWriter> body_)
      : exchange(call.exchange),
        shape(call),
        frames(frames_),
        start(std::move(start_)),
        body(std::move(body_)) {}
  std::shared_ptr<net::Exchange> exchange;  // an audited one notes the end of the watch
  Shape shape;
  EventFrames& frames;
  WatchStart start;
  std::unique_ptr<net::BodyWriter> body;
  bool bookmarks = false;
  int reminders = 0, reminders_per_bookmark = 1;
};

rt::Task<Result<void>> send_initial(Stream& stream) {
  std::vector<SharedBytes> chunks;
  for (std::size_t i = 0; i < stream.start.initial.size(); ++i) {
    append_event(chunks, stream.shape, stream.frames, "ADDED", stream.start.initial[i]);
    if (chunks.size() >= kBatchMax * 3 || fills_write(chunks)) {
      std::vector<SharedBytes> batch;
      batch.swap(chunks);
      MK_CO_TRY(co_await stream.body->write(std::move(batch)));
    }
  }
  stream.start.initial.clear();
  if (stream.start.bookmark_after_initial)
    append_event(chunks, stream.shape, stream.frames, "BOOKMARK",
                 bookmark(*stream.shape.resource, stream.start.revision, true));
  // An empty write still sends the response's head, which clients wait for.
  co_return co_await stream.body->write(std::move(chunks));
}

void append_item(std::vector<SharedBytes>& chunks, Stream& stream, const Cacher& cacher,
                 const WatchItem& item) {
  if (item.type != WatchItem::Type::kReminder) {
    append_event(chunks, stream.shape, stream.frames, type_name(item.type), item.object);
  } else if (stream.bookmarks && ++stream.reminders % stream.reminders_per_bookmark == 0 &&
             stream.start.watcher->caught_up()) {
    // Up to now, not to the resource's own last change: watches of quiet resources, too, can resume from it.
    append_event(chunks, stream.shape, stream.frames, "BOOKMARK",
                 bookmark(*stream.shape.resource, cacher.revision(), false));
  }
}

// Sends what is there and waits for more, until the watcher is closed.
rt::Task<> send_changes(Stream& stream, const Cacher& cacher) {
  CacheWatcher& watcher = *stream.start.watcher;
  for (;;) {
    auto item = co_await watcher.next();
    std::vector<SharedBytes> chunks;
    if (!item && !watcher.lagging()) break;
    if (!item) {
      append_error(chunks, stream.shape,
                   Error(Reason::kExpired, "the watch fell too far behind; list again"));
      (void)co_await stream.body->write(std::move(chunks));
      break;
    }
    append_item(chunks, stream, cacher, *item);
    item.reset();
    for (std::size_t i = 1; i < kBatchMax && !fills_write(chunks); ++i) {
      const auto more = watcher.try_next();
      if (!more) break;
      append_item(chunks, stream, cacher, *more);
    }
    if (!(co_await stream.body->write(std::move(chunks))).ok()) break;
  }
}

// `socket` is the stream's body, or nullptr if that is a plain response.
rt::Task<> send_until_end(Stream stream, WatchSocket* socket, const Cacher& cacher) {
  if (socket == nullptr) {
    co_await send_changes(stream, cacher);
  } else {
    co_await rt::race(send_changes(stream, cacher), socket->wait_for_close());
  }
  (void)co_await stream.body->finish();
}

// What the client set; else between 30 and 60 minutes, so that watches of a restarted server do not all end
// at once. An agent with a slow heartbeat gets that many times longer.
rt::Duration time_limit(const client::WatchOptions& options, int heartbeat) {
  if (options.timeout_seconds > 0)
    return std::chrono::seconds(std::min<std::int64_t>(options.timeout_seconds, INT32_MAX));
  return std::chrono::seconds(1800 + static_cast<unsigned char>(random_bytes(1)[0]) * 7) *
         std::max(1, heartbeat / net::kDefaultHeartbeatSeconds);
}

}  // namespace

rt::Task<Result<void>> ResourceHandlers::watch(Call& call) {
  client::WatchOptions options = watch_options(call);
  MK_CO_TRY(check_watch(call));
  // Nodes have to watch in order to finish deletions, and administrators in order to repair the cluster.
  if (MemoryBudget& budget = registry_.cacher().budget(); budget.pressure() == MemoryPressure::kCritical &&
                                                          !call.user.in_group("system:nodes") &&
                                                          !call.user.in_group("system:masters"))
    co_return budget.refuse("new watches");
  const bool any_version = options.resource_version.empty() || options.resource_version == "0";
  if (any_version && call.query.has("sendInitialEvents") && !options.send_initial_events) {
    if (registry_.cacher().may_be_behind(*call.resource, ""))
      MK_CO_TRY(co_await registry_.cacher().catch_up(*call.resource, ""));
    options.resource_version = std::to_string(registry_.cacher().revision());  // what is new from now on
  }
  auto start = co_await verbs_.watch(call.info, call.resource, options);
  if (!start.ok() && !start.error().is(Reason::kExpired)) co_return std::move(start).error();
  WatchSocket* socket = nullptr;
  std::unique_ptr<net::BodyWriter> body;
  if (call.exchange->wants_websocket()) {
    call.status = 101;
    auto accepted = co_await WatchSocket::accept(call.exchange, call.accepted.encoding);
    if (!accepted.ok()) co_return ok();
    socket = accepted->get();
    body = std::move(accepted).value();
  } else {
    call.status = 200;
    auto started = co_await call.exchange->start(200, answer_headers(call, stream_type(call)));
    if (!started.ok()) co_return ok();
    body = std::move(started).value();
  }
  if (!start.ok()) {
    // As Kubernetes does it: the stream opens, says that the version is gone, and ends.
    std::vector<SharedBytes> chunks;
    append_error(chunks, Shape(call), start.error());
    (void)co_await body->write(std::move(chunks));
    (void)co_await body->finish();
    co_return ok();
  }
  Stream stream(call, frames_, std::move(start).value(), std::move(body));
  stream.bookmarks = options.allow_bookmarks;
  const int heartbeat = net::heartbeat_seconds(call.exchange->request());
  stream.reminders_per_bookmark = std::max(1, heartbeat);  // an agent gets one in 60 heartbeats
  if (!(co_await send_initial(stream)).ok()) co_return ok();
  watch_times_.add(stream.start.watcher, time_limit(options, heartbeat));
  if (socket == nullptr)
    call.exchange->on_client_gone([watcher = std::weak_ptr(stream.start.watcher)] {
      if (const auto watched = watcher.lock()) watched->close();
    });
  call.exchange->forget_request();
  call.afterwards = send_until_end(std::move(stream), socket, registry_.cacher());
  co_return ok();
}

}  // namespace mk::apiserver
