#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

// What a finding advises. The steps become a command line only when it is known who reads them.
namespace mk {

enum class StartMethod { kSystemd, kUserSystemd, kOpenRc, kContainer, kTerminal };

std::string_view to_string(StartMethod method);
std::optional<StartMethod> parse_start_method(std::string_view name);

// Any text as one argument in sh, bash and zsh. A text that no quoting makes safe becomes the placeholder
// NAME.
std::string shell_word(std::string_view text);

struct AdviceStep {
  // kCluster calls the API, so it names the examined cluster. The others act on the machine that runs them.
  enum class Kind { kStartMk, kStopMk, kRestartMk, kShowStatus, kShowLog, kCluster, kMachine };
  using Values = std::initializer_list<std::string_view>;
  struct Request {
    std::string method, path, body;  // the body of a PATCH is a JSON patch
    bool operator==(const Request&) const = default;
  };

  // `pattern` is a literal. Each "{}" in it becomes one of the values, as a shell_word().
  static AdviceStep on_cluster(const char* pattern, Values values = {});
  static AdviceStep on_machine(const char* pattern, Values values = {});
  static AdviceStep start_mk() { return {Kind::kStartMk}; }
  static AdviceStep stop_mk() { return {Kind::kStopMk}; }
  static AdviceStep restart_mk() { return {Kind::kRestartMk}; }
  static AdviceStep show_status() { return {Kind::kShowStatus}; }
  static AdviceStep show_log() { return {Kind::kShowLog}; }

  // Returns this command with further arguments.
  AdviceStep with(const char* pattern, Values values = {}) const;
  bool operator==(const AdviceStep&) const = default;

  Kind kind = Kind::kMachine;
  std::string command = {};             // only of kCluster and kMachine
  bool has_placeholder = false;         // a value could not be quoted
  std::optional<Request> request = {};  // what the command asks of the API, if the console may do it instead
};

struct Advice {
  enum class Kind {
    kNextStep,  // It shows more, or repeats some work after the owner has removed the cause.
    kRepair,    // It removes a proven cause. It grants no access, publishes no port and discards no data.
    kDecision,  // It is right only under a condition that mk cannot check, which the comment states.
  };
  using Steps = std::vector<AdviceStep>;

  static Advice next_step(AdviceStep step, std::string comment = "");
  static Advice repair(Steps steps, std::string effect);  // a decision if a step has a placeholder
  static Advice decision(Steps steps, std::string condition);

  // Returns this advice for another machine than the reader's: "van-2", "that machine", "a server".
  Advice on(std::string machine) const;
  bool is_repair() const { return kind == Kind::kRepair; }
  bool operator==(const Advice&) const = default;

  Kind kind = Kind::kNextStep;
  Steps steps = {};  // each one runs only if the one before it has succeeded
  std::string comment = {};
  std::string where = {};
  std::optional<StartMethod> start_method = {};  // of mk on that machine, if the machine has told it
};

// Who will run a command. An empty member is unknown.
struct AdviceReader {
  std::string kubeconfig = {}, context = {};  // of the examined cluster; the path is absolute
  std::string host = {};
  StartMethod start_method = StartMethod::kSystemd;  // assumed for a machine that has not told its own
};

struct RenderedAdvice {
  static constexpr std::string_view kCommentMark = "    # ";  // no command contains it

  std::string command;       // one line; "" if no command can do the step, so that the comment describes it
  std::string comment;       // it must not be pasted, because zsh takes "#" as an argument
  std::string line() const;  // both, as in the JSON field `cure`
};
RenderedAdvice render(const Advice& advice, const AdviceReader& reader);
// Renders the commands that a message of mk has between backquotes, where they are written for systemd.
std::string render_commands_in(std::string_view message, const AdviceReader& reader);

// Reads a line that was rendered for systemd, as earlier releases send it. The line must come from mk.
Advice parse_advice(std::string_view line);

}  // namespace mk
