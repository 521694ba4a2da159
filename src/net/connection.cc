#include "connection.h"

#include <boost/asio/error.hpp>
#include <boost/json/serialize.hpp>
#include <boost/json/string.hpp>
#include <ctime>

#include "exchange.h"
#include "http2_connection.h"
#include "http_text.h"
#include "mk/base/log.h"
#include "mk/base/utf8.h"
#include "mk/net/heartbeat.h"
#include "mk/rt/compute.h"
#include "mk/rt/contain.h"
#include "raw_stream.h"

namespace mk::net {
namespace {

constexpr Log kLog("net");
constexpr auto kLinger = std::chrono::seconds(2);
// The request that retires a CA may itself have come with a certificate of that CA, and gets its answer.
constexpr auto kRevokedGrace = std::chrono::milliseconds(250);
// A busy client gets "Connection: close" within this time, so no request of it races with the close.
constexpr auto kDrainIdle = std::chrono::seconds(5);
constexpr std::size_t kLingerBytes = 4 << 20;
constexpr int kQuietClientKeepAliveSeconds = 3600;  // the client's own probes keep NAT entries alive
constexpr int kReadsPerTurn = 8;  // a client that sends without pause must not starve the others

std::int64_t unix_seconds(rt::Clock& clock) {
  return std::chrono::floor<std::chrono::seconds>(clock.now()).time_since_epoch().count();
}

Result<pki::CertificateInfo> verify_client(const std::string& chain, const std::string& ca_pem,
                                           std::int64_t now) {
  MK_TRY(pki::verify_certificate(chain, ca_pem, now));
  MK_ASSIGN(auto info, pki::parse_certificate(chain));
  if (!info.client_auth)
    return Error(Reason::kUnauthorized, "certificate is not meant for client authentication");
  return info;
}

}  // namespace

const std::string& ServerShared::date_now() {
  const std::int64_t second = unix_seconds(clock);
  if (second == date_second) return date;
  date_second = second;
  const std::time_t time = second;
  std::tm parts{};
  ::gmtime_r(&time, &parts);
  char text[64];
  date.assign(text, std::strftime(text, sizeof text, "%a, %d %b %Y %H:%M:%S GMT", &parts));
  return date;
}

Response status_response(int code, std::string_view reason, std::string_view message) {
  const std::string text = boost::json::serialize(boost::json::string(to_valid_utf8(message)));
  return Response(code, "application/json",
                  R"({"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","message":)" + text +
                      R"(,"reason":")" + std::string(reason) + R"(","code":)" + std::to_string(code) + "}\n");
}

Unanswered::Unanswered(std::shared_ptr<ServerShared> shared) : shared_(std::move(shared)) {
  ++shared_->unanswered;
}

void Unanswered::told() {
  if (shared_) --shared_->unanswered;
  shared_ = nullptr;
}

Connection::Connection(std::shared_ptr<ServerShared> shared, Socket socket)
    : shared_(std::move(shared)),
      stream_(std::move(socket), TlsContext()),
      kept_(shared_->kept, stream_.remote_address()) {
  shared_->connections.insert(this);
  shared_->connections_changed.notify_all();
}

Connection::~Connection() {
  shared_->connections.erase(this);
  shared_->admitted.remove(stream_.remote_address(), this);
}

void Connection::set_deadline(rt::Duration from_now) {
  deadline_ = shared_->clock.mono() + from_now;
}

void Connection::shut_down() {
  if (http2_ && !std::exchange(sent_goaway_, true)) http2_->shut_down();
}

void Connection::sweep(rt::MonoTime now) {
  if (revoked_at_ && now - *revoked_at_ >= kRevokedGrace) {
    stream_.close();
    return;
  }
  if (shared_->is_draining) {
    shut_down();
    if (is_idle_) deadline_ = std::min<rt::MonoTime>(deadline_, now + kDrainIdle);
  }
  if (http2_) {
    http2_->sweep(now);
    return;
  }
  if (upgraded_traffic_ && !writing_ && shared_->limits.upgraded_idle_timeout > rt::Duration(0)) {
    const std::uint64_t traffic = stream_.bytes_read() + stream_.bytes_written();
    if (std::exchange(*upgraded_traffic_, traffic) != traffic)
      deadline_ = now + shared_->limits.upgraded_idle_timeout;
  }
  if (now < deadline_) return;
  if (writing_ && stream_.bytes_written() != written_seen_) {
    written_seen_ = stream_.bytes_written();
    deadline_ = now + shared_->limits.stall_timeout;
    return;
  }
  kLog.debug("closing a connection that took too long", "client", stream_.remote_address());
  if (writing_) {
    stream_.abort();
  } else {
    stream_.close();
  }
}

// Before the handshake, which may be none of ours.
rt::Task<Result<std::optional<Passage>>> Connection::choose_passage() {
  std::string host;
  if (shared_->passages && stream_.ssl()) {
    set_deadline(shared_->limits.header_timeout);
    MK_CO_ASSIGN(host, co_await stream_.read_asked_host());
    no_deadline();
  }
  if (!shared_->passages) co_return std::nullopt;
  auto passage = shared_->passages(host);
  if (passage && passage->decrypted) choose_no_protocol(stream_.ssl());
  if (passage && !passage->decrypted && stream_.ssl()) stream_.forget_tls();
  co_return passage;
}

rt::Task<bool> Connection::handshake() {
  if (!stream_.ssl()) co_return true;
  set_deadline(shared_->limits.header_timeout);
  auto done = co_await stream_.accept_tls(shared_->limits.handshakes);
  if (!done.ok()) {
    kLog.debug("TLS handshake failed", "client", stream_.remote_address(), "error", done.error().message());
    co_return false;
  }
  handshake_second_ = unix_seconds(shared_->clock);
  const std::string ca_pem = shared_->client_ca_pem;
  const std::string chain = ca_pem.empty() ? "" : peer_certificates(stream_.ssl());
  if (chain.empty()) co_return true;
  Result<pki::CertificateInfo> client = Error(Reason::kUnauthorized, "the certificate was not verified");
  co_await rt::compute(shared_->limits.handshakes,
                       [&] { client = verify_client(chain, ca_pem, handshake_second_); });
  // The CAs may have been replaced meanwhile.
  if (ca_pem != shared_->client_ca_pem)
    client = verify_client(chain, shared_->client_ca_pem, handshake_second_);
  set_client(std::move(client));
  co_return stream_.is_open();
}

void Connection::set_client(Result<pki::CertificateInfo> client) {
  if (client.ok()) {
    client_certificate_ = std::move(*client);
  } else {
    client_certificate_error_ = client.error().message();
  }
}

void Connection::recheck_client() {
  if (!client_certificate_ || !stream_.ssl()) return;
  client_certificate_.reset();
  set_client(verify_client(peer_certificates(stream_.ssl()), shared_->client_ca_pem, handshake_second_));
  if (!client_certificate_) revoked_at_ = shared_->clock.mono();
}

// By ALPN; without TLS by its first words (RFC 9113, section 3.3).
rt::Task<bool> Connection::speaks_http2() {
  if (stream_.ssl()) co_return negotiated_http2(stream_.ssl());
  set_deadline(shared_->limits.idle_timeout);
  if (!stream_.has_pending() && !(co_await stream_.wait_readable()).ok()) co_return false;
  constexpr std::string_view kPreface = "PRI * HTTP/2.0";
  const auto count = stream_.try_read(shared_->scratch.data(), shared_->scratch.size());
  if (count > 0) stream_.unread(std::string_view(shared_->scratch.data(), static_cast<std::size_t>(count)));
  co_return count > 0 && shared_->scratch.starts_with(kPreface);
}

// The connection then counts against the share of the client that the proxy names.
rt::Task<bool> Connection::accept_proxy_header() {
  set_deadline(shared_->limits.header_timeout);
  auto source = co_await stream_.read_proxy_header(shared_->tls != nullptr);
  no_deadline();
  if (!source.ok() || !stream_.is_open()) co_return false;
  if (source->empty()) co_return true;
  shared_->admitted.remove(stream_.remote_address(), this);
  shared_->admitted.add(*source, this);
  stream_.set_remote_address(std::move(*source));
  co_return true;
}

rt::Task<> Connection::serve(std::shared_ptr<Connection> self) {
  const auto& proxies = self->shared_->edge.proxy_protocol;
  if (!proxies.empty() && is_in_ranges(self->stream_.remote_address(), proxies) &&
      !co_await self->accept_proxy_header())
    co_return;
  if (const TlsContext tls = self->shared_->tls; tls && !self->client_certificate_) {
    // A handshake takes 45 kB, which a client that sends nothing does not get.
    self->set_deadline(self->shared_->limits.header_timeout);
    if (!self->stream_.has_pending() && !(co_await self->stream_.wait_readable()).ok()) co_return;
    self->stream_.use_tls(tls);
  }
  auto passage = co_await self->choose_passage();
  if (!passage.ok() || !co_await self->handshake()) co_return;
  if (*passage) {
    self->no_deadline();
    co_await (*passage)->serve(make_raw_stream(self->stream_handle()));
    co_return;
  }
  if (co_await self->speaks_http2()) {
    self->no_deadline();
    self->http2_ = std::make_unique<Http2Connection>(*self);
    co_await Http2Connection::run(self);
    co_return;
  }
  for (int served = 1;; ++served) {
    auto parser = co_await self->read_request();
    if (!parser) break;
    if (!co_await self->answer(std::move(parser))) co_return;
    if (served % 16 == 0) co_await rt::yield();  // a client that pipelines must not starve the others
  }
  self->close();
}

rt::Task<std::unique_ptr<RequestParser>> Connection::read_request() {
  input_.shrink_to_fit();
  kept_.set(input_.size());
  if (input_.empty() && !stream_.has_pending()) {
    set_deadline(shared_->limits.idle_timeout);
    is_idle_ = true;
    if (!(co_await stream_.wait_readable()).ok()) co_return nullptr;
    is_idle_ = false;
  }
  set_deadline(shared_->limits.header_timeout);
  auto parser = std::make_unique<RequestParser>();
  parser->header_limit(static_cast<std::uint32_t>(shared_->limits.header_max));
  parser->body_limit(shared_->limits.body_max);
  if (shared_->limits.bodies_follow) {
    parser->body_limit(boost::none);
    parser->reserve_max = 0;
  }
  std::size_t received = input_.size();
  Result<void> read = ok();
  if (received > 0) {
    read = parser->feed(input_, {});  // pipelined
  } else if (const auto count = read_now(*parser, received); !count.ok()) {
    read = count.error();
  }
  if (read.ok() && !has_enough(*parser)) read = co_await read_message(*parser, received);
  no_deadline();
  if (read.ok()) {
    parser->request.body = std::exchange(parser->body, std::string());
    co_return parser;
  }
  parser = nullptr;  // the refusal lingers
  std::string().swap(input_);
  kept_.set(0);
  if (!read.error().is(Reason::kServiceUnavailable)) co_await refuse(std::move(read).error());
  co_return nullptr;
}

Result<std::ptrdiff_t> Connection::read_now(RequestParser& parser, std::size_t& received) {
  std::string& scratch = shared_->scratch;
  const auto count = stream_.try_read(scratch.data(), scratch.size());
  if (count <= 0) return count;
  received += static_cast<std::size_t>(count);
  MK_TRY(parser.feed(input_, std::string_view(scratch.data(), static_cast<std::size_t>(count))));
  if (!kept_.set(received + parser.request.headers.all().size() * kParsedFieldBytes))
    return Error(Reason::kTooManyRequests, "no room for the request");
  return count;
}

rt::Task<Result<void>> Connection::read_message(RequestParser& parser, std::size_t received) {
  bool continued = false;
  for (int reads = 1; !has_enough(parser); ++reads) {
    if (reads % kReadsPerTurn == 0) co_await rt::yield();
    if (parser.is_header_done() && !continued) {
      continued = true;
      if (same_name(parser.request.headers.get("Expect"), "100-continue") && input_.empty())
        MK_CO_TRY(co_await stream_.write(kContinue));
    }
    MK_CO_ASSIGN(const auto count, read_now(parser, received));
    if (count > 0) {
      if (parser.is_header_done()) set_deadline(shared_->limits.header_timeout);
    } else if (count == 0) {
      co_return Error(Reason::kServiceUnavailable, "the client closed the connection");
    } else {
      MK_CO_TRY(co_await stream_.wait_readable());
    }
  }
  co_return ok();
}

rt::Task<Result<std::string>> Connection::read_body(RequestParser& parser) {
  while (parser.body.empty() && !parser.is_done()) {
    std::string& scratch = shared_->scratch;
    const auto count = stream_.try_read(scratch.data(), scratch.size());
    if (count > 0) {
      MK_CO_TRY(parser.feed(input_, std::string_view(scratch.data(), static_cast<std::size_t>(count))));
    } else if (count == 0) {
      co_return Error(Reason::kServiceUnavailable, "the client closed the connection");
    } else {
      // An answer that is being written has the deadline for itself.
      if (!writing_) set_deadline(shared_->limits.stall_timeout);
      const auto readable = co_await stream_.wait_readable();
      if (!writing_) no_deadline();
      MK_CO_TRY(readable);
    }
  }
  co_return std::exchange(parser.body, std::string());
}

rt::Task<> Connection::run_handler(std::shared_ptr<Exchange> exchange) {
  try {
    co_await shared_->handler(exchange);
  } catch (const std::exception& error) {
    const auto& request = exchange->request();
    rt::contain_caught("request", request.method + " " + std::string(request.path()), error);
  }
}

Response Connection::handler_failed() {
  return status_response(500, "InternalError",
                         "an error on the server has prevented the request from succeeding");
}

void Connection::note_heartbeat(const Request& request) {
  if (client_certificate_ && heartbeat_seconds(request) > 0)
    stream_.set_keep_alive(kQuietClientKeepAliveSeconds);
}

// False when the connection is at its end (or belongs to somebody else now).
rt::Task<bool> Connection::answer(std::unique_ptr<RequestParser> parser) {
  note_heartbeat(parser->request);
  auto exchange =
      std::make_shared<HttpExchange>(shared_from_this(), std::move(parser->request), parser->version);
  if (!parser->keep_alive() || shared_->is_draining) exchange->refuse_keep_alive();
  if (!parser->is_done()) exchange->await_body(std::move(parser));
  parser = nullptr;
  co_await run_handler(exchange);
  if (!exchange->started()) (void)co_await exchange->respond(handler_failed());
  exchange->end();
  if (exchange->reusable()) co_return true;
  if (exchange->upgraded()) co_return false;  // closed with the last handle
  if (exchange->complete()) {
    co_await linger();
    close();
  } else {
    stream_.abort();
  }
  co_return false;
}

Response Connection::refusal(int code) const {
  if (code == 400) return status_response(400, "BadRequest", "the request cannot be understood");
  if (code == 503) {
    Response busy = status_response(503, "ServiceUnavailable",
                                    "the server is receiving too many large requests; try again later");
    busy.headers.set("Retry-After", "1");
    return busy;
  }
  const bool body = code == 413;
  const std::size_t limit = body ? shared_->limits.body_max : shared_->limits.header_max;
  return status_response(code, body ? "RequestEntityTooLarge" : "BadRequest",
                         std::string("the request ") + (body ? "body" : "header") + " exceeds the limit of " +
                             std::to_string(limit) + " bytes");
}

rt::Task<> Connection::refuse(Error error) {
  int code = 400;
  if (error.is(Reason::kRequestEntityTooLarge)) code = 413;
  if (error.name == "header_limit") code = 431;
  if (error.is(Reason::kTooManyRequests)) code = 503;
  if (error.name == "transfer_encoding") code = 501;
  Response response =
      code == 400 || code == 501 ? status_response(code, "BadRequest", error.message()) : refusal(code);
  auto exchange = std::make_shared<HttpExchange>(shared_from_this(), Request(), 11);
  exchange->refuse_keep_alive();
  auto sent = co_await exchange->respond(std::move(response));
  exchange->end();
  if (sent.ok()) co_await linger();
}

// Closing a socket with unread input resets it, and the client might never see our answer: so what it still
// sends is read and dropped for a moment.
rt::Task<> Connection::linger() {
  set_deadline(kLinger);
  stream_.close_write();
  std::size_t dropped = 0;
  while (dropped < kLingerBytes) {
    const auto count = stream_.try_read(shared_->scratch.data(), shared_->scratch.size());
    if (count == 0) break;
    if (count > 0) {
      dropped += static_cast<std::size_t>(count);
    } else if (!(co_await stream_.wait_readable()).ok()) {
      break;
    }
  }
}

void Connection::give_back_input() {
  upgraded_traffic_ = 0;
  stream_.unread(input_);
  input_.clear();
}

rt::Task<Result<void>> Connection::write(std::vector<std::string_view> pieces) {
  set_deadline(shared_->limits.stall_timeout);
  written_seen_ = stream_.bytes_written();
  writing_ = true;
  auto written = co_await stream_.write_pieces(std::move(pieces));
  writing_ = false;
  no_deadline();
  co_return written;
}

}  // namespace mk::net
