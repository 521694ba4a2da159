#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "cli/flags.h"
#include "cli/io.h"
#include "cluster/session.h"

namespace mk::kubectl {

// One run of a command: its arguments without the command's own words, and the flags every command takes.
class Invocation {
 public:
  Invocation(Io& io_, std::string path_, std::vector<std::string> arguments_)
      : io(io_), path(std::move(path_)), arguments(std::move(arguments_)) {
    bind_global_flags();
  }

  // Reads the arguments; after it `words` holds the positional ones. Each command names its flags, then calls
  // this, and does nothing before.
  Result<void> parse();
  Result<Session*> connect();  // once; later calls give the same
  std::size_t warnings() const { return session_ ? session_->warnings() : 0; }

  Io& io;
  std::string path;  // "rollout status"
  std::vector<std::string> arguments;
  Globals globals;
  Flags flags;
  std::vector<std::string> words;
  std::optional<std::size_t> dash;
  std::string command_line;     // in the form of --record
  std::vector<Error> left_out;  // told when the rest is done; the exit code is 1 then
  bool only_flags = false;      // parse() fails: somebody wants to know what `flags` has, see flags_of()

 private:
  void bind_global_flags();

  std::unique_ptr<Session> session_;
};

// The exit code, or the error to print (exit code 1). A message is printed with "error: " in front unless it
// already says whose error it is (see Session).
using CommandFunction = Result<int> (*)(Invocation& call);

struct Command {
  const char* path;  // "get", "rollout status"
  const char* help;
  CommandFunction run;       // nullptr: a group of commands, which does nothing by itself
  const char* aliases = "";  // other names for the last word of its path: "cm ..."
};

std::span<const Command> all_commands();
// The command that `word` names in a group ("" for those that have none); nullptr when there is none.
const Command* find_command(std::string_view group, std::string_view word);
bool is_group(std::string_view path);
// The flags that a command has, those that all have in front. Good for names alone.
Flags flags_of(Io& io, const Command* command);

// Takes the words that name a command out of the arguments. `unknown`: the next one, when it names none.
const Command* take_command_words(Io& io, std::vector<std::string>& arguments, std::string& unknown);

// Becomes the program kubectl-WORD... on PATH that the arguments name, if there is one; the longest name
// counts. Returns only where there is none, or where it cannot be run.
Result<void> become_plugin(const std::vector<std::string>& arguments, std::size_t words_min);

// The text of an error as kubectl prints it.
std::string error_text(const Error& error);

// The whole program on given streams.
int run(Io& io, std::vector<std::string> arguments);

}  // namespace mk::kubectl
