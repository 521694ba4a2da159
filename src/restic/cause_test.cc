#include "mk/restic/cause.h"

#include <catch2/catch.hpp>

#include "mk/api/record.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "mk/restic/node_job.h"
#include "mk/restic/restic.h"
#include "skip.h"

using namespace mk;
using namespace mk::restic;

namespace {

Outcome received(const api::JsonObject& record) {
  return *api::record::decode<Outcome>(with_known_cause(record));
}

}  // namespace

TEST_CASE("the messages of restic 0.14 and 0.18 have their causes") {
  const auto [errors, cause] = GENERATE(table<std::string, ErrorCause>({
      {"Fatal: wrong password or no key found", ErrorCause::kRepository},
      {R"(invalid id "0123abcd": no matching ID found for prefix "0123abcd")", ErrorCause::kDamaged},
      {R"({"message_type":"exit_error","code":1,"message":"Fatal: failed to find snapshot: no matching ID found"})",
       ErrorCause::kDamaged},
      {"ignoring error for /data/f: write /o/data/f: no space left on device", ErrorCause::kNoSpace},
      {R"({"message_type":"error","error":{"message":"write /o/data/f: no space left on device"},"item":"/data/f"})",
       ErrorCause::kNoSpace},
      {"Fatal: load <index/37289f69b8>: invalid data returned", ErrorCause::kDamaged},
      {R"({"message_type":"exit_error","code":1,"message":"LoadRaw(\u003cindex/37289f69b8\u003e): invalid data returned"})",
       ErrorCause::kDamaged},
      {"pack ea2c1c83: does not exist\nFatal: repository contains errors", ErrorCause::kDamaged},
      {"unable to create lock in backend: repository is already locked by PID 7", ErrorCause::kLocked},
      {"Fatal: unable to open config file: stat none/config: no such file or directory",
       ErrorCause::kRepository},
      {"error: open /data/Failure is full: permission denied", ErrorCause::kRepository},
  }));
  CHECK(cause_of(error_of_exit("restore", 1, errors).wrap("repository site")) == cause);
}

TEST_CASE("the installed restic reports a missing snapshot and an altered index as damage") {
  if (!installed_version().ok()) {
    mk::skip("needs restic");
    return;
  }
  const TempDir root;
  const Restic program({"local:" + root.path() + "/repository", "secret"}, "", std::make_shared<Control>());
  REQUIRE((program.init().ok() && write_file(root.path() + "/file", "text").ok()));
  REQUIRE(program.backup({root.path(), {"file"}, "host", {}}).ok());
  CHECK(cause_of(program.restore("0123abcd", root.path() + "/out").error()) == ErrorCause::kDamaged);
  const std::string index = root.path() + "/repository/index/";
  REQUIRE(write_file(index + names_in(index).at(0), std::string(100, 'x')).ok());
  CHECK(cause_of(program.restore("latest", root.path() + "/out").error()) == ErrorCause::kDamaged);
}

TEST_CASE("a stated cause counts, whatever the message says") {
  const Error full(Reason::kInternalError, "write /mnt/usb: No space left on device");
  CHECK(cause_of(full) == ErrorCause::kNoSpace);
  CHECK(cause_of(with_cause(ErrorCause::kOther, full)) == ErrorCause::kOther);
  CHECK(received({{"error", full.message()}, {"cause", "Locked"}}).cause == ErrorCause::kLocked);
  CHECK(received({{"error", full.message()}, {"cause", "OfALaterRelease"}}).cause == ErrorCause::kOther);
}

TEST_CASE("the records of earlier releases get a cause and a summary") {
  const auto [text, cause] = GENERATE(table<std::string, ErrorCause>({
      {"", ErrorCause::kNone},
      {"the volume is not on this node", ErrorCause::kOther},
      {"the job's time has run out: restic was stopped", ErrorCause::kOutOfTime},
      {"the disk of /mnt/usb is full", ErrorCause::kNoSpace},
      {"restic 0.14 or later is not installed; install the package restic", ErrorCause::kNotInstalled},
      {"restic backup failed with exit code 1: Fatal: wrong password or no key found",
       ErrorCause::kRepository},
      {"restic could not read error: data/f", ErrorCause::kRepository},
  }));
  CHECK(received({{"error", text}}).cause == cause);
  CHECK(received({{"inconsistency", text}}).cause == cause);
  const Outcome hook =
      received({{"inconsistency", "the pre hook of pod a/b failed: exit code 3: secret: no space left"}});
  CHECK(hook.cause == ErrorCause::kOther);
  CHECK(hook.summary == "the pre hook of pod a/b failed: exit code 3");
}
