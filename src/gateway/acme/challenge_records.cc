#include "acme/challenge_records.h"

#include <re2/re2.h>

#include <algorithm>

#include "mk/base/ids.h"
#include "mk/base/strings.h"

namespace mk::gateway {
namespace {

using RecordValues = std::set<std::string>;

constexpr int kAliasesMax = 10;
constexpr const char* kChallengeLabel = "_acme-challenge.";

// An answer is a SHA-256 digest in base64url (RFC 8555, 8.4), so its last character holds only four bits.
bool is_challenge_answer(const std::string& value) {
  return re2::RE2::FullMatch(value, R"([\w-]{42}[AEIMQUYcgkosw048])");
}

rt::Task<Result<RecordValues>> records_at(const RecordLookup& look_up, std::string name,
                                          dns::LookupType type) {
  auto found = co_await look_up(name, type);
  if (!found.ok())
    co_return std::move(found).error().wrap("mk cannot tell which records lego would replace at " + name);
  co_return found;
}

// A name that does not exist shows the records of a wildcard, which a record at that name leaves as they are.
rt::Task<Result<bool>> comes_from_wildcard(const RecordLookup& look_up, std::string name,
                                           dns::LookupType type, RecordValues values) {
  const std::size_t dot = name.find('.');
  if (dot == std::string::npos) co_return false;
  std::string absent = "mk-" + random_token(12) + name.substr(dot);
  MK_CO_ASSIGN(const RecordValues of_absent, co_await records_at(look_up, std::move(absent), type));
  co_return of_absent == values;
}

rt::Task<Result<std::string>> end_of_aliases(const RecordLookup& look_up, std::string start) {
  std::string name = start;
  for (int count = 0; count <= kAliasesMax; ++count) {
    MK_CO_ASSIGN(const RecordValues targets, co_await records_at(look_up, name, dns::LookupType::kCname));
    if (targets.empty()) co_return name;
    if (targets.size() > 1) co_return invalid("the name servers disagree on the CNAME of " + name);
    name = *targets.begin();
  }
  co_return invalid("the CNAMEs at " + start + " form a loop, or a chain of more than " +
                    std::to_string(kAliasesMax));
}

// A domain keeps its SPF and verification records at the apex, and a private view of the zone may hide them.
rt::Task<Result<std::string>> delegated_name(const RecordLookup& look_up, std::string start) {
  MK_CO_ASSIGN(const std::string end, co_await end_of_aliases(look_up, start));
  if (end.starts_with(kChallengeLabel)) co_return end;
  MK_CO_ASSIGN(const RecordValues zones, co_await records_at(look_up, end, dns::LookupType::kSoa));
  if (zones.empty()) co_return end;
  co_return invalid("the CNAMEs at " + start + " end at " + end +
                    ", the apex of a zone, where lego could delete TXT records. Let them end at a name that "
                    "serves only for challenges, and that no wildcard CNAME covers");
}

}  // namespace

rt::Task<Result<ChallengeRecords>> examine_challenge_name(const DnsChallenge& settings, std::string host,
                                                          RecordLookup look_up) {
  const std::string domain(challenge_domain(host));
  std::string name = kChallengeLabel + domain;
  if (settings.is_delegated(host)) {
    MK_CO_ASSIGN(name, co_await delegated_name(look_up, name));
  } else {
    MK_CO_ASSIGN(const RecordValues targets, co_await records_at(look_up, name, dns::LookupType::kCname));
    if (!targets.empty()) {
      MK_CO_ASSIGN(const bool is_absent,
                   co_await comes_from_wildcard(look_up, name, dns::LookupType::kCname, targets));
      if (is_absent) co_return ChallengeRecords::kNone;
      co_return invalid(name + " is a CNAME of " + *targets.begin() + ". If that delegation is yours, list " +
                        domain + " in the setting acme-dns-delegated");
    }
  }
  MK_CO_ASSIGN(const RecordValues values, co_await records_at(look_up, name, dns::LookupType::kTxt));
  // Providers that cannot delete a record leave an empty one.
  if (std::ranges::all_of(values, &std::string::empty)) co_return ChallengeRecords::kNone;
  if (std::ranges::all_of(values, [](const auto& each) { return each.empty() || is_challenge_answer(each); }))
    co_return ChallengeRecords::kAnswers;
  // DuckDNS keeps one TXT record for a domain and all names below it, and lego overwrites that one.
  // A name that serves other purposes may have a record of its own with the wildcard's text.
  if (settings.provider != "duckdns" && name.starts_with(kChallengeLabel)) {
    MK_CO_ASSIGN(const bool is_absent,
                 co_await comes_from_wildcard(look_up, name, dns::LookupType::kTxt, values));
    if (is_absent) co_return ChallengeRecords::kNone;
  }
  co_return invalid(name +
                    " has a TXT record that answers no challenge, and lego could delete it. Remove that "
                    "record, or delegate the challenge to a name without one, which no wildcard covers "
                    "unless it begins with _acme-challenge");
}

std::vector<std::string> challenge_name_servers(const DnsChallenge& settings) {
  std::vector<std::string> out =
      settings.resolvers.empty() ? dns::machine_name_servers() : settings.resolvers;
  // The server that takes the update has no cache, and may have records that the resolvers do not see.
  for (const char* name : {"RFC2136_NAMESERVER", "DNSUPDATE_NAMESERVER"})
    if (const auto found = settings.variables.find(name); found != settings.variables.end())
      out.emplace_back(trim(found->second));
  return out;
}

}  // namespace mk::gateway
