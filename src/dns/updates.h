#pragma once

#include <string>
#include <vector>

#include "hosts.h"
#include "mk/base/ip.h"
#include "mk/rt/frames.h"
#include "upstream.h"
#include "zone.h"

// What the node's process sends to the process that answers queries. Each function appends one frame.
namespace mk::dns {

inline constexpr auto kDrainTime = std::chrono::seconds(10);  // for a replaced process to finish its queries

// Everything but the zone.
struct ServerState {
  std::string cluster_domain;
  bool is_synced = false;  // the zone is complete
  bool logs_debug = false;
  std::vector<Server> upstreams;
  bool answers_everyone = true;  // otherwise only loopback addresses and the next two
  std::vector<IpRange> client_ranges;
  std::vector<std::string> client_addresses;  // sorted
  std::vector<std::string> gateway_aliases;
  std::map<std::string, std::string> local_names;  // "notes.local" -> the full name of its Service
};

void append_state(std::string& out, const ServerState& state);
// nullptr removes the Service or the slice.
void append_service(std::string& out, const api::Key& key, const Service* service);
void append_slice(std::string& out, const api::Key& service, const std::string& name, const Slice* slice);
// The arguments are those of Zone::put_files().
void append_files(std::string& out, std::string_view prefix, const Files& files);

// Applies a frame of those functions. A state replaces `state`.
Result<void> apply_update(const rt::Frame& frame, Zone& zone, std::optional<ServerState>& state);

}  // namespace mk::dns
