#pragma once

#include <map>
#include <memory>
#include <string>

#include "mk/backup/reading.h"
#include "mk/backup/service.h"
#include "mk/rt/group.h"

namespace mk::backup {

// Serves the streams of mk/backup/reading.h. They change nothing, so they wait for no job and take no turn.
class Browser {
 public:
  explicit Browser(const Server& server) : server_(server) {}

  static bool answers(const apiserver::OperationCall& call);
  // The source of a new stream runs in `tasks`.
  rt::Task<Result<api::Json>> operate(apiserver::OperationCall call, rt::Group& tasks);
  void close_all();

 private:
  struct Stream;
  static rt::Task<> fill(std::shared_ptr<Stream> stream, ReadRequest request);
  Result<api::Json> open(const api::Json& body, rt::Group& tasks);

  const Server& server_;
  std::map<std::string, std::shared_ptr<Stream>> streams_;
  bool is_closed_ = false;
};

}  // namespace mk::backup
