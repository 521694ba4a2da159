#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "mk/net/client.h"
#include "mk/rt/group.h"
#include "shared_connection.h"

namespace mk::net {

// The HTTP/2 connections of one client. It opens one at a time, and only when the others are full.
class Multiplexer {
 public:
  // A connection that has negotiated HTTP/2, or nullptr if the server does not speak it.
  using Connect = std::function<rt::Task<Result<std::shared_ptr<Stream>>>()>;

  Multiplexer(rt::Loop& loop, rt::Clock& clock, rt::Duration ping_timeout, Connect connect);
  ~Multiplexer();
  Multiplexer(const Multiplexer&) = delete;
  Multiplexer& operator=(const Multiplexer&) = delete;

  // Sends the request and waits for the response's head; nullptr if the server does not speak HTTP/2. The
  // reader holds `owner`, which must own this multiplexer. The connection is pinged after `silent_seconds`.
  rt::Task<Result<std::unique_ptr<BodyReader>>> open(std::shared_ptr<void> owner, Request request,
                                                     int silent_seconds);
  void ping_all();
  void retire_all();

 private:
  rt::Task<Result<std::shared_ptr<SharedConnection>>> acquire();
  rt::Task<> add_connection();

  rt::Clock& clock_;
  const rt::Duration ping_timeout_;
  const Connect connect_;
  std::vector<std::shared_ptr<SharedConnection>> connections_;
  std::optional<Error> connect_failure_;  // of the last attempt
  rt::Event attempt_ended_;
  int generation_ = 0;
  bool connecting_ = false, unsupported_ = false;
  rt::Group group_;
};

}  // namespace mk::net
