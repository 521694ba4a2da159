#include "audit/audited_exchange.h"

#include "http/forwarding_exchange.h"
#include "http/negotiate.h"
#include "mk/base/strings.h"

namespace mk::apiserver {
namespace {

Result<api::Json> sent_object(std::string_view verb, const net::Request& request) {
  const auto content_type = request.headers.get("Content-Type");
  if (verb != "patch") return parse_body(content_type, request.body);
  api::FieldProblems repeated;
  return parse_patch(content_type, request.body, repeated);
}

class AuditedExchange final : public ForwardingExchange {
 public:
  AuditedExchange(std::shared_ptr<net::Exchange> wrapped, std::unique_ptr<AuditRecord> record,
                  std::string verb, bool is_long)
      : ForwardingExchange(std::move(wrapped)),
        record_(std::move(record)),
        verb_(std::move(verb)),
        is_long_(is_long) {
    if (!record_->whole_answer() || !inner().request().headers.has("Accept-Encoding")) return;
    unpacked_.emplace(inner().request().method, inner().request().target);
    for (const auto& [name, value] : inner().request().headers.all())
      if (to_lower(name) != "accept-encoding") unpacked_->headers.add(name, value);
    unpacked_->body = inner().request().body;
  }
  ~AuditedExchange() override { read_request(); }
  AuditedExchange(const AuditedExchange&) = delete;

  // An answer that is written down whole must come unpacked.
  const net::Request& request() const override { return unpacked_ ? *unpacked_ : inner().request(); }
  void forget_request() override {
    read_request();
    unpacked_.reset();
    inner().forget_request();
  }

  rt::Task<Result<void>> respond(int status, net::Headers headers, std::vector<SharedBytes> body) override {
    std::string whole;
    if (record_->event.wants_answer(status))
      for (const SharedBytes& chunk : body) whole.append(chunk.view());
    read_answer(status, headers.get("Content-Type"), whole);
    return inner().respond(status, std::move(headers), std::move(body));
  }
  rt::Task<Result<std::unique_ptr<net::BodyWriter>>> start(int status, net::Headers headers) override {
    started(status);
    return inner().start(status, std::move(headers));
  }
  rt::Task<Result<std::unique_ptr<net::WebSocket>>> accept_websocket(
      std::vector<std::string> protocols) override {
    started(101);
    return inner().accept_websocket(std::move(protocols));
  }
  rt::Task<Result<std::unique_ptr<net::RawStream>>> upgrade(std::string protocol,
                                                            net::Headers headers) override {
    started(101);
    return inner().upgrade(std::move(protocol), std::move(headers));
  }

 private:
  // Once, and not before something else is told of it: the first stage has none of it.
  void read_request() {
    if (std::exchange(read_, true) || request().body.empty() || !record_->event.wants_sent()) return;
    auto object = sent_object(verb_, request());
    if (object.ok())
      record_->event.set_sent(std::move(object).value());  // else the answer says what is wrong
  }

  void read_answer(int status, std::string_view content_type, std::string_view body) {
    record_->event.set_status(status);
    if (!record_->event.wants_answer(status)) return;
    auto object = parse_body(content_type, body);
    if (object.ok()) record_->event.set_answer(status, std::move(object).value());  // else text of a service
  }

  void started(int status) {
    record_->event.set_status(status);
    if (!is_long_) return;
    read_request();
    record_->write(audit_stages::kResponseStarted);
  }

  const std::unique_ptr<AuditRecord> record_;
  const std::string verb_;
  const bool is_long_;
  std::optional<net::Request> unpacked_;
  bool read_ = false;
};

}  // namespace

std::shared_ptr<net::Exchange> make_audited_exchange(std::shared_ptr<net::Exchange> inner,
                                                     std::unique_ptr<AuditRecord> record, std::string verb,
                                                     bool is_long) {
  return std::make_shared<AuditedExchange>(std::move(inner), std::move(record), std::move(verb), is_long);
}

}  // namespace mk::apiserver
