#include "server/spdy_streams.h"

#include <algorithm>
#include <map>

#include "mk/base/strings.h"
#include "mk/net/spdy.h"
#include "mk/rt/event.h"
#include "server/program_streams.h"
#include "server/stream_session.h"
#include "view/pod_view.h"

namespace mk::kubelet {

namespace {

using StreamPtr = std::shared_ptr<net::SpdyStream>;

constexpr auto kStreamsWithin = std::chrono::seconds(30);

// The protocol that is chosen is also the answer's, so that it can be asked for afterwards.
std::string chosen_protocol(const net::Request& request, const std::vector<std::string>& ours) {
  for (const auto& [name, value] : request.headers.all()) {
    if (to_lower(name) != "x-stream-protocol-version") continue;
    for (const auto part : split(value, ','))
      if (std::find(ours.begin(), ours.end(), trim(part)) != ours.end()) return std::string(trim(part));
  }
  return "";
}

std::vector<std::string> exec_protocols() {
  return {"v4.channel.k8s.io", "v3.channel.k8s.io", "v2.channel.k8s.io", "channel.k8s.io"};
}

class SpdyStreams {
 public:
  SpdyStreams(net::SpdySession& session, ExecOptions options, bool tells_status, bool ends_with_input)
      : session_(session),
        options_(std::move(options)),
        tells_status_(tells_status),
        ends_with_input_(ends_with_input) {}

  // Until all that the client announced have come.
  rt::Task<> collect() {
    std::size_t left = 1 + (options_.stdin ? 1 : 0) + (options_.stdout ? 1 : 0) + (options_.stderr ? 1 : 0) +
                       (options_.tty ? 1 : 0);
    while (left > 0) {
      auto stream = co_await session_.accept();
      if (!stream) co_return;
      left -= streams_.emplace(std::string(stream->headers().get("streamtype")), stream).second ? 1 : 0;
    }
    complete_ = true;
  }
  bool complete() const { return complete_; }

  rt::Task<> refuse(Error error) {
    const Result<int> failed = std::move(error);
    co_await end(failed);
  }

  rt::Task<> run(std::unique_ptr<ExecSession> program) {
    program_ = std::move(program);
    co_await rt::race(outputs(), from_client());
  }

 private:
  StreamPtr stream(const char* type) const {
    const auto found = streams_.find(type);
    return found == streams_.end() ? nullptr : found->second;
  }

  // Reads on for a while when nobody listens any more: a program that cannot write stands still.
  static rt::Task<> pump(rt::AsyncFd* from, StreamPtr to) {
    bool heard = true;  // also by a client that did not ask for this stream
    for (std::size_t unheard = 0; from != nullptr && unheard < kUnheardMost;) {
      auto data = co_await from->read_some(32 << 10);
      if (!data.ok() || data->empty()) break;
      const auto size = data->size();
      if (heard && to) heard = (co_await to->write(std::move(*data))).ok();
      if (!heard) unheard += size;
    }
    if (!heard && from != nullptr) from->close();
    if (to) co_await to->finish();
  }
  rt::Task<> pump_errors() {
    co_await pump(program_->error(), stream("stderr"));
    errors_done_ = true;
    progress_.notify_all();
    rt::Event never;
    co_await never.wait();
  }
  rt::Task<> pump_output() {
    co_await pump(program_->output(), stream("stdout"));
    while (!errors_done_) co_await progress_.wait();
  }

  rt::Task<> outputs() {
    co_await rt::race(pump_output(), pump_errors());
    co_await end(co_await program_->wait());
  }

  rt::Task<> end(Result<int> exit_code) {
    const StreamPtr error = stream("error");
    if (!error) co_return;
    std::string words = tells_status_ ? exit_status_json(exit_code) : exit_message(exit_code);
    if (!words.empty()) (void)co_await error->write(std::move(words));
    co_await error->finish();
  }

  rt::Task<> from_client() { co_await rt::race(inputs(), sizes()); }

