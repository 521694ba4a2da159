#include "query.h"

#include <algorithm>

#include "mk/base/fault.h"

namespace mk::dns {

namespace {

constexpr std::size_t kUdpMin = 512, kUdpMax = 4096, kTcpMax = 65535;

// Why a message is not answered by look-up; kNoError when it is.
std::uint16_t protocol_error(const Message& message) {
  if (message.opcode != 0) return kNotImp;
  if (message.questions.size() != 1) return kFormErr;
  if (message.edns && message.edns->version != 0) return kBadVers;
  const auto& question = message.questions[0];
  if (question.klass != kClassIn) return kRefused;
  if (question.type == kAxfr || question.type == kIxfr) return kRefused;
  return question.type == kOpt ? kFormErr : kNoError;
}

}  // namespace

Query Responder::read(std::string_view packet, bool udp) {
  Query query;
  auto decoded = decode(packet);
  if (!decoded.ok()) {
    query.ready = true;
    query.reply = form_error_for(packet);
    return query;
  }
  query.message = std::move(decoded).value();
  const Message& message = query.message;
  query.ready = true;
  if (message.response) return query;
  query.size_max = kTcpMax;
  if (udp)
    query.size_max =
        message.edns ? std::clamp<std::size_t>(message.edns->udp_size, kUdpMin, kUdpMax) : kUdpMin;
  query.resolution.answer.rcode = protocol_error(message);
  if (query.resolution.answer.rcode == kNoError) {
    auto resolved =
        contain("dns", "query", [&] { return resolve(answerer_, synced_(), message.questions[0]); });
    query.resolution.answer.rcode = kServFail;
    if (resolved.ok()) query.resolution = std::move(*resolved);
  }
  query.ready = !query.resolution.upstreams;
  if (query.ready) query.reply = encode_answer(query);
  return query;
}

rt::Task<std::string> Responder::finish(Query query) {
  UpstreamQuestion question;
  question.question = query.message.questions[0];
  question.question.name = query.resolution.forwarded;
  question.upstreams = query.resolution.upstreams;
  question.dnssec_ok = query.message.edns && query.message.edns->dnssec_ok;
  question.checking_disabled = query.message.checking_disabled;
  auto reply = co_await forwarder_.ask(std::move(question));
  if (reply.ok()) {
    query.resolution.add_upstream_reply(**reply);
  } else {
    query.resolution.answer.rcode = kServFail;
  }
  add_local_name(query.message.questions[0], query.resolution.answer);
  co_return encode_answer(query);
}

// Many companies have a DNS zone such as corp.local, and a pod tries "pay.example.com.corp.local" first if
// that is a search domain. A tenant's name must not answer for those, so it has one label before .local.
void Responder::add_local_name(const Question& question, Answer& answer) const {
  if (local_names_.empty() || answer.rcode == kNoError) return;
  const std::string host = name_to_text(question.name);
  const auto found = local_names_.find(host);
  if (found == local_names_.end() || std::ranges::count(host, '.') > 1) return;
  const auto service = name_from_text(found->second);
  if (!service) return;
  answer = answerer_.answer({*service, question.type, kClassIn});
  answer.authorities.clear();
  answer.additionals.clear();
  std::erase_if(answer.answers, [](const Record& each) { return each.type != kA && each.type != kAaaa; });
  for (Record& each : answer.answers) each.name = question.name;
}

std::string Responder::encode_answer(const Query& query) {
  const Message& asked = query.message;
  const Answer& answer = query.resolution.answer;
  Message reply;
  reply.id = asked.id;
  reply.response = true;
  reply.opcode = asked.opcode;
  reply.recursion_desired = asked.recursion_desired;
  reply.checking_disabled = asked.checking_disabled;
  reply.recursion_available =
      forwarder_.available() || (query.resolution.upstreams && answer.rcode != kServFail);
  // RFC 6840, section 5.8
  reply.authentic = answer.authentic && (asked.authentic || (asked.edns && asked.edns->dnssec_ok));
  reply.truncated = answer.truncated;
  reply.authoritative = answer.ours;
  reply.rcode = answer.rcode;
  reply.questions = asked.questions;
  reply.answers = answer.answers;
  reply.authorities = answer.authorities;
  reply.additionals = answer.additionals;
  if (asked.edns) reply.edns = Edns{static_cast<std::uint16_t>(kUdpMax), 0, asked.edns->dnssec_ok};
  if (!asked.edns && reply.rcode > 0xf) reply.rcode = kServFail;
  return encode(reply, query.size_max);
}

}  // namespace mk::dns
