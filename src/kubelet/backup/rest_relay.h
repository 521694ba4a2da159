#pragma once

#include <memory>
#include <optional>
#include <string>

#include "mk/restic/node_job.h"
#include "mk/restic/restic.h"

namespace mk::kubelet {

// A REST server for restic on the loopback, for the length of one job. It passes each request to the server
// that sent the job, which decides what the node may read and write. Its client authenticates with a random
// password.
class RestRelay {
 public:
  explicit RestRelay(std::shared_ptr<restic::JobChannel> channel);

  Result<void> start(rt::Loop& loop, rt::Clock& clock);
  rt::Task<> stop();
  restic::Repository repository(const std::string& name) const;  // without its password
  void deliver(restic::FileResponse response);

 private:
  rt::Task<> handle(std::shared_ptr<net::Exchange> exchange);
  rt::Task<Result<restic::FileResponse>> forward(std::shared_ptr<net::Exchange> exchange);

  const std::shared_ptr<restic::JobChannel> channel_;
  const std::string secret_;
  std::unique_ptr<net::HttpServer> server_;
  bool is_busy_ = false;  // one request at a time bounds the memory of both machines
  std::optional<restic::FileResponse> response_;
  rt::Event changed_;
};

}  // namespace mk::kubelet
