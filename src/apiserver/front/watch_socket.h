#pragma once

#include <memory>
#include <vector>

#include "http/negotiate.h"
#include "mk/net/server.h"
#include "mk/net/websocket.h"

namespace mk::apiserver {

// Sends the body of a watch through a WebSocket, with one event in each message.
class WatchSocket : public net::BodyWriter {
 public:
  // Accepts whichever subprotocol the client offers first; as in Kubernetes, it changes nothing.
  static rt::Task<Result<std::unique_ptr<WatchSocket>>> accept(std::shared_ptr<net::Exchange> exchange,
                                                               Encoding encoding);
  WatchSocket(std::unique_ptr<net::WebSocket> socket, Encoding encoding)
      : socket_(std::move(socket)), encoding_(encoding) {}

  // The chunks are whole events. A binary event is one chunk, and a JSON event ends with a line feed.
  rt::Task<Result<void>> write(std::vector<SharedBytes> chunks) override;
  rt::Task<Result<void>> finish() override;
  // Answers pings and discards messages until the client closes the socket. Cancel it before finish().
  rt::Task<> wait_for_close();

 private:
  const std::unique_ptr<net::WebSocket> socket_;
  const Encoding encoding_;
};

}  // namespace mk::apiserver
