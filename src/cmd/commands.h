#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

// The declaration of mk's commands. Dispatch, the check of arguments, help, completion, suggestions and
// docs/reference/commands.md all come from it.
namespace mk::cmd {

enum class Output : std::uint8_t { kText, kTextOrJson };
enum class Reach : std::uint8_t {
  kAny,
  kThisNode
};  // kThisNode: it reads or changes only the data directory

// One way to call a command.
struct Form {
  // An optional subcommand in lower case, then operands, then flags: "import FILE [--name REF]". An operand
  // in brackets is optional, and one that ends in "..." repeats.
  std::string_view syntax;
  std::string_view help;  // empty: the form is accepted for k3s' users, and is not shown
  Output output = Output::kText;
  Reach reach = Reach::kAny;

  std::string_view subcommand() const;
  std::vector<std::string_view> operands() const;
};

// In Command::flags, this stands for all settings of the role that the command names.
inline constexpr const char* kAllSettings = "*";

struct Command {
  std::string_view name, summary;
  int (*run)(std::vector<std::string> arguments);
  std::vector<Form> forms = {};         // none: another program reads the arguments
  std::vector<std::string> flags = {};  // that the help lists, with the descriptions of the FlagSet
  std::string_view notes = {};

  std::vector<std::string> subcommands() const;  // those that are shown
  bool has_json() const;
  bool takes_all_settings() const { return !flags.empty() && flags.front() == kAllSettings; }
};

const std::vector<Command>& all_commands();
const Command* find_command(std::string_view name);
const Command& command_named(std::string_view name);  // which must exist

}  // namespace mk::cmd
