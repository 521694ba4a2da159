#include "acme/lego.h"

#include <fcntl.h>
#include <re2/re2.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "mk/rt/fd.h"
#include "mk/rt/frames.h"
#include "table/text.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kLegoOrderMax = 8 << 20, kLastWordsMax = 384;
constexpr std::uint8_t kLegoOrderFrame = 1;

std::string write_order(const LegoOrder& order) {
  std::string out;
  rt::append_number(out, static_cast<std::uint64_t>(order.job));
  for (const std::string& each : {order.host, order.server, order.ca_pem, order.account_key,
                                  order.request_pem, order.dns.provider, join(order.dns.resolvers, ",")})
    rt::append_text(out, each);
  rt::append_number(out, order.dns.is_delegated(order.host) ? 1 : 0);
  rt::append_number(out, static_cast<std::uint64_t>(order.dns.delay_seconds));
  rt::append_number(out, order.dns.checks_propagation ? 1 : 0);
  rt::append_number(out, order.dns.variables.size());
  for (const auto& [name, value] : order.dns.variables) {
    rt::append_text(out, name);
    rt::append_text(out, value);
  }
  return out;
}

// An expression for the text as it is, and as a URL or a quoted string has it.
std::string escaped_forms(std::string_view text) {
  std::string out;
  for (const char each : text)
    if (std::isalnum(static_cast<unsigned char>(each)) != 0)
      out += each;
    else
      out += R"((?:%[[:xdigit:]]{2}|\\u[[:xdigit:]]{4}|\\?(?s:.)))";
  return out;
}

