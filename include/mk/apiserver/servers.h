#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "mk/base/result.h"
#include "mk/rt/task.h"

// The servers of a cluster as its API shows and changes them. Who composes the process stands behind this
// door.
//
//   POST   /v1-mk/server            with the server token: what every server shares, for one that joins
//   GET    /mk/v1/servers           the servers, as JSON {"items": [...]}
//   POST   /mk/v1/servers           {"id", "peerAddress", "version"}: takes it in
//   DELETE /mk/v1/servers/ID        for good: it must join again under another id
//   POST   /mk/v1/servers/ID/lead   hands it the leadership
//
// The last four are authorized as nonResourceURLs, that is for administrators.
namespace mk::apiserver {

struct ServerInfo {
  std::uint64_t id = 0;
  std::string peer_address, api_address;  // host:port
  std::string version;                    // only for add(); empty before v1.37.3+mk.3
  bool voter = false, leader = false, reachable = false;
  bool self = false;
  bool witness = false;  // it has no API, and `api_address` is empty
  // From its health (mk/quorum/health.h): it answers consistent reads; it counts for a quorum.
  bool serves = true, stores = true;
  std::vector<std::string> problems;
  bool differs = false;  // its state is not that of the others: it has ended, and must join anew
  // Those that say something else for the whole cluster than the leader's, which hold: `--disable is "a", not
  // "b"`.
  std::vector<std::string> other_flags;
};

class Servers {
 public:
  virtual ~Servers() = default;
  // JSON; secret. Errors tell the person who joins a server what to do.
  virtual Result<std::string> secrets() = 0;
  virtual std::vector<ServerInfo> list() const = 0;
  virtual void set_changed(std::function<void()> changed) = 0;  // the list did
  // Called when the health of a server or the leader has changed.
  virtual void set_health_changed(std::function<void()> changed) = 0;
  // Fails with the reason if this server cannot serve and clients should use another. Cheap while it can.
  virtual Result<void> check_serving() const = 0;
  // Returns once it is a member; it becomes a voter when it has caught up. Again: its addresses are changed.
  virtual rt::Task<Result<void>> add(ServerInfo server) = 0;
  virtual rt::Task<Result<void>> remove(std::uint64_t id) = 0;
  virtual rt::Task<Result<void>> lead(std::uint64_t id) = 0;
};

}  // namespace mk::apiserver