  // Ends only for an attached client that has no more to say.
  rt::Task<> inputs() {
    const StreamPtr from = stream("stdin");
    while (from) {
      auto data = co_await from->read();
      if (!data.ok() || data->empty()) break;
      rt::AsyncFd* input = program_->input();
      if (input != nullptr) (void)co_await input->write_all(std::move(*data));
    }
    if (from && ends_with_input_) co_return co_await end(0);
    if (from) program_->close_input();
    rt::Event never;
    co_await never.wait();
  }

  // One JSON document after the other: {"Width":80,"Height":24}.
  rt::Task<> sizes() {
    std::string text;
    for (const StreamPtr from = stream("resize"); from;) {
      auto data = co_await from->read();
      if (!data.ok() || data->empty()) break;
      text += *data;
      for (auto close = text.find('}'); close != std::string::npos; close = text.find('}')) {
        resize_terminal(*program_, text.substr(0, close + 1));
        text.erase(0, close + 1);
      }
      if (text.size() > kTerminalSizeMax) text.clear();
    }
    rt::Event never;
    co_await never.wait();
  }

  net::SpdySession& session_;
  const ExecOptions options_;
  const bool tells_status_, ends_with_input_;
  std::map<std::string, StreamPtr> streams_;
  std::unique_ptr<ExecSession> program_;
  bool complete_ = false, errors_done_ = false;
  rt::Event progress_;
};

using Open = std::function<rt::Task<Result<std::unique_ptr<ExecSession>>>()>;

// Ends with the client where the program does.
rt::Task<> listen_to_client(net::SpdySession& session, bool ends_with_client) {
  co_await session.run();
  if (ends_with_client) co_return;
  rt::Event never;
  co_await never.wait();
}

rt::Task<> serve(rt::Clock& clock, net::SpdySession& session, ExecOptions options, bool tells_status,
                 bool ends_with_input, Open open) {
  SpdyStreams streams(session, std::move(options), tells_status, ends_with_input);
  co_await rt::race(streams.collect(), clock.sleep_for(kStreamsWithin));
  if (!streams.complete()) co_return;
  auto program = co_await open();
  if (program.ok())
    co_await streams.run(std::move(*program));
  else
    co_await streams.refuse(std::move(program).error());
}

}  // namespace

bool wants_spdy(const net::Request& request) {
  return to_lower(request.headers.get("Upgrade")) == "spdy/3.1";
}

rt::Task<Result<std::shared_ptr<net::RawStream>>> upgrade_to_spdy(std::shared_ptr<net::Exchange> exchange,
                                                                  std::vector<std::string> protocols) {
  net::Headers headers;
  const bool asked = exchange->request().headers.has("X-Stream-Protocol-Version");
  const std::string chosen = chosen_protocol(exchange->request(), protocols);
  if (asked && chosen.empty())
    co_return Error(Reason::kForbidden, "unable to upgrade: unable to negotiate protocol: server supports " +
                                            join(protocols, ", "));
  if (!chosen.empty()) headers.set("X-Stream-Protocol-Version", chosen);
  auto raw = co_await exchange->upgrade("SPDY/3.1", std::move(headers));
  if (!raw.ok()) co_return std::move(raw).error();
  co_return std::shared_ptr<net::RawStream>(std::move(*raw));
}

rt::Task<Result<void>> serve_spdy_streams(rt::Clock& clock, std::shared_ptr<net::Exchange> exchange,
                                          ExecOptions options, Open open, bool ends_with_input) {
  MK_CO_ASSIGN(auto raw, co_await upgrade_to_spdy(exchange, exec_protocols()));
  const bool tells_status = chosen_protocol(exchange->request(), exec_protocols()) == "v4.channel.k8s.io";
  const auto session = net::serve_spdy(raw);
  const bool together = ends_with_client(options);
  co_await rt::race(
      listen_to_client(*session, together),
      serve(clock, *session, std::move(options), tells_status, ends_with_input, std::move(open)));
  co_return ok();
}

}  // namespace mk::kubelet
