#include "old_rules.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/firewall/iptables.h"
#include "mk/netlink/nftables.h"
#include "mk/netlink/ruleset.h"
#include "mk/rt/process.h"

namespace mk::migration {
namespace {

using Words = std::vector<std::string>;

constexpr IpFamily kFamilies[] = {IpFamily::kV4, IpFamily::kV6};
constexpr std::string_view kOwnTables[] = {"kube-proxy", "flannel-ipv4", "flannel-ipv6", "cni_hostport"};
constexpr std::size_t kOutputMax = std::size_t{256} << 20;

// The commands that save and restore the rules of one family in one backend.
struct Backend {
  Words save, restore;
};

bool has_legacy_tables(IpFamily family) {
  const char* names = family == IpFamily::kV4 ? "/proc/net/ip_tables_names" : "/proc/net/ip6_tables_names";
  return !read_file(names).value_or("").empty();
}

bool is_backend(const Backend& backend, bool legacy) {
  rt::Command version(backend.restore);
  version.argv.emplace_back("--version");
  const auto said = rt::run_process_blocking(version);
  return said.ok() && said->success() && (said->out.find("nf_tables") == std::string::npos) == legacy;
}

// A machine without iptables of its own still has the programs that k3s has unpacked.
std::optional<Backend> find_backend(const K3s& k3s, IpFamily family, bool legacy) {
  const auto name = [family](const std::string& task) { return firewall::iptables_program(family, task); };
  const std::string variant = legacy ? "legacy" : "nft";
  const std::string bundled = k3s.data_dir + "/data/current/bin/aux/xtables-" + variant + "-multi";
  for (Backend& each : std::vector<Backend>{{{name("save")}, {name("restore")}},
                                            {{name(variant + "-save")}, {name(variant + "-restore")}},
                                            {{bundled, name("save")}, {bundled, name("restore")}}})
    if (is_backend(each, legacy)) return std::move(each);
  return std::nullopt;
}

bool is_rule_of_k3s(std::string_view line) {
  return line.find("KUBE-") != std::string_view::npos || line.find("CNI-") != std::string_view::npos ||
         to_lower(line).find("flannel") != std::string::npos;
}

Result<std::string> run_iptables(const Words& words, std::string input) {
  rt::Command command(words);
  command.input = std::move(input);
  command.output_max = kOutputMax;
  MK_ASSIGN(rt::ProcessResult result, rt::run_process_blocking(command));
  if (result.success()) return std::move(result.out);
  return Error(Reason::kInternalError, join(words, " ") + ": " + std::string(trim(result.err)));
}

Result<void> remove_from(Backend backend) {
  MK_ASSIGN(const std::string saved, run_iptables(backend.save, ""));
  std::string others;
  bool found = false;
  for (const auto line : split(saved, '\n')) {
    const bool own = is_rule_of_k3s(line);
    found |= own;
    if (!own) others.append(line).push_back('\n');
  }
  if (!found) return ok();
  backend.restore.insert(backend.restore.end(), {"-w", "10"});
  MK_TRY(run_iptables(backend.restore, std::move(others)));
  return ok();
}

}  // namespace

std::string unreachable_k3s_rules(const K3s& k3s) {
  for (const IpFamily family : kFamilies)
    if (has_legacy_tables(family) && !find_backend(k3s, family, true))
      return "the legacy iptables tables may have k3s' rules for Services, and " +
             firewall::iptables_program(family, "legacy-restore") +
             " is not installed; install it, or reboot after the migration";
  return "";
}

Result<void> remove_k3s_rules(const K3s& k3s) {
  const auto chains = netlink::ruleset_chains();
  for (const IpFamily family : kFamilies) {
    const auto has_table = [&](std::string_view name) {
      const netlink::RulesetTable table{family == IpFamily::kV4 ? "ip" : "ip6", std::string(name)};
      return std::ranges::any_of(chains, [&table](const auto& chain) { return chain.table == table; });
    };
    for (const std::string_view table : kOwnTables)
      if (has_table(table)) MK_TRY(netlink::remove_filter_table(family, std::string(table)));
    for (const bool legacy : {false, true}) {
      if (legacy ? !has_legacy_tables(family) : !has_table("nat") && !has_table("filter")) continue;
      if (auto backend = find_backend(k3s, family, legacy)) MK_TRY(remove_from(std::move(*backend)));
    }
  }
  return ok();
}

}  // namespace mk::migration
