#pragma once

#include <set>
#include <string>
#include <vector>

#include "mk/base/result.h"
#include "mk/rt/clock.h"
#include "mk/rt/loop.h"

// Questions to name servers outside the cluster. The calling process parses the answers, so it should have no
// privileges.
namespace mk::dns {

enum class LookupType { kCname, kSoa, kTxt };

// The servers of /etc/resolv.conf, in the form that look_up() takes.
std::vector<std::string> machine_name_servers();

// Asks each of `servers` ("HOST" or "HOST:PORT") for the records of exactly this name, and returns all that
// any of them has: the target of a CNAME, the joined strings of a TXT record, or "" for an SOA record.
// It is an error if no server gives a complete answer.
rt::Task<Result<std::set<std::string>>> look_up(rt::Loop& loop, rt::Clock& clock,
                                                std::vector<std::string> servers, std::string name,
                                                LookupType type);

}  // namespace mk::dns
