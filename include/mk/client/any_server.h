#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "mk/net/client.h"

namespace mk::client {

// On the 503 of a server that cannot serve and has done nothing with the request.
inline constexpr const char* kUnservedHeader = "Mk-Server-Unavailable";

// One HTTP client for the several servers of a cluster: it speaks to one of them, and to the next when that
// one does not answer. A request that changes nothing is then sent again, at most once to each server; of any
// other the caller gets the error, because it may have been done. Requests to a server that was given up
// fail, and its streams end with kGone. A server that answers with kUnservedHeader is given up too, and any
// request is then sent again.
class AnyServer : public net::HttpClient {
 public:
  // "https://10.0.0.1:6443", ... : replaces the list; the server in use stays in use if it is still there. An
  // empty list is ignored.
  virtual void set_servers(std::vector<std::string> urls) = 0;
  virtual std::string current() const = 0;
  // Gives up the server in use for this one, because the caller has learned that it does not work.
  virtual void switch_to(const std::string& url) = 0;
  // Called whenever a server answers a request or a stream with 401.
  virtual void set_unauthorized(std::function<void()> told) = 0;
};

// `options.base_url` is the first server; the others have the same CA and accept the same credentials.
Result<std::unique_ptr<AnyServer>> make_any_server(rt::Loop& loop, rt::Clock& clock,
                                                   net::ClientOptions options);

}  // namespace mk::client