rt::Task<Result<LegoReply>> exchange_with_lego(rt::Loop& loop, LegoOrder order) {
  if (!rt::has_sandboxed_processes()) co_return invalid("this executable cannot start mk-lego");
  for (const char* name : {"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "NO_PROXY", "no_proxy"})
    if (const char* value = std::getenv(name)) order.dns.variables.try_emplace(name, value);
  std::vector<std::string> environment = rt::sandbox_environment();
  if (const char* path = std::getenv("PATH")) environment.push_back(std::string("PATH=") + path);
  MK_CO_ASSIGN(const auto process, rt::SandboxedProcess::start(kLegoProgram, {}, {}, std::move(environment)));
  const int socket = ::fcntl(process->channel(), F_DUPFD_CLOEXEC, 0);
  if (socket < 0) co_return invalid("mk has too many open files");
  rt::AsyncFd channel(loop.executor(), socket);
  std::string sent;
  rt::append_frame(sent, kLegoOrderFrame, write_order(order));
  (void)co_await channel.write_all(std::move(sent));  // the reply says why the process did not read it
  for (rt::FrameBuffer frames(kLegoReplyMax);;) {
    MK_CO_ASSIGN(const auto frame, frames.next());
    if (frame && frame->kind != rt::kSandboxStatusFrame) {
      const auto kind = std::min(static_cast<LegoReply::Kind>(frame->kind), LegoReply::Kind::kUndecided);
      if (kind == LegoReply::Kind::kDone) co_return LegoReply{kind, std::string(frame->payload)};
      co_return LegoReply{kind, to_valid_utf8(utf8_head(frame->payload, 2 * kLastWordsMax))};
    }
    const auto bytes = co_await channel.read_some(kLegoReplyMax);
    co_await rt::yield();  // throws if the read was cancelled
    if (!bytes.ok() || bytes->empty()) co_return invalid("the process mk-lego was killed");
    frames.append(*bytes);
  }
}

}  // namespace

rt::Task<LegoReply> ask_lego(rt::Loop& loop, LegoOrder order) {
  const auto reply = co_await exchange_with_lego(loop, std::move(order));
  co_return reply.ok() ? *reply : LegoReply{LegoReply::Kind::kUndecided, reply.error().message()};
}

Result<LegoOrder> receive_lego_order(int channel) {
  rt::FrameBuffer frames(kLegoOrderMax);
  std::optional<rt::Frame> frame;
  for (std::array<char, 4096> bytes{}; !frame;) {
    const ssize_t count = ::read(channel, bytes.data(), bytes.size());
    if (count <= 0) return invalid("mk-lego got no order");
    frames.append({bytes.data(), static_cast<std::size_t>(count)});
    MK_ASSIGN(frame, frames.next());
  }
  rt::PayloadReader in(frame->payload);
  LegoOrder out;
  out.job = static_cast<LegoOrder::Job>(in.number());
  for (std::string* each :
       {&out.host, &out.server, &out.ca_pem, &out.account_key, &out.request_pem, &out.dns.provider})
    *each = in.text();
  out.dns.resolvers = split_list(in.text());
  if (in.number() != 0) out.dns.delegated = {out.host};
  out.dns.delay_seconds = static_cast<std::int64_t>(in.number());
  out.dns.checks_propagation = in.number() != 0;
  for (std::size_t left = in.count(); left > 0; --left) {
    std::string& value = out.dns.variables[std::string(in.text())];
    value = in.text();
  }
  return out;
}

std::string explain_lego_reply(const LegoReply& reply, const std::string& provider) {
  if (reply.kind != LegoReply::Kind::kNoProvider) return reply.text;
  return "This build of lego lacks the provider " + provider + ", or that code is misspelt. " + kCompleteLego;
}

LegoLine classify_lego_line(std::string_view line) {
  const auto has = [line](std::string_view words) { return line.find(words) != std::string_view::npos; };
  if (has("urn:ietf:params:acme:error:rateLimited")) return LegoLine::kRateLimited;
  if (has("unrecognized DNS provider")) return LegoLine::kNoProvider;
  if (has("Checking DNS record propagation") || has("dns01: waiting for record propagation"))
    return LegoLine::kRecordWritten;
  return LegoLine::kOther;
}

std::vector<std::string> lego_arguments(const LegoOrder& order, LegoSyntax syntax) {
  std::vector<std::string> out{"lego",
                               "--accept-tos",
                               "--email=mk",
                               "--path=.",
                               "--csr=request.pem",
                               "--server=" + order.server,
                               "--dns=" + order.dns.provider};
  for (const std::string& each : order.dns.resolvers) out.push_back("--dns.resolvers=" + each);
  if (syntax == LegoSyntax::kVersion4) {
    if (!order.dns.checks_propagation) out.emplace_back("--dns.disable-cp");
    out.insert(out.end(), {"--filename=issued", "run"});
    return out;
  }
  out.insert(out.begin() + 1, {"--log.format=text", "run"});
  if (!order.dns.checks_propagation) out.emplace_back("--dns.propagation.disable-ans");
  // As Traefik and version 4, do not wait for the caches of recursive resolvers.
  out.insert(out.end(), {"--dns.propagation.disable-rns", "--cert.name=issued"});
  return out;
}

// Providers quote URLs and requests, where a value may be split or escaped.
std::string lego_last_words(std::string_view output, const std::map<std::string, std::string>& variables) {
  constexpr std::size_t kValueMin = 4;
  std::multimap<std::size_t, std::pair<std::string, std::string>, std::greater<>> hidden;  // longest first
  const re2::RE2 word("([[:alnum:]]{8,})"), progress(R"(^(\S+ ){1,2}(\[|level=)(INFO|WARN)\b)");
  for (const auto& [name, value] : variables) {
    const std::string whole(trim(value));
    if (whole.size() < kValueMin || parse_boolean(whole) || whole == "acme") continue;
    hidden.insert({whole.size(), {escaped_forms(whole), name}});
    if (const std::string coded = base64_encode(whole); whole.size() >= 2 * kValueMin)
      hidden.insert({coded.size(), {escaped_forms(coded.substr(0, coded.find('='))), name}});
    re2::StringPiece rest(value);
    for (std::string part; re2::RE2::FindAndConsume(&rest, word, &part);)
      hidden.insert({part.size(), {part, name}});
  }
  std::string out;
  for (const std::string_view line : split(output, '\n'))
    if (matches_part(progress, line))
      out.clear();
    else
      out.append(trim(line)).append(" ");
  re2::RE2::GlobalReplace(&out, R"(\d{4}/\d\d/\d\d \d\d:\d\d:\d\d |time=\S+ level=ERROR )", "");
  re2::RE2::GlobalReplace(&out, R"((://)[^/\s]*@|(\?)[^\s"]+)", R"(\1\2)");
  re2::RE2::GlobalReplace(&out, R"(\b(Basic|Bearer) [\w+/.=-]{8,})", R"(\1 ...)");
  for (const auto& [size, each] : hidden)
    re2::RE2::GlobalReplace(&out, re2::RE2(each.first, re2::RE2::Latin1), "$" + each.second);
  re2::RE2::GlobalReplace(&out, "[[:cntrl:] ]+", " ");
  return std::string(utf8_tail(trim(out), kLastWordsMax));
}

// lego does not print the header Retry-After, but Let's Encrypt repeats it in its message.
std::chrono::seconds lego_retry_after(std::string_view error, rt::WallTime now) {
  std::string day, time;
  if (re2::RE2::PartialMatch(std::string(error), R"(retry after (\d{4}-\d\d-\d\d)[ T](\d\d:\d\d:\d\d))", &day,
                             &time))
    return std::chrono::ceil<std::chrono::seconds>(rt::parse_time(day + "T" + time + "Z").value_or(now) -
                                                   now);
  return std::chrono::hours(error.find(":rateLimited") == std::string_view::npos ? 0 : 1);
}

}  // namespace mk::gateway
