#pragma once

#include <memory>
#include <string>

#include "mk/net/server.h"
#include "mk/rt/blocking.h"
#include "server/log_query.h"

namespace mk::kubelet {

// Answers with a file of the machine's log folder, or with links to what a folder in it has. Links are
// followed inside `root` only. kNotFound: there is none.
rt::Task<Result<void>> serve_system_logs(rt::BlockingPool& pool, std::shared_ptr<net::Exchange> exchange,
                                         std::string root, std::string path);

// Answers with the journal of the services. A service that the journal does not know may have a file in
// `root`.
rt::Task<Result<void>> serve_log_query(rt::BlockingPool& pool, std::shared_ptr<net::Exchange> exchange,
                                       std::string root, LogQuery query);

}  // namespace mk::kubelet
