#include "server/program_streams.h"

#include "server/spdy_streams.h"
#include "server/stream_session.h"
#include "view/owned.h"

namespace mk::kubelet {

rt::Task<Result<void>> serve_program(rt::Clock& clock, std::shared_ptr<net::Exchange> exchange,
                                     ExecOptions options, ProgramOpener open, bool ends_with_input) {
  if (wants_spdy(exchange->request()))
    co_return co_await serve_spdy_streams(clock, exchange, options, std::move(open), ends_with_input);
  if (!exchange->wants_websocket())
    co_return Error(Reason::kBadRequest, "unable to upgrade: missing upgrade headers in request");
  // First the socket: a client that is refused an upgrade tries older protocols instead of showing the error.
  auto socket = co_await exchange->accept_websocket(stream_protocols());
  if (!socket.ok()) co_return ok();
  // Python's client stalls if two messages share a TLS record, so the start of a program separates the
  // announcement from its first output. A client that attaches relies on it to miss no later output.
  const bool starts_program = !options.argv.empty();
  if (starts_program) co_await announce_streams(**socket, options);
  auto session = co_await open();
  if (!session.ok()) {
    co_await refuse_stream_session(std::move(*socket), std::move(session).error());
    co_return ok();
  }
  if (!starts_program) co_await announce_streams(**socket, options);
  co_await run_stream_session(std::move(*socket), std::move(*session), options, ends_with_input);
  co_return ok();
}

void resize_terminal(ExecSession& program, std::string_view message) {
  const auto size = Owned<api::Map<std::int64_t>>::parse(message);
  const auto columns = size.view()["Width"], rows = size.view()["Height"];
  if (columns > 0 && columns < 65536 && rows > 0 && rows < 65536)
    program.resize(static_cast<int>(columns), static_cast<int>(rows));
}

}  // namespace mk::kubelet
