#include "ingress/nginx_snippets.h"

#include <algorithm>

#include "steps/snippet.h"

namespace mk::gateway {

PathSnippets::PathSnippets(const IngressPath& path, Annotations& annotations, Translation& translation,
                           Policy& policy)
    : policy_(policy), is_only_route_(path.host_settings.paths == 1 && path.path == "/") {
  const std::string server_name = kNginxPrefix + std::string("server-snippet");
  // Traefik ignores snippets, so its class gets only what they deny. So do the paths of other namespaces.
  const bool is_traefik = path.class_name == "traefik";
  const auto add = [this](Use use) {
    const auto is_same = [&use](const Use& each) {
      return each.text == use.text && each.is_of_server == use.is_of_server &&
             (use.only_denies || !each.only_denies);
    };
    if (std::ranges::none_of(uses_, is_same)) uses_.push_back(std::move(use));
  };
  const auto add_own = [&](const std::string& name) {
    auto text = annotations.take(name);
    if (!text) return;
    if (is_traefik) policy.ignore(name, "for the class traefik, only what it denies applies");
    if (!is_traefik || Snippet::asks_for_protection(*text))
      add({name, std::move(*text), name == server_name, is_traefik});
  };
  add_own(server_name);
  for (const auto& [digest, ingress] : path.host_settings.server_snippets) {
    if (!translation.budget.read(ingress.bytes().size())) return;
    std::string text = Annotations(ingress).peek(server_name).value_or("");
    const bool only_denies = is_traefik || ingress.ns() != path.ingress.ns();
    if (!only_denies || Snippet::asks_for_protection(text))
      add({server_name + " of the Ingress " + ingress.key().str(), std::move(text), true, only_denies});
  }
  add_own(kNginxPrefix + std::string("configuration-snippet"));
}

spec::Snippet PathSnippets::step_of(const Use& use) const {
  return {use.text, use.is_of_server, is_only_route_, use.only_denies};
}

void PathSnippets::add_before_authentication() {
  for (const Use& use : uses_) policy_.guard(use.source, step_of(use));
}

void PathSnippets::add_after_authentication() {
  for (const Use& use : uses_)
    if (!use.only_denies && use.text.find("proxy_set_header") != std::string::npos)
      policy_.guard(use.source, spec::SnippetRequestHeaders{step_of(use)});
}

}  // namespace mk::gateway
