#pragma once

#include <memory>

#include "mk/net/websocket.h"
#include "mk/runtime/runtime.h"
#include "names/kubelet.h"

namespace mk::kubelet {

inline constexpr std::size_t kTerminalSizeMax = 1 << 10;  // bytes of JSON; a longer message is ignored

// Sends the empty message that tells the client that the streams are open.
rt::Task<> announce_streams(net::WebSocket& socket, ExecOptions options);

// exec and attach over a WebSocket: every message begins with its channel (0 stdin, 1 stdout, 2 stderr, 3 the
// final metav1.Status, 4 terminal size; in v5 also 255: close the channel named by the next byte). Ends when
// the program has ended and its output was sent; see program_streams.h about clients that go first.
rt::Task<> run_stream_session(std::unique_ptr<net::WebSocket> socket, std::unique_ptr<ExecSession> session,
                              ExecOptions options, bool ends_with_input);

// The subprotocols, best first.
std::vector<std::string> stream_protocols();

// What the error channel carries at the end.
std::string exit_status_json(const Result<int>& exit_code);
// The message of that status, for protocols without one; "" after a success.
std::string exit_message(const Result<int>& exit_code);

// For a program that cannot be started: tells why on the error channel, and closes.
rt::Task<> refuse_stream_session(std::unique_ptr<net::WebSocket> socket, Error error);

}  // namespace mk::kubelet
