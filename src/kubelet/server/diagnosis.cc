#include "server/diagnosis.h"

#include <fmt/format.h>

#include <charconv>
#include <fstream>

#include "mk/base/c_string.h"
#include "mk/base/problems.h"
#include "mk/base/strings.h"

namespace mk::kubelet {
namespace {

constexpr std::size_t kListenersMax = 100;

// The kernel prints the words of an address in the byte order of the processor, which is little-endian.
bool is_loopback_in_table(std::string_view address) {
  if (address.starts_with("0000000000000000FFFF0000")) address.remove_prefix(24);  // IPv4 in IPv6
  return address.size() == 8 ? address.ends_with("7F") : address == "00000000000000000000000001000000";
}

// The kernel lists listeners before connections, so the rest of a long table is not read. nullopt: the table
// is unreadable, or its listeners are too many.
std::optional<std::string> listener_rows(int process, const char* name) {
  constexpr int kRowsMax = 1000;
  std::ifstream table(c_string(fmt::format("/proc/{}/net/{}", process, name)));
  std::string row, out;
  if (!std::getline(table, row)) return std::nullopt;  // the heading
  for (int rows = 0; std::getline(table, row) && row.find(":0000 0A ") != std::string::npos; ++rows) {
    if (rows == kRowsMax) return std::nullopt;
    out += row + "\n";
  }
  return out;
}

std::optional<api::JsonObject> listeners_json(int process) {
  const auto rows = listener_rows(process, "tcp");
  if (!rows) return std::nullopt;
  std::map<int, bool> ports;
  add_listeners(*rows + listener_rows(process, "tcp6").value_or(""), ports);
  if (ports.size() > kListenersMax) return std::nullopt;
  api::JsonArray reachable, loopback;
  for (const auto& [port, is_reachable] : ports) (is_reachable ? reachable : loopback).push_back(port);
  return api::JsonObject{{"reachable", std::move(reachable)}, {"loopback", std::move(loopback)}};
}

}  // namespace

void add_listeners(std::string_view table, std::map<int, bool>& ports) {
  for (const std::string_view row : split(table, '\n')) {
    const auto fields = split(trim(row), ' ');
    if (fields.size() < 4 || fields[3] != "0A") continue;
    const auto local = split(fields[1], ':');
    std::uint16_t port = 0;
    if (local.size() == 2 && std::from_chars(local[1].begin(), local[1].end(), port, 16).ec == std::errc())
      ports[port] |= !is_loopback_in_table(local[0]);
  }
}

api::Json diagnosis_of(const std::vector<PodUsage>& pods,
                       const std::map<std::string, std::vector<VolumeReport>>& volumes) {
  api::JsonArray problems;
  for (const LastingProblem& each : open_problems())
    problems.push_back(api::JsonObject{{"about", each.about}, {"reason", each.reason}, {"what", each.what}});
  api::JsonObject listeners, claims;
  for (const PodUsage& pod : pods)
    if (pod.network_process != 0)
      if (auto found = listeners_json(pod.network_process)) listeners[pod.uid] = std::move(*found);
  for (const auto& [uid, reports] : volumes) {
    api::JsonObject of_pod;
    for (const VolumeReport& each : reports)
      if (!each.claim.empty())
        of_pod[each.claim] = api::JsonObject{{"capacityBytes", each.use.capacity},
                                             {"availableBytes", each.use.available},
                                             {"inodes", each.use.inodes},
                                             {"inodesFree", each.use.inodes_free}};
    if (!of_pod.empty()) claims[uid] = std::move(of_pod);
  }
  return api::JsonObject{
      {"problems", std::move(problems)}, {"listeners", std::move(listeners)}, {"claims", std::move(claims)}};
}

}  // namespace mk::kubelet
