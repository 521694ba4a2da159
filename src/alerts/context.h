#pragma once

#include "mk/alerts/service.h"
#include "state/outbox.h"

namespace mk::alerts {

// What all parts of the service use. It outlives them.
struct Context {
  rt::Loop& loop;
  rt::Clock& clock;
  rt::BlockingPool& pool;
  Server& server;
  const Settings settings;
  Ledger ledger;

  Moment now() const;
  // A client of this server's API, or of the server at `url`. It has today's certificates.
  Result<std::unique_ptr<net::HttpClient>> connect(const std::string& url, rt::Duration patience) const;
  // One request on a connection of its own. A body makes it a POST.
  rt::Task<Result<api::Json>> ask(std::string url, std::string path, std::string body) const;
};

}  // namespace mk::alerts
