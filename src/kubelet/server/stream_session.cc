#include "server/stream_session.h"

#include <fmt/core.h>

#include "mk/base/strings.h"
#include "mk/rt/event.h"
#include "server/program_streams.h"
#include "view/owned.h"
#include "view/pod_view.h"

namespace mk::kubelet {

namespace {

constexpr unsigned char kStdin = 0, kStdout = 1, kStderr = 2, kErrorChannel = 3, kResize = 4, kClose = 255;

rt::Task<> last_of(rt::Task<> work, int& left) {
  co_await std::move(work);
  if (--left == 0) co_return;
  rt::Event never;
  co_await never.wait();
}

// Waits for both.
rt::Task<> both(rt::Task<> first, rt::Task<> second) {
  int left = 2;
  co_await rt::race(last_of(std::move(first), left), last_of(std::move(second), left));
}

// Since v4 the error channel carries a metav1.Status, also of success; before, the text of an error.
bool tells_status(const net::WebSocket& socket) {
  const auto& protocol = socket.subprotocol();
  return !protocol.empty() && protocol != "channel.k8s.io" && protocol != "base64.channel.k8s.io";
}

// What the error channel carries at the end; nullopt: nothing.
std::optional<std::string> last_words(const net::WebSocket& socket, const Result<int>& exit_code) {
  if (tells_status(socket)) return exit_status_json(exit_code);
  if (exit_code.ok() && *exit_code == 0) return std::nullopt;
  return exit_message(exit_code);
}

bool speaks_base64(const net::WebSocket& socket) {
  return socket.subprotocol().find("base64") != std::string::npos;
}

std::string frame_of(unsigned char channel, const std::string& data, bool base64) {
  std::string frame(1, base64 ? static_cast<char>('0' + channel) : static_cast<char>(channel));
  return frame + (base64 ? base64_encode(data) : data);
}

class StreamSession {
 public:
  StreamSession(std::unique_ptr<net::WebSocket> socket, std::unique_ptr<ExecSession> session,
                ExecOptions options, bool ends_with_input)
      : socket_(std::move(socket)),
        session_(std::move(session)),
        options_(std::move(options)),
        ends_with_input_(ends_with_input),
        base64_(speaks_base64(*socket_)) {}

  rt::Task<> run() {
    if (co_await rt::race(outputs_then_status(), inputs()) == 0) co_await socket_->close(1000, "");
  }

 private:
  // One writer at a time.
  rt::Task<Result<void>> send(unsigned char channel, std::string data) {
    while (writing_) co_await written_.wait();
    writing_ = true;
    net::WebSocket::Message message(!base64_, frame_of(channel, data, base64_));
    auto result = co_await socket_->write(std::move(message));
    writing_ = false;
    written_.notify_one();
    co_return result;
  }

  // Reads on for a while when nobody listens any more: a program that cannot write stands still.
  rt::Task<> pump(rt::AsyncFd* from, unsigned char channel) {
    bool heard = true;
    for (std::size_t unheard = 0; from != nullptr && unheard < kUnheardMost;) {
      auto data = co_await from->read_some(32 << 10);
      if (!data.ok() || data->empty()) co_return;
      const auto size = data->size();
      if (heard) heard = (co_await send(channel, std::move(*data))).ok();
      if (!heard) unheard += size;
    }
    if (from != nullptr) from->close();
  }

  rt::Task<> outputs_then_status() {
    co_await both(pump(session_->output(), kStdout), pump(session_->error(), kStderr));
    const auto exit_code = co_await session_->wait();
    if (auto words = last_words(*socket_, exit_code)) (void)co_await send(kErrorChannel, std::move(*words));
  }

  // Ends when nothing that follows matters any more.
  rt::Task<> inputs() {
    if (co_await read_inputs()) co_return co_await take_leave();
    if (ends_with_client(options_)) co_return;
    session_->close_input();
    rt::Event never;
    co_await never.wait();
  }

