#include "steps/subrequest.h"

namespace mk::gateway {
namespace {

constexpr auto kSubrequestTime = std::chrono::seconds(30);
constexpr std::size_t kSubresponseMax = 1 << 20, kSubrequestAttempts = 3;

rt::Task<Result<net::Response>> try_endpoints(StepContext& context, const Backend& servers, std::size_t turn,
                                              const net::Request& request) {
  Error failure(Reason::kServiceUnavailable, "it has no ready endpoint");
  for (std::size_t attempt = 0; attempt < kSubrequestAttempts && !servers.endpoints.empty(); ++attempt) {
    net::Server server{servers.endpoints[(turn + attempt) % servers.endpoints.size()], servers.protocol,
                       servers.proof};
    const auto opened = co_await context.forwarder.open(std::move(server), request, false);
    if (!opened.ok()) {
      failure = opened.error();
      continue;
    }
    net::Call& call = **opened;
    if (const auto answered = co_await call.answered(); !answered.ok()) {
      failure = answered.error();
      continue;
    }
    net::Response out = std::move(call.answer());
    if (out.status < 200) co_return invalid("it has switched protocols");
    while (!call.is_whole()) {
      MK_CO_ASSIGN(const std::string more, co_await call.read_some());
      if (more.empty()) break;
      out.body += more;
      if (out.body.size() > kSubresponseMax) co_return invalid("its response is larger than 1 MiB");
    }
    co_return out;
  }
  co_return failure;
}

}  // namespace

rt::Task<Result<net::Response>> send_subrequest(StepContext& context, const Backend& servers,
                                                std::size_t turn, net::Request request) {
  auto response = co_await rt::with_timeout(context.clock, kSubrequestTime,
                                            try_endpoints(context, servers, turn, request));
  if (!response) co_return Error(Reason::kTimeout, "it did not answer within 30 s");
  co_return std::move(*response);
}

}  // namespace mk::gateway
