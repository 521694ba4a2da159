#pragma once

#include "cluster/session.h"
#include "mk/net/spdy.h"
#include "mk/net/websocket.h"
#include "mk/rt/event.h"

// The fallback of exec, attach and port-forward for a kubelet or a proxy that refuses WebSockets.
namespace mk::kubectl {

rt::Task<Result<std::unique_ptr<net::SpdySession>>> upgrade_to_spdy(Session& session, std::string target,
                                                                    const char* protocol);

// The channels of a remote command. The numbers are the first byte of a WebSocket message.
enum Channel : unsigned char { kStdin = 0, kStdout = 1, kStderr = 2, kStatus = 3, kResize = 4, kClose = 255 };

// Presents the streams of v4.channel.k8s.io as the messages of v5.channel.k8s.io.
class SpdyChannels : public net::WebSocket {
 public:
  explicit SpdyChannels(std::unique_ptr<net::SpdySession> session) : session_(std::move(session)) {}

  // Opens the streams that the request announced. The server waits for exactly these.
  rt::Task<Result<void>> open(bool input, bool tty);
  // Must run beside read(). It never ends.
  rt::Task<> receive();

  const std::string& subprotocol() const override { return protocol_; }
  rt::Task<Result<Message>> read() override;
  rt::Task<Result<void>> write(Message message) override;
  rt::Task<> close(int code, std::string reason) override;

 private:
  rt::Task<> receive_output(Channel channel);
  rt::Task<> receive_status();
  rt::Task<> deliver(Channel channel, std::string data);

  const std::string protocol_ = "v5.channel.k8s.io";
  std::unique_ptr<net::SpdySession> session_;
  std::shared_ptr<net::SpdyStream> streams_[kResize + 1];
  std::string pending_;  // at most one message, so that a slow terminal slows the sender
  rt::Event changed_;
  int open_outputs_ = 0;
  bool ended_ = false;
};

}  // namespace mk::kubectl
