#include <fcntl.h>

#include <catch2/catch.hpp>
#include <filesystem>
#include <random>

#include "child.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/base/unique_fd.h"
#include "mk/restic/node_job.h"
#include "mk/rt/loop.h"
#include "skip.h"

using namespace mk;
using namespace mk::restic;

namespace {

// Delivers what was written, in pieces of random size.
class Loopback : public net::RawStream {
 public:
  Loopback(std::string& bytes, unsigned seed) : bytes_(bytes), random_(seed) {}
  rt::Task<Result<std::string>> read_some(std::size_t count_max) override {
    std::string piece = bytes_.substr(0, 1 + random_() % std::min<std::size_t>(count_max, 200));
    bytes_.erase(0, piece.size());
    co_return piece;
  }
  rt::Task<Result<void>> write_all(std::string data) override {
    bytes_ += data;
    co_return ok();
  }
  void close() override {}

 private:
  std::string& bytes_;
  std::mt19937 random_;
};

rt::Task<> exchange_messages(unsigned seed) {
  std::string bytes, body(static_cast<std::size_t>(seed) * 7, '\n');
  JobChannel channel(std::make_unique<Loopback>(bytes, seed));
  const std::vector<JobMessage> messages{
      FileRequest{"POST", "a/b", "", body},
      Outcome{.volume = "pv", .error = "\x1b[2J\xff", .snapshot = "0123abcd"},
      NodeJob{NodeJob::Action::kRestore, {{"pv", "volumes/a", "secret"}}}};
  for (const JobMessage& message : messages) REQUIRE((co_await channel.send(message)).ok());
  std::string damaged = bytes;
  CHECK(std::get<FileRequest>(*co_await channel.receive()).body == body);
  CHECK(std::get<Outcome>(*co_await channel.receive()).error == "^[[2J\xef\xbf\xbd");
  CHECK(std::get<NodeJob>(*co_await channel.receive()).items.at(0).password == "secret");
  CHECK(!(co_await channel.receive()).ok());

  std::mt19937 random(seed);
  damaged[random() % damaged.size()] = static_cast<char>(random());
  JobChannel other(std::make_unique<Loopback>(damaged, seed));
  std::size_t received = 0;
  while ((co_await other.receive()).ok()) ++received;
  CHECK(received <= messages.size());
}

rt::Task<> expect_refusal(std::string bytes) {
  JobChannel channel(std::make_unique<Loopback>(bytes, 1));
  const auto message = co_await channel.receive();
  CHECK((!message.ok() && message.error().is(Reason::kBadRequest)));
}

Result<ChildExit> run_shell(const std::string& script, std::vector<std::string>& lines,
                            const Control& control, Confined confined = {}) {
  return run_child({{"/bin/sh", "-c", script},
                    {"PATH=/usr/bin:/bin"},
                    "/",
                    std::move(confined),
                    [&lines](std::string_view line) { lines.emplace_back(line); }},
                   control);
}

}  // namespace

TEST_CASE("messages of a job arrive whole, and a damaged stream ends") {
  rt::Loop loop;
  for (unsigned seed = 0; seed < 200; ++seed) rt::run_until_done(loop, exchange_messages(seed));
}

TEST_CASE("a node cannot send an oversized body or an id that is a flag") {
  rt::Loop loop;
  for (const char* header :
       {R"({"type":"request","size":99999999999})", R"({"type":"request","size":-1})",
        R"({"type":"outcome","snapshot":"--prune"})", R"({"type":"job","action":9})", R"({"type":"other"})"})
    rt::run_until_done(loop, expect_refusal(std::string(header) + "\n"));
}

TEST_CASE("a child's lines and errors are read, and a stop ends it") {
  Control control;
  std::vector<std::string> lines;
  const auto exit = run_shell("echo one; printf two; echo why >&2; exit 3", lines, control);
  CHECK((exit->code == 3 && exit->errors == "why\n" && lines == std::vector<std::string>{"one", "two"}));
  control.stop = true;
  CHECK(!run_shell("sleep 1000", lines, control).ok());
}

TEST_CASE("a confined child follows no link out of its directory", "[root]") {
  if (::geteuid() != 0 || !can_confine()) {
    mk::skip("needs root and Linux 5.10");
    return;
  }
  const TempDir root;
  const std::string volume = root.path() + "/volume", view = root.path() + "/view";
  REQUIRE((make_dirs(volume).ok() && make_dirs(view).ok() &&
           write_file(root.path() + "/secret", "secret").ok() && write_file(volume + "/own", "own\n").ok()));
  std::filesystem::create_symlink(root.path(), volume + "/link");
  const UniqueFd opened(::open(volume.c_str(), O_RDONLY | O_DIRECTORY));
  for (const bool is_writable : {false, true}) {
    std::vector<std::string> lines;
    REQUIRE(run_shell("cd " + view + "; cat own link/secret; touch link/escaped written", lines, Control(),
                      {opened.get(), view, is_writable})
                .ok());
    CHECK(lines == std::vector<std::string>{"own"});
    CHECK(!file_exists(root.path() + "/escaped"));
    CHECK(file_exists(volume + "/written") == is_writable);
    CHECK(names_in(view).empty());
  }
}

TEST_CASE("a program that has stopped making progress is ended") {
  Control control;
  Child child{{"/bin/sh", "-c", "echo progress; exec sleep 600"},
              {"PATH=/usr/bin:/bin"},
              "/",
              {},
              [&control](std::string_view /*line*/) { ++control.done; }};
  child.stall_max = std::chrono::seconds(1);
  const auto ended = run_child(child, control);
  REQUIRE(!ended.ok());
  CHECK_THAT(ended.error().message(), Catch::StartsWith("restic made no progress"));
}
