#include "health/server_reports.h"

namespace mk::node {

rt::Task<Result<api::Json>> report_health(instance::Process& process, const instance::Options& options,
                                          std::vector<Finding> more, apiserver::OperationCall call,
                                          DiskProbe probe) {
  if (call.method != "GET" || !call.rest.empty())
    co_return Error(Reason::kMethodNotAllowed, "a server's health is read with GET /mk/v1/health");
  auto examine = [options, now = process.now_seconds(), more = std::move(more), probe] {
    return server_health(options, now, more, probe);
  };
  co_return co_await process.pool.run(std::move(examine));
}

}  // namespace mk::node
