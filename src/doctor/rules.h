#pragma once

#include "mk/api/conditions.h"
#include "mk/doctor/doctor.h"

namespace mk::doctor {

using Findings = std::vector<Finding>;

inline constexpr std::int64_t kPatience = 60;  // seconds until what waits counts as stuck

Findings examine_control_plane(const Cluster& cluster);
Findings examine_routes(const Cluster& cluster);
Findings examine_nodes(const Cluster& cluster);
Findings examine_clocks(const Cluster& cluster);
Findings examine_pods(const Cluster& cluster);
Findings examine_workloads(const Cluster& cluster);
Findings examine_storage(const Cluster& cluster);
Findings examine_mirrors(const Cluster& cluster);
Findings examine_services(const Cluster& cluster);
Findings examine_ingresses(const Cluster& cluster);
Findings examine_gateway_findings(const Cluster& cluster);  // what the gateways report themselves
Findings examine_requests(const Cluster& cluster);          // what waits for a person or for another server

// "shop/front", or a name alone; "pod shop/front".
std::string name_of(const api::Json& object);
std::string about(std::string_view kind, const api::Json& object);
// Text of an object as one argument of a command, whatever characters it has.
std::string shell_word(std::string_view text);
// "-n shop front", "-n shop job/front", as kubectl takes it.
std::string argument_of(const api::Json& object, std::string_view kind = {});

const api::JsonArray& items(const Cluster& cluster, std::string_view collection);
// A label or an annotation ("metadata.labels", key); "" where there is none.
std::string_view entry(const api::Json& object MK_INSIDE, std::string_view map, std::string_view key);
// Seconds since the time at a path; 0 where there is none.
std::int64_t seconds_since(const Cluster& cluster, const api::Json& object, std::string_view path);
// "for 12m", "" for less than a minute.
std::string for_how_long(std::int64_t seconds);
// Somebody else's text as the end of a sentence: its first line, without a full stop; at most 200 characters.
std::string reason(std::string_view text);

}  // namespace mk::doctor
