#include "mk/dns/lookup.h"

#include "mk/base/files.h"
#include "mk/net/resolve.h"
#include "upstream.h"

namespace mk::dns {
namespace {

Type wire_type(LookupType type) {
  switch (type) {
    case LookupType::kCname:
      return kCname;
    case LookupType::kSoa:
      return kSoa;
    case LookupType::kTxt:
      break;
  }
  return kTxt;
}

std::string looked_up_value(const Record& record) {
  if (record.type == kCname) return name_to_text(record.rdata);
  std::string out;
  if (record.type != kTxt) return out;
  for (std::string_view rest = record.rdata; !rest.empty();) {
    const std::string_view piece = rest.substr(1, static_cast<std::uint8_t>(rest.front()));
    out += piece;
    rest.remove_prefix(1 + piece.size());
  }
  return out;
}

rt::Task<Result<std::vector<Server>>> addresses_of_server(std::string text) {
  if (auto server = parse_server(text); server.ok()) co_return std::vector{std::move(*server)};
  if (auto scoped = servers_of("nameserver " + text); !scoped.empty()) co_return scoped;
  const std::size_t colon = std::min(text.find(':'), text.size());
  MK_CO_ASSIGN(const Server with_port, parse_server("0.0.0.0" + text.substr(colon)));
  MK_CO_ASSIGN(const auto addresses, co_await net::resolve_host(text.substr(0, colon)));
  std::vector<Server> out;
  out.reserve(addresses.size());
  for (const std::string& each : addresses) out.push_back({each, with_port.port});
  co_return out;
}

rt::Task<Result<Shared>> complete_answer(rt::Loop& loop, rt::Clock& clock, std::string server,
                                         Question question) {
  const UpstreamQuestion asked{std::move(question), std::make_shared<Upstreams>()};
  MK_CO_ASSIGN(asked.upstreams->servers, co_await addresses_of_server(server));
  Forwarder forwarder(loop, clock);
  auto answered = co_await forwarder.ask(asked);
  co_await forwarder.stop();
  MK_CO_ASSIGN(const Shared reply, std::move(answered));
  if (reply->rcode != kNoError && reply->rcode != kNxDomain)
    co_return Error(Reason::kServiceUnavailable,
                    "the name server " + server + " answered with the error " + std::to_string(reply->rcode));
  // A referral to other servers has no records either, but says nothing of the name.
  const bool is_referral = reply->rcode == kNoError && reply->answers.empty() && !reply->authoritative &&
                           !reply->recursion_available;
  if (reply->truncated || is_referral)
    co_return Error(Reason::kServiceUnavailable, "the name server " + server + " gave an incomplete answer");
  co_return reply;
}

}  // namespace

std::vector<std::string> machine_name_servers() {
  std::vector<std::string> out;
  for (const Server& each : servers_of(read_file("/etc/resolv.conf").value_or("")))
    out.push_back(each.address);
  return out;
}

rt::Task<Result<std::set<std::string>>> look_up(rt::Loop& loop, rt::Clock& clock,
                                                std::vector<std::string> servers, std::string name,
                                                LookupType type) {
  const auto wire_name = name_from_text(name);
  if (!wire_name) co_return Error(Reason::kInvalid, name + " is not a valid name");
  const Question question{*wire_name, wire_type(type)};
  Result<std::set<std::string>> out = Error(Reason::kServiceUnavailable, "no name server is configured");
  for (const std::string& server : servers) {
    const auto reply = co_await complete_answer(loop, clock, server, question);
    if (!reply.ok()) {
      if (!out.ok()) out = reply.error();
      continue;
    }
    if (!out.ok()) out = std::set<std::string>();
    for (const Record& each : (*reply)->answers)
      if (each.type == question.type && name_to_text(each.name) == name_to_text(question.name))
        out->insert(looked_up_value(each));
  }
  co_return out;
}

}  // namespace mk::dns
