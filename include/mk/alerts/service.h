#pragma once

#include <memory>
#include <string>
#include <vector>

#include "mk/api/json.h"
#include "mk/net/client.h"
#include "mk/rt/blocking.h"
#include "mk/rt/loop.h"

// Sends the findings of `mk doctor` that last to the site's owner.
//
//   GET  /mk/v1/alerts            the receivers, the alerts and the silences
//   POST /mk/v1/alerts/test       sends a message to each receiver, and requests the heartbeat URL
//   POST /mk/v1/alerts/silences   {"reason", "namespace", "seconds"}; 0 seconds end that silence
//   POST /mk/v1/alerts/ledger     another server's records; the answer has this server's
//   GET  /mk/v1/alerts/health     this server's findings about its machine
//
// These paths are authorized as nonResourceURLs, that is for administrators. No answer contains a URL.
namespace mk::alerts {

inline constexpr const char* kAlertsPath = "/mk/v1/alerts";

struct Settings {
  std::vector<std::string> receivers;
  std::string heartbeat_url;
  std::string site;
  bool sends_container_output = false;
  std::size_t memory_limit = 0;  // the server's, in bytes; the examination gets a part of it
  // The state is saved in the first file that can be written. The second is on another file system.
  std::string state_file, spare_state_file;
  // The name and the data directory of a server without a node. The kubelets report the other disks.
  std::string machine, unreported_disk;
};

// An error is kInvalid, and quotes no URL.
Result<void> check_settings(const Settings& settings);

// What the alerts need of the server that they run in. All of it must work without a quorum.
class Server {
 public:
  struct Peer {
    std::uint64_t id = 0;
    std::string url;  // of its API
  };

  virtual ~Server() = default;
  virtual std::uint64_t id() const = 0;
  virtual std::vector<Peer> peers() const = 0;  // the other servers, without witnesses
  // Whether this server serves the API, and the cluster accepts writes.
  virtual bool works() const = 0;
  virtual net::ClientOptions connection() const = 0;  // to its own API, as an administrator
  virtual rt::Task<Result<api::Json>> health() = 0;   // in the form of doctor::kHealthPath
  // The revision of the site's manifests and its health, in a few words of ASCII. It may be "".
  virtual rt::Task<std::string> revision() = 0;
};

class Service {
 public:
  virtual ~Service() = default;
  // Starts nothing unless a receiver or a heartbeat URL is set.
  virtual void start() = 0;
  virtual rt::Task<> stop() = 0;
  // `rest` is what follows kAlertsPath and a slash.
  virtual rt::Task<Result<api::Json>> operate(std::string method, std::string rest, api::Json body) = 0;
};

// The references must outlive the service.
Result<std::unique_ptr<Service>> make_service(rt::Loop& loop, rt::Clock& clock, rt::BlockingPool& pool,
                                              Server& server, Settings settings);

// For main(): `mk examine BYTES`, the sandboxed process that the service starts for each examination.
[[noreturn]] void run_examiner(const std::string& memory_bytes);

}  // namespace mk::alerts
