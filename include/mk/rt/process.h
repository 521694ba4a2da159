#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "mk/base/result.h"
#include "mk/rt/blocking.h"

namespace mk::rt {

// A program to run to its end.
struct Command {
  explicit Command(std::vector<std::string> arguments) : argv(std::move(arguments)) {}

  std::vector<std::string> argv;                // argv[0]: see find_program
  std::string program;                          // what runs, if argv[0] only says how it is called
  std::optional<std::vector<std::string>> env;  // "NAME=value"; inherited when absent
  std::string input;                            // given on standard input
  std::string working_dir;
  Duration timeout = std::chrono::seconds(60);  // then SIGKILL to its process group
  std::size_t output_max = 4 << 20;             // bytes kept of each stream; the rest is read and dropped
};

struct ProcessResult {
  int exit_code = 0;  // 128 + signal when killed by one
  std::string out, err;
  bool timed_out = false;

  bool success() const { return exit_code == 0 && !timed_out; }
};

// Where this program is: in PATH, or in the system's folders that the PATH of a service or of an ordinary
// user may lack. A name with a slash is a path. "": nowhere.
std::string find_program(const std::string& name);

// For Command::env: these ("NAME=value"), and those of this process that have other names.
std::vector<std::string> environment_with(const std::vector<std::string>& variables);

// Folders of programs that come with this one: `first` are used instead of the machine's, `last` where it has
// none. Separated by colons; for the start of a process, before it has threads.
void set_program_folders(std::string first, std::string last);

// Starts a program that runs beside this one: with `input` as its standard input, and this one's outputs. Its
// caller waits for its end (waitpid).
Result<pid_t> start_process(const Command& command, int input);

// Blocking; for threads of a BlockingPool. An error only when the program could not be started at all
// (kNotFound: no such program).
Result<ProcessResult> run_process_blocking(const Command& command);

// The same from a task.
Task<Result<ProcessResult>> run_process(BlockingPool& pool, Command command);

}  // namespace mk::rt
