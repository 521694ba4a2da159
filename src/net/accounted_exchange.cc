#include "accounted_exchange.h"

#include <algorithm>
#include <map>

#include "connection.h"

namespace mk::net {
namespace {

constexpr std::size_t kExemptRequest = 16 << 10;

// An object that goes to many watchers at once is in memory once, so only the first of them is charged.
Result<std::shared_ptr<MemoryCharge>> charge_shared_chunk(const SharedBytes& chunk,
                                                          const std::string& account) {
  struct Held {
    SharedBytes chunk;  // keeps its address from being reused
    MemoryCharge charge;
  };
  thread_local std::map<const void*, std::weak_ptr<Held>> known;
  thread_local std::size_t prune_at = 0;
  if (known.size() >= prune_at) {
    std::erase_if(known, [](const auto& entry) { return entry.second.expired(); });
    prune_at = 2 * known.size() + 16;
  }
  auto& slot = known[chunk.view().data()];
  auto held = slot.lock();
  if (!held) {
    slot = held = std::make_shared<Held>(Held{chunk, MemoryCharge(MemoryUse::kBuffers, account)});
    MK_TRY(held->charge.adopt(chunk.size()));
  }
  return std::shared_ptr<MemoryCharge>(held, &held->charge);
}

}  // namespace

std::size_t memory_of(const Headers& headers) {
  std::size_t bytes = 0;
  for (const auto& [name, value] : headers.all()) bytes += kParsedFieldBytes + name.size() + value.size();
  return bytes;
}

Result<void> charge_to(Exchange& exchange, std::string account, std::size_t overhead) {
  auto* accounted = dynamic_cast<AccountedExchange*>(&exchange);
  return accounted == nullptr ? ok() : accounted->set_account(std::move(account), overhead);
}

// Unknown clients share an account, because one of them may have many addresses. mk's own programs use
// loopback.
std::string AccountedExchange::account() const {
  if (!account_.empty()) return account_;
  if (const auto& certificate = client_certificate()) return user_account(certificate->common_name);
  return remote_address() == "127.0.0.1" ? "local clients" : user_account("system:anonymous");
}

Result<void> AccountedExchange::set_account(std::string name, std::size_t overhead) {
  account_ = std::move(name);
  const Request& asked = request();
  // A comma in a selector makes a requirement.
  const auto parameters =
      std::ranges::count_if(asked.target, [](char c) { return c == '&' || c == ',' || c == '%'; });
  const std::size_t bytes = asked.body.size() + memory_of(asked.headers) + asked.target.size() +
                            static_cast<std::size_t>(parameters) * kParsedFieldBytes;
  if (bytes > kExemptRequest) overhead += bytes;
  if (overhead == 0) return ok();
  request_charge_ = MemoryCharge(MemoryUse::kRequests, account_);
  return request_charge_.resize(overhead);
}

Result<OutputCharges> AccountedExchange::charge_output(const std::vector<SharedBytes>& chunks,
                                                       std::size_t others) const {
  constexpr std::size_t kStatusBytes = 1 << 10;  // a refusal itself is never refused
  std::size_t bytes = 0;
  for (const SharedBytes& chunk : chunks) bytes += chunk.size();
  OutputCharges out;
  if (bytes + others <= kExemptOutput) return out;
  const std::string name = account();
  for (const SharedBytes& chunk : chunks) {
    if (chunk.size() < kExemptOutput) continue;
    MK_ASSIGN(auto charge, charge_shared_chunk(chunk, name));
    out.push_back(std::move(charge));
    bytes -= chunk.size();
  }
  out.push_back(std::make_shared<MemoryCharge>(MemoryUse::kBuffers, name));
  if (bytes <= kStatusBytes) {
    out.back()->force(bytes);
  } else {
    MK_TRY(out.back()->adopt(bytes));
  }
  return out;
}

// Clients repeat a request after 429, so one that may have had an effect gets 500.
rt::Task<Result<void>> AccountedExchange::refuse_response(Error error) {
  Response response = status_response(
      500, "InternalError", "the request was processed, but too many responses are unread to send this one");
  if (request().method == "GET") {
    response = status_response(429, "TooManyRequests", "too many responses are unread; try again later");
    response.headers.set("Retry-After", "2");
  }
  (void)co_await respond(std::move(response));
  co_return error;
}

}  // namespace mk::net
