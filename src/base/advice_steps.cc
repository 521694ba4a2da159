#include "mk/base/advice_steps.h"

#include <algorithm>
#include <array>

#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"

namespace mk {
namespace {

constexpr std::array<std::string_view, 5> kStartMethodNames = {"systemd", "user-systemd", "openrc",
                                                               "container", "terminal"};

// The rows are in the order of AdviceStep::Kind, and the columns in that of StartMethod. A step without a
// command begins with "# ".
constexpr std::array<std::string_view, kStartMethodNames.size()> kServiceSteps[] = {
    {"systemctl start mk", "systemctl --user start mk-rootless", "rc-service mk start",
     "docker start CONTAINER", "# start mk with its usual command"},
    {"systemctl stop mk", "systemctl --user stop mk-rootless", "rc-service mk stop", "docker stop CONTAINER",
     "# stop mk with Ctrl-C"},
    {"systemctl restart mk", "systemctl --user restart mk-rootless", "rc-service mk restart",
     "docker restart CONTAINER", "# stop mk with Ctrl-C, and start it again"},
    {"systemctl status mk", "systemctl --user status mk-rootless", "rc-service mk status", "docker ps --all",
     "mk doctor"},
    {"journalctl -u mk -n 50", "journalctl --user -u mk-rootless -n 50", "tail -n 50 /var/log/mk.log",
     "docker logs --tail 50 CONTAINER", "# read the output of mk where it was started"},
};
static_assert(std::size(kServiceSteps) == static_cast<std::size_t>(AdviceStep::Kind::kCluster));

// No quoting keeps a program from reading a leading dash as a flag, and a terminal may act on a control
// character while it is pasted.
bool can_be_quoted(std::string_view text) {
  return !text.starts_with('-') && text.find_first_of("\t\n") == std::string_view::npos &&
         terminal_text(text) == text;
}

void append_pattern(AdviceStep& step, std::string_view pattern, AdviceStep::Values values) {
  for (const std::string_view value : values) {
    const std::size_t place = pattern.find("{}");
    if (place == std::string_view::npos) break;
    step.command.append(pattern.substr(0, place)).append(shell_word(value));
    step.has_placeholder |= !can_be_quoted(value);
    pattern.remove_prefix(place + 2);
  }
  step.command.append(pattern);
}

bool controls_service(const AdviceStep& step) {
  return step.kind <= AdviceStep::Kind::kRestartMk;
}

// What the reader does by hand where one line cannot stop mk, run a command beside its data, and start mk.
const char* manual_service_steps(const Advice& advice, StartMethod method) {
  if (advice.steps.size() < 2 || std::ranges::none_of(advice.steps, controls_service) ||
      (method != StartMethod::kTerminal && method != StartMethod::kContainer))
    return nullptr;
  if (advice.steps.front().kind != AdviceStep::Kind::kStopMk) return "then restart mk";
  return method == StartMethod::kTerminal
             ? "stop mk first, and start it afterwards"
             : "stop the container first, and run this in another one with its volume";
}

std::string cluster_flags(const AdviceReader& reader) {
  std::string out;
  if (!reader.kubeconfig.empty()) out += " --kubeconfig " + shell_word(reader.kubeconfig);
  if (!reader.context.empty()) out += " --context " + shell_word(reader.context);
  return out;
}

// The position of a separator outside quoted words, or the size of the line.
std::size_t find_unquoted(std::string_view line, std::string_view separator) {
  bool is_quoted = false;
  for (std::size_t i = 0; i < line.size(); ++i) {
    if (line[i] == '\'') is_quoted = !is_quoted;
    if (is_quoted) continue;
    if (line.substr(i).starts_with(separator)) return i;
    if (line[i] == '\\') ++i;
  }
  return line.size();
}

AdviceStep parse_advice_step(std::string_view command) {
  constexpr std::string_view kApiCommands[] = {
      "mk kubectl ",   "mk members",      "mk node ",          "mk token ",        "mk volume ",
      "mk backup now", "mk backup check", "mk backup restore", "mk snapshot save", "mk doctor --network"};
  for (std::size_t row = 0; row < std::size(kServiceSteps); ++row)
    if (command == kServiceSteps[row].front()) return {static_cast<AdviceStep::Kind>(row)};
  const bool calls_api = std::ranges::any_of(
      kApiCommands, [command](std::string_view each) { return command.starts_with(each); });
  return {calls_api ? AdviceStep::Kind::kCluster : AdviceStep::Kind::kMachine, std::string(command)};
}

}  // namespace

std::string_view to_string(StartMethod method) {
  return kStartMethodNames.at(static_cast<std::size_t>(method));
}

std::optional<StartMethod> parse_start_method(std::string_view name) {
  const auto* found = std::ranges::find(kStartMethodNames, name);
  if (found == kStartMethodNames.end()) return std::nullopt;
  return static_cast<StartMethod>(found - kStartMethodNames.begin());
}

std::string shell_word(std::string_view text) {
  constexpr std::string_view kPlain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:/@";
  if (!can_be_quoted(text)) return "NAME";
  if (!text.empty() && text.find_first_not_of(kPlain) == std::string_view::npos) return std::string(text);
  // Readers of `cure` split it at the comment mark, so an empty string interrupts each look-alike.
  return "'" + replace_all(replace_all(std::string(text), "'", R"('\'')"), " #", " ''#") + "'";
}

AdviceStep AdviceStep::on_cluster(const char* pattern, Values values) {
  AdviceStep out{Kind::kCluster};
  append_pattern(out, pattern, values);
  return out;
}

AdviceStep AdviceStep::on_machine(const char* pattern, Values values) {
  AdviceStep out{Kind::kMachine};
  append_pattern(out, pattern, values);
  return out;
}

AdviceStep AdviceStep::with(const char* pattern, Values values) const {
  AdviceStep out = *this;
  out.command += ' ';
  append_pattern(out, pattern, values);
  return out;
}

Advice Advice::next_step(AdviceStep step, std::string comment) {
  return {Kind::kNextStep, {std::move(step)}, std::move(comment)};
}

Advice Advice::repair(Steps steps, std::string effect) {
  const Kind kind =
      std::ranges::any_of(steps, &AdviceStep::has_placeholder) ? Kind::kDecision : Kind::kRepair;
  return {kind, std::move(steps), std::move(effect)};
}

Advice Advice::decision(Steps steps, std::string condition) {
  return {Kind::kDecision, std::move(steps), std::move(condition)};
}

Advice Advice::on(std::string machine) const {
  Advice out = *this;
  out.where = std::move(machine);
  return out;
}

std::string RenderedAdvice::line() const {
  if (comment.empty()) return command;
  return command.empty() ? "# " + comment : command + std::string(kCommentMark) + comment;
}

RenderedAdvice render(const Advice& advice, const AdviceReader& reader) {
  const StartMethod method = advice.start_method.value_or(reader.start_method);
  const char* by_hand = manual_service_steps(advice, method);
  // The reader's kubeconfig is not on another machine.
  const std::string flags = advice.where.empty() || advice.where == reader.host ? cluster_flags(reader) : "";
  std::vector<std::string> commands, comments;
  if (!advice.where.empty()) comments.push_back("on " + advice.where);
  if (by_hand != nullptr) comments.emplace_back(by_hand);
  for (const AdviceStep& step : advice.steps) {
    if (step.kind >= AdviceStep::Kind::kCluster) {
      commands.push_back(step.kind == AdviceStep::Kind::kCluster ? step.command + flags : step.command);
    } else if (by_hand == nullptr || !controls_service(step)) {
      const std::string_view text =
          kServiceSteps[static_cast<std::size_t>(step.kind)].at(static_cast<std::size_t>(method));
      text.starts_with("# ") ? comments.emplace_back(text.substr(2)) : commands.emplace_back(text);
    }
  }
  if (!advice.comment.empty()) comments.push_back(advice.comment);
  return {join(commands, " && "), join(comments, ", ")};
}

std::string render_commands_in(std::string_view message, const AdviceReader& reader) {
  std::vector<std::string> parts;
  for (const std::string_view part : split(message, '`'))
    parts.push_back(parts.size() % 2 == 1 ? render(parse_advice(part), reader).line() : std::string(part));
  return join(parts, "`");
}

Advice parse_advice(std::string_view line) {
  constexpr std::string_view kAnd = " && ", kMark = RenderedAdvice::kCommentMark;
  Advice out;
  if (line.starts_with("# ")) {
    out.comment = line.substr(2);
    return out;
  }
  const std::size_t end = find_unquoted(line, kMark);
  std::string_view comment = line.substr(std::min(line.size(), end + kMark.size()));
  if (comment.starts_with("on ")) {
    const std::size_t size = std::min(comment.size(), comment.find_first_of(",;"));
    out.where = comment.substr(3, size - 3);
    comment = trim(comment.substr(std::min(comment.size(), size + 1)));
  }
  out.comment = comment;
  for (std::string_view rest = line.substr(0, end); !rest.empty();) {
    const std::size_t size = find_unquoted(rest, kAnd);
    out.steps.push_back(parse_advice_step(rest.substr(0, size)));
    rest.remove_prefix(std::min(rest.size(), size + kAnd.size()));
  }
  return out;
}

}  // namespace mk
