#pragma once

#include <memory>
#include <string>

#include "mk/apiserver/server.h"
#include "mk/instance/process.h"
#include "mk/instance/server_files.h"
#include "mk/snapshots/keeper.h"

namespace mk::backup {

// The parts of a running server that backups use. All outlive the service.
struct Server {
  instance::Process& process;
  const instance::Options& options;
  const instance::ServerFiles& files;
  apiserver::ApiServer& api;
  client::Client& admin;
  snapshots::SnapshotKeeper& snapshots;
};

// Runs backups, checks and VolumeOperations, one at a time in the whole cluster, and the operations first.
// Without a destination it only watches for such an operation.
class Service {
 public:
  virtual ~Service() = default;
  // Must precede the controllers and the node, because it holds the pods of a restored site.
  virtual rt::Task<Result<void>> start() = 0;
  virtual rt::Task<> stop() = 0;
  // GET /mk/v1/backup lists the destinations with their newest backups.
  // POST /mk/v1/backup/VERB queues a job and returns its id. GET /mk/v1/backup/ID returns its state,
  // and DELETE also withdraws it unless it has begun.
  virtual rt::Task<Result<api::Json>> operate(apiserver::OperationCall call) = 0;
  virtual std::string metrics() const = 0;
};

std::unique_ptr<Service> make_service(const Server& server);

// The API listens before its server has the service.
rt::Task<Result<api::Json>> operate(Service* service, apiserver::OperationCall call);

}  // namespace mk::backup
