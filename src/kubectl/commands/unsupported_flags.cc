#include "commands/unsupported_flags.h"

#include <fmt/format.h>

#include <ostream>

#include "mk/base/strings.h"

namespace mk::kubectl {

namespace {

using enum FlagSupport;

struct FlagRestriction {
  const char* commands;  // separated by commas; a final * stands for any text
  const char* flags[6];
  FlagSupport support;
  const char* reason;
};

// Every flag of kubectl that is not in this table is implemented; test_kubectl_flags.py checks that.
// clang-format off
constexpr FlagRestriction kFlagRestrictions[] = {
    // Global flags.
    {"", {"username", "password"}, kRefused, "the API server has no basic authentication; use a token or a certificate"},
    {"", {"kuberc"}, kRefused, "mk kubectl reads no preferences file"},
    {"", {"profile", "profile-output", "log-flush-frequency", "vmodule"}, kRefused,
     "it configures a Go program"},
    {"", {"disable-compression"}, kRefused, "mk kubectl never asks for compression"},
    {"", {"cache-dir"}, kNoEffect, "mk kubectl keeps no cache"},
    {"", {"match-server-version"}, kNoEffect, "mk kubectl does not compare versions"},
    // kubectl hides this deprecated flag.
    {"*", {"record"}, kUnlisted, ""},
    // Flags of kubectl that mk lacks.
    {"create", {"edit"}, kRefused, "edit the file first, or use kubectl edit afterwards"},
    {"create,edit,apply edit-last-applied", {"windows-line-endings"}, kRefused, "mk runs on Linux only"},
    {"edit", {"output-patch"}, kRefused, "use kubectl diff to see a change"},
    {"apply", {"openapi-patch"}, kRefused, "mk kubectl computes patches from its built-in schema"},
    {"apply", {"applyset"}, kRefused, "use --prune with --selector"},
    {"diff", {"concurrency"}, kRefused, "mk kubectl compares one object at a time"},
    {"run", {"filename", "kustomize", "recursive"}, kRefused, "kubectl run reads no files; use kubectl create"},
    {"run", {"cascade", "force", "grace-period", "timeout", "wait"}, kRefused,
     "use kubectl delete to control the deletion"},
    {"wait", {"local"}, kRefused, "a file does not change while the command waits"},
    {"api-resources", {"show-managed-fields"}, kRefused, "API resources have no managed fields"},
    {"cluster-info dump", {"output", "template", "allow-missing-template-keys", "show-managed-fields"}, kRefused,
     "the dump is always JSON"},
    {"cluster-info dump", {"pod-running-timeout"}, kRefused, "the dump does not wait for pods"},
    {"top node,top pod", {"show-swap"}, kRefused, "mk kubectl shows CPU and memory only"},
    {"top node,top pod", {"use-protocol-buffers"}, kRefused, "mk kubectl always asks for JSON"},
    {"proxy", {"www", "www-prefix"}, kRefused, "this proxy serves the API alone"},
    {"proxy", {"unix-socket"}, kRefused, "use --port"},
    {"proxy", {"append-server-path"}, kRefused, "this proxy needs a server URL without a path"},
    {"config set-credentials", {"auth-provider", "auth-provider-arg"}, kRefused,
     "use a credential plugin (--exec-command)"},
    {"kustomize", {"enable-alpha-plugins", "as-current-user", "env", "mount", "network", "network-name"}, kRefused,
     "run kustomize build itself to use plugins"},
    {"kustomize", {"helm-api-versions", "helm-command", "helm-debug", "helm-kube-version"}, kRefused,
     "run kustomize build itself to configure Helm"},
    // These flags change nothing in mk, so it warns instead of refusing them.
    {"create *,set env,set subject,rollout *,cordon,uncordon,drain,taint,auth reconcile,diff,apply set-last-applied", {"record"}, kNoEffect,
     "set the annotation kubernetes.io/change-cause instead"},
    {"api-resources", {"cached"}, kNoEffect, "mk kubectl keeps no cache"},
    {"cp", {"retries"}, kNoEffect, "mk kubectl does not resume an interrupted copy"},
    {"proxy", {"keepalive"}, kNoEffect, "the proxy uses the default keep-alive period"},
    {"set *,rollout *,scale,cordon,uncordon,drain,taint,auth reconcile,diff,apply *,patch,label,annotate", {"save-config"}, kNoEffect,
     "this command does not create or replace objects"},
    {"apply", {"save-config"}, kNoEffect, "apply always saves the configuration"},
    {"set *,rollout *,scale,cordon,uncordon,drain,auth reconcile,apply set-last-applied,patch,label,annotate", {"validate"}, kNoEffect,
     "this command sends no manifest"},
    {"diff", {"dry-run", "output", "template", "allow-missing-template-keys"}, kNoEffect,
     "diff always prints the difference of a dry run"},
    // kubectl's commands do not have these flags.
    {"edit,apply edit-last-applied", {"dry-run"}, kRefused, "use kubectl diff to preview a change"},
    {"cordon,uncordon,drain", {"output", "template", "allow-missing-template-keys", "show-managed-fields", "field-manager"}, kUnlisted, ""},
    {"rollout pause,rollout resume,rollout restart", {"dry-run"}, kUnlisted, ""},
    {"rollout undo,scale,auth reconcile,apply set-last-applied", {"field-manager"}, kUnlisted, ""},
    {"expose,run,autoscale,diff", {"validate"}, kUnlisted, ""},
    {"set selector,set serviceaccount", {"selector"}, kUnlisted, ""},
    {"set selector,wait,debug,apply set-last-applied", {"kustomize"}, kUnlisted, ""},
    {"debug,apply set-last-applied", {"recursive"}, kUnlisted, ""},
    {"describe", {"field-selector"}, kUnlisted, ""},
    {"autoscale", {"cpu-percent"}, kUnlisted, ""},
};
// clang-format on

bool names_command(std::string_view commands, std::string_view command) {
  if (commands.empty() || command.empty()) return commands == command;
  for (const auto each : split(commands, ','))
    if (each.ends_with('*') ? command.starts_with(each.substr(0, each.size() - 1)) : each == command)
      return true;
  return false;
}

}  // namespace

void restrict_flags(std::string_view command, Flags& flags, std::ostream& warnings) {
  for (const auto& entry : kFlagRestrictions) {
    if (!names_command(entry.commands, command)) continue;
    for (const char* name : entry.flags)
      if (name != nullptr) flags.restrict(name, entry.support, entry.reason, warnings);
  }
}

void print_unsupported_flags(std::span<const Flags::Shown> flags, std::ostream& out) {
  for (const auto support : {kNoEffect, kRefused}) {
    std::string lines;
    for (const auto& flag : flags)
      if (flag.support == support) lines += fmt::format("  --{}: {}\n", flag.name, flag.reason);
    if (!lines.empty()) out << (support == kRefused ? "\nNot supported:\n" : "\nWithout effect:\n") << lines;
  }
}

}  // namespace mk::kubectl
