#include "mk/firewall/iptables.h"

#include <fmt/core.h>

#include "jump_text.h"
#include "mk/base/strings.h"
#include "mk/netlink/firewall.h"
#include "mk/netlink/ruleset.h"
#include "mk/rt/process.h"
#include "run_iptables.h"

namespace mk::firewall {
namespace {

constexpr std::size_t kOutputMax = std::size_t{256} << 20;

std::string_view target_in(std::string_view rule) {
  const std::size_t jump = rule.rfind(" -j "),
                    at = jump != std::string_view::npos ? jump : rule.rfind(" -g ");
  if (at == std::string_view::npos) return {};
  rule.remove_prefix(at + 4);
  return rule.substr(0, rule.find(' '));
}

// In the format of iptables-save. A rule that is none of mk's jumps shows only its handle and its target.
std::string outline_of_table(IpFamily family, const std::string& name) {
  const netlink::RulesetTable table{family == IpFamily::kV4 ? "ip" : "ip6", name};
  std::string out = fmt::format("# Read over netlink (nf_tables)\n*{}\n", name);
  for (const auto& chain : netlink::ruleset_chains())
    if (chain.table == table)
      out += fmt::format(":{} {} [0:0]\n", chain.name, chain.policy_drops ? "DROP" : "-");
  for (const auto& rule : netlink::ruleset_rules(table)) {
    std::string text = jump_text(name, rule.chain, rule.jump);
    const std::string target = rule.denies ? "DROP" : rule.jump.empty() ? "ACCEPT" : rule.jump;
    if (text.empty()) text = fmt::format("--handle {} -j {}", rule.handle, target);
    out += fmt::format("-A {} {}\n", rule.chain, text);
  }
  return out + "COMMIT\n";
}

bool takes_rule(IpFamily family, const char* table, const char* rule) {
  const std::string chain = fmt::format("*{}\n:MK-CHECK - [0:0]\n", table);
  const bool is_taken = restore_rules(family, fmt::format("{}-A MK-CHECK {}\nCOMMIT\n", chain, rule)).ok();
  if (is_taken) (void)restore_rules(family, chain + "-X MK-CHECK\nCOMMIT\n");  // `mk cleanup` removes it too
  return is_taken;
}

}  // namespace

bool has_rpfilter(IpFamily family) {
  return takes_rule(family, "mangle", "-m rpfilter -j RETURN");
}

bool has_connmark(IpFamily family) {
  return takes_rule(family, "nat", "-m connmark --mark 1 -j RETURN");
}

bool has_gate(IpFamily family) {
  return has_connmark(family) &&
         takes_rule(family, "security",
                    family == IpFamily::kV4 ? "-j TEE --gateway 169.254.42.2" : "-j TEE --gateway fe80::2");
}

Result<std::string> run_iptables(std::vector<std::string> argv, const std::string& input) {
  const std::string program = argv.front();
  rt::Command command(std::move(argv));
  command.input = input;
  command.output_max = kOutputMax;
  MK_ASSIGN(rt::ProcessResult result, rt::run_process_blocking(command));
  if (result.success()) return std::move(result.out);
  std::string why = result.timed_out ? "timed out" : std::string(trim(result.err));
  if (why.find("Permission denied") != std::string::npos || why.find("must be root") != std::string::npos)
    why += " (firewall rules need root, or CAP_NET_ADMIN and CAP_NET_RAW)";
  return Error(Reason::kInternalError, fmt::format("{} failed ({}): {}", program, result.exit_code, why));
}

std::string iptables_program(IpFamily family, std::string_view task) {
  return fmt::format("{}{}{}", family == IpFamily::kV4 ? "iptables" : "ip6tables", task.empty() ? "" : "-",
                     task);
}

std::vector<IpFamily> iptables_families() {
  std::vector<IpFamily> out{IpFamily::kV4};
  if (netlink::kernel_has(IpFamily::kV6) && !rt::find_program(iptables_program(IpFamily::kV6)).empty())
    out.push_back(IpFamily::kV6);
  return out;
}

IptablesFeatures features_of_version(std::string_view version) {
  const auto at = version.find(" v");
  if (at == std::string_view::npos) return {};
  const auto number = version.substr(at + 2, version.find_first_not_of("0123456789.", at + 2) - at - 2);
  std::vector<std::int64_t> parts;
  for (const auto part : split(number, '.')) parts.push_back(parse_int(part).value_or(0));
  return {.random_fully = parts >= std::vector<std::int64_t>{1, 6, 2}};
}

Result<IptablesFeatures> find_iptables(IpFamily family) {
  for (const char* task : {"", "save", "restore"})
    if (const std::string name = iptables_program(family, task); rt::find_program(name).empty())
      return Error(Reason::kNotFound, "program " + name +
                                          " not found: Services need it; install the package "
                                          "\"iptables\" (version 1.6 or later) and start again");
  MK_ASSIGN(const auto version,
            rt::run_process_blocking(rt::Command({iptables_program(family), "--version"})));
  return features_of_version(version.out);
}

Result<std::string> save_rules(IpFamily family, std::string_view table) {
  std::vector<std::string> argv{iptables_program(family, "save")};
  if (!table.empty()) argv.insert(argv.end(), {"-t", std::string(table)});
  MK_ASSIGN(std::string saved, run_iptables(std::move(argv)));
  for (const char* name : {"filter", "nat", "mangle", "security"})
    if (saved.find(fmt::format("# Table `{}' is incompatible", name)) != std::string::npos)
      saved += outline_of_table(family, name);
  return saved;
}

Result<void> restore_rules(IpFamily family, const std::string& text) {
  const auto done =
      run_iptables({iptables_program(family, "restore"), "-w", kLockWaitSeconds, "--noflush"}, text);
  return done.ok() ? ok() : Result<void>(done.error());
}

void for_each_rule(std::string_view saved, const std::function<void(const SavedRule&)>& visit) {
  std::string_view table;
  for (auto line : split(saved, '\n')) {
    if (line.starts_with('*')) table = line.substr(1);
    if (!line.starts_with("-A ")) continue;
    line.remove_prefix(3);
    const std::size_t space = line.find(' ');
    visit({table, line.substr(0, space), space == std::string_view::npos ? "" : line.substr(space + 1),
           target_in(line)});
  }
}

std::set<std::string_view> chains_that_deny_all(std::string_view saved) {
  std::set<std::string_view> out;
  for_each_rule(saved, [&out](const SavedRule& rule) {
    if (rule.table == "filter" && rule.denies_all()) out.insert(rule.chain);
  });
  return out;
}

}  // namespace mk::firewall
