#include <sys/stat.h>

#include <catch2/catch.hpp>
#include <optional>

#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/net/grpc.h"
#include "mk/rt/clock.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"

using namespace mk;
using namespace mk::net;

namespace {

rt::Task<GrpcAnswer> echo(GrpcRequest request) {
  GrpcAnswer out;
  if (request.method == "/t.T/Fail") {
    out.code = 5;
    out.text = "no such thing: 100 % gone\n";
  } else {
    out.message = request.method + " " + request.message;
  }
  co_return out;
}

rt::Task<> call(std::string path, std::string method, std::string message, std::optional<GrpcAnswer>& out) {
  auto stream = co_await connect_unix(std::move(path));
  REQUIRE(stream.ok());
  GrpcCall request{"localhost", std::move(method), std::move(message), "test"};
  auto answer = co_await call_grpc(**stream, std::move(request));
  REQUIRE(answer.ok());
  out = *answer;
}

}  // namespace

TEST_CASE("a gRPC server on a unix socket answers unary calls, large ones and failures too") {
  TempDir dir;
  rt::Loop loop;
  // Longer than the address of a unix socket.
  const std::string folder = dir.path() + "/" + std::string(120, 'd');
  REQUIRE(make_dirs(folder).ok());
  const std::string path = folder + "/s.sock";
  auto server = listen_grpc(loop, path, echo);
  REQUIRE(server.ok());
  struct stat info;
  REQUIRE(::stat(path.c_str(), &info) == 0);
  CHECK((info.st_mode & 0777) == 0600);

  std::optional<GrpcAnswer> answer;
  rt::run_until_done(loop, call(path, "/t.T/Say", "hello", answer));
  CHECK(answer->code == 0);
  CHECK(answer->message == "/t.T/Say hello");
  const std::string large(3 << 20, 'x');
  rt::run_until_done(loop, call(path, "/t.T/Say", large, answer));
  CHECK(answer->message.size() == large.size() + 9);
  rt::run_until_done(loop, call(path, "/t.T/Fail", "", answer));
  CHECK(answer->code == 5);
  CHECK(answer->text == "no such thing: 100 % gone\n");

  rt::run_until_done(loop, (*server)->stop());
  CHECK_FALSE(file_exists(path));
}

TEST_CASE("a gRPC method may answer with a stream of messages, which ends with the call or the caller") {
  TempDir dir;
  rt::Loop loop;
  const std::string path = dir.path() + "/s.sock";
  bool noticed = false;
  const auto count = [&noticed](GrpcRequest request) -> rt::Task<GrpcAnswer> {
    for (int i = 0; i < 3; ++i) {
      CHECK(request.caller->send(request.message + std::to_string(i)));
      co_await rt::yield();
    }
    GrpcAnswer out{14, "enough", ""};
    if (request.method == "/t.T/Endless") {
      co_await request.caller->gone();
      noticed = !request.caller->send("nobody");
    }
    co_return out;
  };
  auto server = listen_grpc(loop, path, count);
  REQUIRE(server.ok());
  std::string seen;
  const auto follow = [&](std::string method, std::size_t limit) -> rt::Task<> {
    auto stream = co_await connect_unix(path);
    REQUIRE(stream.ok());
    GrpcCall request{"localhost", std::move(method), "m", "test"};
    rt::Event full;
    std::function<void(std::string)> each = [&](std::string message) {
      seen += message + " ";
      if (seen.size() >= limit) full.notify_all();
    };
    const auto whole = [](RawStream& over, GrpcCall call, std::function<void(std::string)> to,
                          std::string& end) -> rt::Task<> {
      const auto answer = co_await stream_grpc(over, std::move(call), std::move(to));
      end += answer.ok() ? "" : answer.error().message();
      if (answer.ok()) end += std::to_string(answer->code) + " " + answer->text;
    };
    co_await rt::race(whole(**stream, std::move(request), std::move(each), seen), full.wait());
  };
  rt::run_until_done(loop, follow("/t.T/Count", 1000));
  CHECK(seen == "m0 m1 m2 14 enough");
  seen.clear();
  rt::run_until_done(loop, follow("/t.T/Endless", 9));
  CHECK(seen.starts_with("m0 m1 m2 "));
  while (!noticed) loop.poll();
  rt::run_until_done(loop, (*server)->stop());
}

TEST_CASE("a gRPC request or answer of more than 4 MiB fails, and the server keeps serving") {
  TempDir dir;
  rt::Loop loop;
  const std::string path = dir.path() + "/s.sock";
  auto server = listen_grpc(loop, path, echo);
  REQUIRE(server.ok());
  std::optional<Result<GrpcAnswer>> answer;
  const auto say = [&](std::string method, std::size_t size) -> rt::Task<> {
    auto stream = co_await connect_unix(path);
    REQUIRE(stream.ok());
    GrpcCall request{"localhost", std::move(method), std::string(size, 'x'), "test"};
    answer.emplace(co_await call_grpc(**stream, std::move(request)));
  };
  rt::run_until_done(loop, say("/t.T/Say", 5 << 20));
  CHECK_FALSE(answer->ok());
  // The answer repeats the method, and so exceeds the limit.
  rt::run_until_done(loop, say("/t.T/Say", (4 << 20) - 5));
  REQUIRE_FALSE(answer->ok());
  CHECK(answer->error().message() == "the answer is too large");
  rt::run_until_done(loop, say("/t.T/Say", 1));
  REQUIRE(answer->ok());
  CHECK((*answer)->message == "/t.T/Say x");
  rt::run_until_done(loop, (*server)->stop());
}

TEST_CASE("a unix socket that is not there, or that nobody serves, is told apart") {
  TempDir dir;
  rt::Loop loop;
  std::optional<Reason> reason;
  const auto look = [](std::string path, std::optional<Reason>& out) -> rt::Task<> {
    auto stream = co_await connect_unix(std::move(path));
    REQUIRE_FALSE(stream.ok());
    out = stream.error().reason();
  };
  rt::run_until_done(loop, look(dir.path() + "/none", reason));
  CHECK(reason == Reason::kNotFound);
  REQUIRE(write_file(dir.path() + "/file", "").ok());
  rt::run_until_done(loop, look(dir.path() + "/file", reason));
  CHECK(reason == Reason::kServiceUnavailable);
}
