#include "k3s_flags.h"

#include <unistd.h>

#include <algorithm>

#include "mk/base/argument.h"
#include "mk/base/files.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/log.h"
#include "mk/base/real_path.h"
#include "mk/base/strings.h"
#include "mk/instance/settings.h"

namespace mk::cmd {
namespace {

using compat::K3sInput;
using compat::K3sUse;

constexpr const char* kK3sDataDir = "/var/lib/rancher/k3s";

std::string row(const std::string& names, const std::string& what) {
  return "| " + names + " | " + what + " |\n";
}

std::string as_code(std::string_view name) {
  return "`" + std::string(name) + "`";
}

std::string outcome_text(const K3sInput& input) {
  constexpr const char* kWords[] = {"honoured: ", "not needed: ", "ignored: ", "a loss: ", "refused: "};
  return kWords[static_cast<std::size_t>(input.outcome)] + std::string(input.advice);
}

// Then the files in its places are its own, also after a migration.
bool has_k3s_run(const std::string& root) {
  return file_exists(root + "/etc/rancher/node") || file_exists(root + kK3sDataDir + "/server/db");
}

// Whether mk reads this file after all, because a setting names it or a link leads to it.
bool is_read(const instance::Options& options, const K3sUse& file) {
  const std::string path = real_path(file.name);
  if (file.input->outcome == K3sInput::Outcome::kHonoured)
    return path == real_path(options.data_dir + "/" + std::string(file.input->name));
  std::vector<std::string> named{options.config_file, options.config_file + ".d", options.private_registry};
  for (const std::string& text : options.kubelet_arg)
    if (const Argument argument(text); argument.value.starts_with('/')) named.emplace_back(argument.value);
  return std::ranges::any_of(named, [&path](const std::string& each) {
    const std::string other = real_path(each);
    return other == path || other == path.substr(0, path.rfind('/'));
  });
}

std::vector<K3sUse> files_without_effect(const instance::Options& options, const std::string& root) {
  std::vector<K3sUse> out = compat::k3s_data_files(options.data_dir);
  if (!has_k3s_run(root)) {
    std::ranges::move(compat::k3s_host_files(root), std::back_inserter(out));
    if (real_path(root + kK3sDataDir) != options.data_dir)
      std::ranges::move(compat::k3s_data_files(root + kK3sDataDir), std::back_inserter(out));
  }
  std::erase_if(out, [&options](const K3sUse& each) { return is_read(options, each); });
  return out;
}

}  // namespace

void add_k3s_flags(FlagSet& flags) {
  for (const K3sInput& each : compat::k3s_inputs()) {
    if (!each.is_flag()) continue;
    const std::string name(each.name);
    flags.idle(name, each.kind == K3sInput::Kind::kSwitch ? Flag::Kind::kBool : Flag::Kind::kText,
               std::string(each.advice), std::string(each.usual));
    if (!each.variable.empty()) flags.variable(std::string(each.variable), name);
    if (each.is_secret) flags.secret(name);
  }
  flags.alias("-l", "log");
}

std::vector<K3sUse> k3s_uses_without_effect(const NodeFlags& flags, const std::vector<std::string>& variables,
                                            const std::string& root) {
  std::vector<K3sUse> out;
  for (const Flag& flag : flags.flags().all())
    if (const K3sInput* input = compat::k3s_flag(flag.name);
        input != nullptr && is_asked_in_vain(flags.flags(), flag))
      out.push_back({input, "--" + flag.name});
  for (const std::string& name : variables) {
    const K3sInput* input = flags.flags().flag_of(name).empty() ? compat::k3s_variable(name) : nullptr;
    if (input != nullptr && input->outcome != K3sInput::Outcome::kHonoured) out.push_back({input, name});
  }
  std::ranges::move(files_without_effect(flags.options(), root), std::back_inserter(out));
  return out;
}

bool is_asked_in_vain(const FlagSet& flags, const Flag& flag) {
  if (!flag.asks_in_vain()) return false;
  const auto& api_port = flags.look_up("https-listen-port")->given;
  const std::string& value = flag.given.back();
  return !flag.name.ends_with("-port") ||
         (value != "0" && value != (api_port.empty() ? "6443" : api_port.back()));
}

void report_k3s_inputs(const NodeFlags& flags, const ProblemReporter& problems) {
  std::vector<std::string> variables;
  for (char** each = environ; *each != nullptr; ++each) variables.emplace_back(split(*each, '=').front());
  for (const K3sUse& use : k3s_uses_without_effect(flags, variables, "")) {
    const K3sInput::Outcome outcome = use.input->outcome;
    if (use.input->is_flag())
      Log("cmd").warn("mk does not have this setting", "setting", use.input->name, "but", use.input->advice);
    else if (outcome == K3sInput::Outcome::kNotNeeded)
      Log("cmd").warn(use.message());
    // check_protections() reports what is refused.
    if (outcome != K3sInput::Outcome::kNotNeeded && outcome != K3sInput::Outcome::kRefused)
      problems.report(use.name, {"", "K3sInputIgnored", use.message(),
                                 Advice::next_step(AdviceStep::restart_mk(), "once you have removed it")});
  }
}

std::string k3s_flags_table() {
  std::vector<std::string> same, applied, idle, refused;
  std::string rows;
  for (const instance::SettingGroup& group : instance::setting_groups()) {
    for (const instance::Setting& setting : group.settings) {
      if (setting.other_variable != nullptr) applied.push_back(as_code(setting.other_variable));
      for (const std::string name : setting.k3s_names) {
        if (name == setting.name)
          same.push_back(as_code(name));
        else
          rows += row(as_code(name), as_code(setting.name));
      }
    }
  }
  for (const K3sInput& each : compat::k3s_inputs()) {
    if (!each.is_flag()) continue;
    rows += row(as_code(each.name), outcome_text(each));
    if (!each.variable.empty())
      (each.outcome == K3sInput::Outcome::kRefused ? refused : idle).push_back(as_code(each.variable));
  }
  return "| k3s | mk |\n|---|---|\n" + row(join(same, ", "), "the same") + rows +
         row(join(applied, ", "), "as in k3s, where mk's own variable is not set") +
         row(join(idle, ", "), "no effect, like their flags") +
         row(join(refused, ", "), "refused, like their flags");
}

std::string k3s_inputs_table() {
  constexpr const char* kKinds[] = {"", "", "variable", "file", "object", "label or annotation", "field"};
  std::string out = "| kind | k3s | mk |\n|---|---|---|\n";
  for (const K3sInput& each : compat::k3s_inputs())
    if (!each.is_flag())
      out +=
          row(kKinds[static_cast<std::size_t>(each.kind)] + (" | " + as_code(each.name)), outcome_text(each));
  return out;
}

}  // namespace mk::cmd
