#pragma once

#include <functional>
#include <set>
#include <string>

#include "cluster/dns_challenge.h"
#include "mk/dns/lookup.h"

// Some of lego's providers replace all TXT records of the name that they write to, so mk looks there first.
namespace mk::gateway {

using RecordLookup = std::function<rt::Task<Result<std::set<std::string>>>(std::string, dns::LookupType)>;

enum class ChallengeRecords {
  kNone,
  kAnswers,  // only answers to challenges: of an order that is under way, or left by one that has ended
};

// What the name has at which lego would answer the challenge of `host`. An error says why lego must not run.
rt::Task<Result<ChallengeRecords>> examine_challenge_name(const DnsChallenge& settings, std::string host,
                                                          RecordLookup look_up);

// The name servers to ask.
std::vector<std::string> challenge_name_servers(const DnsChallenge& settings);

}  // namespace mk::gateway
