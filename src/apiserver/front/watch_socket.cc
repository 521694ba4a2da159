#include "front/watch_socket.h"

#include <string>
#include <utility>

#include "mk/base/strings.h"
#include "mk/client/socket_token.h"
#include "mk/net/account.h"

namespace mk::apiserver {

rt::Task<Result<std::unique_ptr<WatchSocket>>> WatchSocket::accept(std::shared_ptr<net::Exchange> exchange,
                                                                   Encoding encoding) {
  const std::string offered =
      client::without_socket_token(exchange->request().headers.get("Sec-WebSocket-Protocol"));
  std::vector<std::string> protocols;
  for (const auto protocol : split(offered, ',')) protocols.emplace_back(trim(protocol));
  MK_CO_ASSIGN(auto socket, co_await exchange->accept_websocket(std::move(protocols)));
  co_return std::make_unique<WatchSocket>(std::move(socket), encoding);
}

rt::Task<Result<void>> WatchSocket::write(std::vector<SharedBytes> chunks) {
  constexpr std::size_t kFrameLengthSize = 4;  // a message has its own length
  const bool is_binary = encoding_ == Encoding::kProtobuf || encoding_ == Encoding::kCbor;
  std::string event;
  for (SharedBytes& chunk : chunks) {
    event += std::exchange(chunk, {}).view();
    if (!is_binary && !event.ends_with('\n')) continue;
    if (encoding_ == Encoding::kProtobuf) event.erase(0, kFrameLengthSize);
    net::WebSocket::Message message(is_binary, std::exchange(event, {}));
    MK_CO_TRY(co_await socket_->write(std::move(message)));
  }
  co_return ok();
}

rt::Task<Result<void>> WatchSocket::finish() {
  co_await socket_->close(1000, "");
  co_return ok();
}

rt::Task<> WatchSocket::wait_for_close() {
  return net::discard_messages(*socket_);
}

}  // namespace mk::apiserver
