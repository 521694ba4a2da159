#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "auth/authorizer.h"
#include "flow/fairness.h"
#include "http/metrics.h"
#include "http/negotiate.h"
#include "mk/api/object.h"
#include "mk/net/server.h"
#include "mk/rt/task.h"
#include "requests/context.h"
#include "requests/request_info.h"
#include "requests/user.h"

namespace mk::apiserver {

// One authenticated and authorized HTTP request being answered.
struct Call {
  explicit Call(std::shared_ptr<net::Exchange> exchange_)
      : exchange(std::move(exchange_)),
        info(parse_request(exchange->request().method, exchange->request().target)),
        query(remaining_query(info)) {}
  // For a second answer to a request that is already parsed.
  Call(std::shared_ptr<net::Exchange> exchange_, RequestInfo info_)
      : exchange(std::move(exchange_)), info(std::move(info_)), query(remaining_query(info)) {}

  // Who is there, even if it speaks as somebody else.
  const UserInfo& requester() const { return impersonator ? *impersonator : user; }

  std::shared_ptr<net::Exchange> exchange;
  const RequestInfo info;
  const net::Query query;  // the options; selectors and `watch` are only in `info`
  UserInfo user;
  std::optional<UserInfo> impersonator;
  std::string impersonation_constraint;
  ResourceRef resource;
  Accepted accepted;
  std::string audit_id;
  Deadline deadline;
  AuditAnnotations* annotations = nullptr;  // nullptr: this call is not written down
  std::vector<std::string> warnings;
  // For metrics: as answered, and how much of a body (before it is packed).
  int status = 0;
  std::size_t sent = 0;
  bool unserved = false;     // the response tells the client to use another server
  bool deprecated = false;   // it asked for something that is
  Metrics::Lasting lasting;  // of a watch or stream, once it is known what it is about
  // The long part of a watch. It runs when this call is gone and has given its memory back: there may be tens
  // of thousands.
  rt::Task<> afterwards;
  Fairness::Class flow;                  // how it was classified; none before that
  Seats seats;                           // a response that waits for its client gives them up early
  bool audits_response = false;          // the audit log needs the response in one piece
  rt::BlockingPool* encoders = nullptr;  // for long lists and gzip; nullptr: the loop does that work
};

// From this size on, a body is gzipped and its memory is reserved. Below it, time is worth more.
inline constexpr std::size_t kLargeBody = 128 << 10;

// Headers every answer carries: content type, audit id, warnings (RFC 9111 section 5.5).
net::Headers answer_headers(const Call& call, std::string_view content_type);

// Sends a whole body: as it is, or gzipped when a GET of the client accepts that and the body is large
// (Kubernetes' APIResponseCompression).
rt::Task<Result<void>> send_body(Call& call, int status, net::Headers headers,
                                 std::vector<SharedBytes> chunks);
// Begins a large body that is written piece by piece, gzipped if wants_gzip().
rt::Task<Result<std::unique_ptr<net::BodyWriter>>> start_body(Call& call, int status, net::Headers headers);
bool wants_gzip(const Call& call);
// A document in the encoding that the client wants.
rt::Task<> answer_json(Call& call, int status, const api::Json& body);
// True if the client takes objects as the bytes they are kept in.
bool sends_bytes(const Call& call);
// An object's shared bytes as they are, or the form the client asked for (Table, partial, YAML, protobuf).
rt::Task<> answer_object(Call& call, int status, api::Object object);
rt::Task<> answer_error(Call& call, Error error);
rt::Task<> answer_text(Call& call, int status, std::string content_type, std::string body);

}  // namespace mk::apiserver
