#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "cluster/settings.h"
#include "mk/rt/clock.h"
#include "mk/rt/loop.h"
#include "mk/rt/sandbox.h"

// What mk and its process mk-lego say to each other, and what mk knows of lego's command line and output.
namespace mk::gateway {

inline constexpr rt::SandboxedProgram kLegoProgram{{"lego", 1 << 30, rt::NetworkAccess::kConnect}, nullptr};
inline constexpr std::size_t kLegoReplyMax = 64 << 10;

// mk-lego never gets a certificate's private key.
struct LegoOrder {
  enum class Job {
    kTrial,                  // lego only sets its provider up, which needs nothing but `dns`
    kOrder,                  // for an account that exists
    kOrderReplacingAnswers,  // the same, even if the challenge's name has ChallengeRecords::kAnswers
  };
  Job job = Job::kTrial;
  std::string host, server, ca_pem, account_key, request_pem;
  DnsChallenge dns;
};

struct LegoReply {
  enum class Kind : std::uint8_t {
    kDone = 1,    // after an order, the text is the chain of certificates
    kFailed,      // the text has lego's last words, without the values of its variables
    kNoProvider,  // this build of lego lacks the provider
    kNameInUse,   // the challenge's name has answers, so lego did not run
    kUndecided,   // lego did not run, or not to its end; the text says why
  };
  Kind kind = Kind::kUndecided;
  std::string text;
};

// lego ends when the task is cancelled.
rt::Task<LegoReply> ask_lego(rt::Loop& loop, LegoOrder order);
Result<LegoOrder> receive_lego_order(int channel);  // blocks

// What the owner must know of a reply that is not kDone.
std::string explain_lego_reply(const LegoReply& reply, const std::string& provider);

// The pause that the ACME server has asked for in lego's words, or 0.
std::chrono::seconds lego_retry_after(std::string_view error, rt::WallTime now);

enum class LegoSyntax { kVersion4, kVersion5 };
std::vector<std::string> lego_arguments(const LegoOrder& order, LegoSyntax syntax);
std::string lego_last_words(std::string_view output, const std::map<std::string, std::string>& variables);

enum class LegoLine {
  kOther,
  kRecordWritten,  // lego sleeps for one polling interval, and then checks the record
  kRateLimited,    // from 4.21 on, lego then sleeps for as long as the ACME server has asked
  kNoProvider,
};
LegoLine classify_lego_line(std::string_view line);

}  // namespace mk::gateway
