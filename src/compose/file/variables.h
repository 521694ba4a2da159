#pragma once

#include <functional>

#include "mk/compose/project.h"

// Compose's small languages: references to variables, environment files, and commands. Errors quote no value.
namespace mk::compose {

// Returns nullptr for a variable that is not set.
using Lookup = std::function<const std::string*(std::string_view name)>;
Lookup lookup_in(const Values& values);

struct Interpolated {
  std::string text;
  bool has_value = false;          // It contains the value of a variable, which may be secret.
  std::vector<std::string> unset;  // the variables that became empty because they are not set
};

// One object serves a whole project, because values that refer to each other can grow without end.
class Interpolator {
 public:
  Result<Interpolated> expand(std::string_view text, const Lookup& lookup);
  // Adds the variables of an environment file to `out`. A reference prefers `lookup` to the earlier lines. An
  // error begins with the number of its line.
  Result<void> read_env_file(std::string_view bytes, const Lookup& lookup, Values& out);

 private:
  Result<void> append(std::string_view text, const Lookup& lookup, int depth, Interpolated& out);
  Result<void> append_braced(std::string_view inside, const Lookup& lookup, int depth, Interpolated& out);
  Result<void> append_variable(std::string_view name, const Lookup& lookup, Interpolated& out);
  Result<std::string> take_value(std::string_view& rest, const Lookup& lookup);
  Result<void> take_statement(std::string_view& rest, const Lookup& lookup, Values& out);

  std::size_t bytes_left_ = 16 * kFileBytesMax;
};

struct CommandWords {
  std::vector<std::string> words;
  bool is_cut = false;  // Compose drops everything from the first operator of a shell on.
};
Result<CommandWords> split_command(std::string_view command);

}  // namespace mk::compose