  // The attached client is told that all went well; nothing is written after that.
  rt::Task<> take_leave() {
    while (writing_) co_await written_.wait();
    writing_ = true;
    if (auto words = last_words(*socket_, 0)) {
      net::WebSocket::Message message(!base64_, frame_of(kErrorChannel, *words, base64_));
      (void)co_await socket_->write(std::move(message));
    }
    co_await socket_->close(1000, "");
  }

  // Until the client has gone. True: it is here, and done.
  rt::Task<bool> read_inputs() {
    while (true) {
      auto message = co_await socket_->read();
      if (!message.ok()) co_return false;
      if (message->data.empty()) continue;
      unsigned char channel = static_cast<unsigned char>(message->data[0]);
      std::string data = std::move(message->data.erase(0, 1));
      if (base64_) {
        channel = static_cast<unsigned char>(channel - '0');
        data = base64_decode(data).value_or("");
      }
      if (channel == kStdin) {
        co_await feed(std::move(data));
      } else if (channel == kResize) {
        if (data.size() <= kTerminalSizeMax) resize_terminal(*session_, data);
      } else if (channel == kClose && !data.empty() && data[0] == kStdin) {
        if (ends_with_input_) co_return true;
        session_->close_input();
      }
    }
  }

  rt::Task<> feed(std::string data) {
    rt::AsyncFd* input = session_->input();
    if (input == nullptr || data.empty()) co_return;
    (void)co_await input->write_all(std::move(data));  // a program that closed its input still has output
  }

  std::unique_ptr<net::WebSocket> socket_;
  std::unique_ptr<ExecSession> session_;
  ExecOptions options_;
  const bool ends_with_input_, base64_;
  bool writing_ = false;
  rt::Event written_;
};

}  // namespace

std::vector<std::string> stream_protocols() {
  return {"v5.channel.k8s.io", "v4.channel.k8s.io",     "v4.base64.channel.k8s.io",
          "channel.k8s.io",    "base64.channel.k8s.io", ""};
}

std::string exit_message(const Result<int>& exit_code) {
  if (!exit_code.ok())
    return "Internal error occurred: error executing command in container: " + exit_code.error().message();
  return *exit_code == 0
             ? ""
             : fmt::format("command terminated with non-zero exit code: exit status {}", *exit_code);
}

std::string exit_status_json(const Result<int>& exit_code) {
  api::Draft<api::metav1::Status> status;
  status.metadata().create();
  if (exit_code.ok() && *exit_code == 0) {
    status.status().set("Success");
    return status.json();
  }
  status.status().set("Failure");
  status.message().set(exit_message(exit_code));
  const auto cause = status.details().causes().append();
  if (exit_code.ok()) {
    status.reason().set_text("NonZeroExitCode");
    cause.reason().set_text("ExitCode");
    cause.message().set(std::to_string(*exit_code));
  } else {
    status.reason().set(api::metav1::StatusReason::kInternalError);
    status.code().set(500);
    cause.message().set(exit_code.error().message());
  }
  return status.json();
}

rt::Task<> announce_streams(net::WebSocket& socket, ExecOptions options) {
  const bool base64 = speaks_base64(socket);
  const unsigned char channel = options.stdout ? kStdout : options.stderr ? kStderr : kErrorChannel;
  net::WebSocket::Message message(!base64, frame_of(channel, "", base64));
  (void)co_await socket.write(std::move(message));  // A client that has gone may have sent all of its input.
}

rt::Task<> run_stream_session(std::unique_ptr<net::WebSocket> socket, std::unique_ptr<ExecSession> session,
                              ExecOptions options, bool ends_with_input) {
  StreamSession stream(std::move(socket), std::move(session), std::move(options), ends_with_input);
  co_await stream.run();
}

rt::Task<> refuse_stream_session(std::unique_ptr<net::WebSocket> socket, Error error) {
  const bool base64 = speaks_base64(*socket);
  const Result<int> failed = std::move(error);
  const std::string words = last_words(*socket, failed).value_or("");
  net::WebSocket::Message message(!base64, frame_of(kErrorChannel, words, base64));
  if ((co_await socket->write(std::move(message))).ok()) co_await socket->close(1000, "");
}

}  // namespace mk::kubelet
