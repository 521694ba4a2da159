#pragma once

#include <memory>
#include <vector>

#include "mk/net/account.h"

namespace mk::net {

// A connection's output is not charged up to this size, so that small responses and refusals always pass.
inline constexpr std::size_t kExemptOutput = 32 << 10;
// What a parsed header field or query parameter takes besides its text.
inline constexpr std::size_t kParsedFieldBytes = 128;

std::size_t memory_of(const Headers& headers);

// The charges for one write, which are kept until the client has taken it.
using OutputCharges = std::vector<std::shared_ptr<MemoryCharge>>;

// What the exchanges of HTTP/1.1 and HTTP/2 have in common.
class AccountedExchange : public Exchange, public Accounted {
 public:
  std::string account() const override;
  Result<void> set_account(std::string name, std::size_t overhead);

 protected:
  // `others`: the bytes that the connection holds besides these.
  Result<OutputCharges> charge_output(const std::vector<SharedBytes>& chunks, std::size_t others) const;
  // Answers in place of a response for which there is no memory, and returns `error`.
  rt::Task<Result<void>> refuse_response(Error error);

 private:
  std::string account_;
  MemoryCharge request_charge_;
};

}  // namespace mk::net
