#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "mk/apiserver/operations.h"
#include "mk/client/client.h"
#include "mk/net/client.h"
#include "mk/rt/blocking.h"
#include "mk/rt/loop.h"

// Keeps the pushed images on every server, and serves them to the nodes. Below /mk/v1/images:
//
//   POST uploads                    {"blobs", "platforms"}; the answer has the "offsets" at which to go on
//   PUT  uploads/DIGEST/SIZE/OFFSET one piece of a blob
//   PUT  names/NAME                 {"manifests"}; the client repeats it while the answer says "copying"
//   POST copies                     {"manifests"}; another server asks this one to copy an image
//   GET  v2/.../DIGEST              a manifest or a blob, only for nodes and servers
//
// These paths are authorized as nonResourceURLs, that is for administrators. Nodes may use the last one.
namespace mk::registry {

// All references and functions must outlive the service.
struct Server {
  rt::Loop& loop;
  rt::Clock& clock;
  rt::BlockingPool& pool;
  client::Client& admin;
  std::string directory;
  std::function<std::vector<std::string>()> other_servers;  // "10.0.0.2:6443"; no witnesses
  std::function<net::ClientOptions()> connection;           // with this server's present certificates
};

class Service {
 public:
  virtual ~Service() = default;
  virtual void start() = 0;
  virtual rt::Task<> stop() = 0;
  virtual rt::Task<Result<api::Json>> operate(apiserver::OperationCall call) = 0;
};

std::unique_ptr<Service> make_service(Server server);

// The API listens before its server has the service.
rt::Task<Result<api::Json>> operate(Service* service, apiserver::OperationCall call);

}  // namespace mk::registry
