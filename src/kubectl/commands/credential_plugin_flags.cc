#include "commands/credential_plugin_flags.h"

namespace mk::kubectl {

void CredentialPluginFlags::bind(Flags& flags) {
  flags.text("exec-command", 0, command)
      .text("exec-api-version", 0, api_version)
      .text("exec-interactive-mode", 0, interactive_mode)
      .optional_text("exec-provide-cluster-info", 0, provide_cluster_info, "true")
      .list("exec-arg", 0, arguments)
      .array("exec-env", 0, environment);
}

Result<void> CredentialPluginFlags::apply(api::Json& entry) const {
  if (!command.empty()) {
    api::set(entry, "user.exec.command", api::text(command));
    api::erase(entry, "user.exec.args");  // They belonged to the previous command.
  }
  if (!api_version.empty()) api::set(entry, "user.exec.apiVersion", api::text(api_version));
  if (!arguments.empty()) api::set(entry, "user.exec.args", api::texts(arguments));
  if (!interactive_mode.empty()) {
    if (interactive_mode != "IfAvailable" && interactive_mode != "Never" && interactive_mode != "Always")
      return usage_error("invalid interactive mode type, can be only IfAvailable, Never, Always");
    api::set(entry, "user.exec.interactiveMode", api::text(interactive_mode));
  }
  if (!provide_cluster_info.empty())
    api::set(entry, "user.exec.provideClusterInfo", provide_cluster_info == "true");
  for (const auto& word : environment) {
    const auto equals = word.find('=');
    const bool removes = equals == std::string::npos;
    if (removes && !word.ends_with('-')) return usage_error("invalid exec-env format: {}", word);
    const std::string name = word.substr(0, removes ? word.size() - 1 : equals);
    api::JsonArray variables;
    for (const auto& variable : api::list(entry, "user.exec.env"))
      if (api::str(variable, "name") != name) variables.push_back(variable);
    if (!removes)
      variables.push_back(
          api::JsonObject{{"name", api::text(name)}, {"value", api::text(word.substr(equals + 1))}});
    api::set(entry, "user.exec.env", std::move(variables));
  }
  return ok();
}

}  // namespace mk::kubectl
