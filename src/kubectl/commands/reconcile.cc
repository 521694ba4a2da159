#include <fmt/format.h>

#include <algorithm>

#include "commands/commands.h"
#include "commands/write.h"
#include "mk/base/strings.h"

// `auth reconcile`: roles and bindings get what a file says, and keep what they have besides.
namespace mk::kubectl {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

// What rules are made of.
constexpr const char* kRuleFields[] = {"verbs", "apiGroups", "resources", "resourceNames", "nonResourceURLs"};

// One rule for each combination of what the fields say.
void add_single_rules(const Json& rule, const std::vector<const char*>& fields, std::size_t at,
                      const Json& made, JsonArray& out) {
  if (at == fields.size()) {
    out.push_back(made);
    return;
  }
  const auto values = api::strings(rule, fields[at]);
  const bool optional = std::string_view(fields[at]) == "resourceNames";
  if (values.empty() && optional) add_single_rules(rule, fields, at + 1, made, out);
  for (const auto& value : values) {
    Json one = made;
    api::set(one, fields[at], api::texts({value}));
    add_single_rules(rule, fields, at + 1, one, out);
  }
}

JsonArray single_rules(const Json& rule) {
  JsonArray out;
  add_single_rules(rule, {"apiGroups", "resources", "verbs", "resourceNames"}, 0, JsonObject(), out);
  add_single_rules(rule, {"nonResourceURLs", "verbs"}, 0, JsonObject(), out);
  return out;
}

// "*" stands for all, "*/scale" for this of every resource, "/logs/*" for what is below; names are taken
// literally.
bool covers(const std::string& have, const std::string& value, bool literal) {
  if (have == value) return true;
  if (literal) return false;
  return (have.ends_with('*') && value.starts_with(have.substr(0, have.size() - 1))) ||
         (have.starts_with("*/") && value.ends_with(have.substr(1)));
}

// Does `rule` allow all that a single one does?
bool allows(const Json& rule, const Json& single) {
  for (const char* field : kRuleFields) {
    const auto have = api::strings(rule, field), wanted = api::strings(single, field);
    const bool names = std::string_view(field) == "resourceNames";
    if (names && have.empty()) continue;
    if (names && wanted.empty()) return false;
    for (const auto& value : wanted)
      if (std::none_of(have.begin(), have.end(),
                       [&](const auto& each) { return covers(each, value, names); }))
        return false;
  }
  return true;
}

// What `wanted` says and `have` does not: single rules, or subjects.
JsonArray missing_from(const JsonArray& have, const JsonArray& wanted, bool rules) {
  JsonArray out;
  for (const auto& entry : wanted) {
    for (const auto& single : rules ? single_rules(entry) : JsonArray{entry}) {
      const bool covered = std::any_of(have.begin(), have.end(), [&](const Json& each) {
        return rules ? allows(each, single) : each == single;
      });
      if (!covered) out.push_back(single);
    }
  }
  return out;
}

// As Go prints them: {Verbs:[get] APIGroups:[] Resources:[pods] ResourceNames:[] NonResourceURLs:[]}
std::string shown(const Json& entry, bool rule) {
  std::string out;
  if (rule) {
    constexpr const char* kTitles[] = {"Verbs", "APIGroups", "Resources", "ResourceNames", "NonResourceURLs"};
    for (std::size_t i = 0; i < std::size(kTitles); ++i)
      out += fmt::format("{}{}:[{}]", i > 0 ? " " : "", kTitles[i],
                         join(api::strings(entry, kRuleFields[i]), " "));
  } else {
    out = fmt::format("Kind:{} APIGroup:{} Name:{} Namespace:{}", api::str(entry, "kind"),
                      api::str(entry, "apiGroup"), api::str(entry, "name"), api::str(entry, "namespace"));
  }
  return "{" + out + "}";
}

// What the server would fill in, so that both sides compare.
void fill_in_groups(Json& object) {
  constexpr const char* kGroup = "rbac.authorization.k8s.io";
  if (api::find(object, "roleRef") != nullptr && api::str(object, "roleRef.apiGroup").empty())
    api::set(object, "roleRef.apiGroup", kGroup);
  JsonArray subjects = api::list(object, "subjects");
  for (auto& subject : subjects)
    if (api::str(subject, "kind") != "ServiceAccount" && api::str(subject, "apiGroup").empty())
      api::set(subject, "apiGroup", kGroup);
  if (!subjects.empty()) api::set(object, "subjects", std::move(subjects));
}

struct Reconciled {
  Json object;
  const char* operation = nullptr;  // create, update, recreate; nothing to do
  JsonArray missing, extra;
  bool is_protected = false;
};

Reconciled reconciled(const Json& live, const Json& wanted, const char* field, bool remove_extra) {
  Reconciled out;
  out.object = live;
  const bool rules = std::string_view(field) == "rules";
  out.is_protected =
      api::object(live, "metadata.annotations").contains("rbac.authorization.kubernetes.io/autoupdate") &&
      api::object(live, "metadata.annotations").at("rbac.authorization.kubernetes.io/autoupdate") ==
          Json("false");
  if (!rules && api::object(live, "roleRef") != api::object(wanted, "roleRef")) {
    out.object = wanted;
    out.operation = "recreate";
    return out;
  }
  // Labels and annotations that it has already win.
  for (const char* map : {"metadata.annotations", "metadata.labels"}) {
    JsonObject all = api::object(wanted, map);
    for (const auto& entry : api::object(live, map)) all[entry.key()] = entry.value();
    if (all != api::object(live, map)) api::set(out.object, map, std::move(all));
  }
  JsonArray entries = api::list(live, field);
  const JsonArray& expected = api::list(wanted, field);
  const bool aggregated =
      api::find(live, "aggregationRule") != nullptr && api::find(wanted, "aggregationRule") != nullptr;
  out.missing = missing_from(entries, expected, rules);
  if (!aggregated) out.extra = missing_from(expected, entries, rules);
  if (remove_extra && !(out.missing.empty() && out.extra.empty())) {
    entries = expected;
  } else if (!out.missing.empty()) {
    entries.insert(entries.end(), out.missing.begin(), out.missing.end());
  }
  if (entries != api::list(live, field)) api::set(out.object, field, std::move(entries));
  if (api::find(wanted, "aggregationRule") == nullptr) {
    api::erase(out.object, "aggregationRule");
  } else {
    constexpr const char* kSelectors = "aggregationRule.clusterRoleSelectors";
    JsonArray selectors = remove_extra ? JsonArray() : api::list(live, kSelectors);
    for (const auto& selector : api::list(wanted, kSelectors))
      if (std::find(selectors.begin(), selectors.end(), selector) == selectors.end())
        selectors.push_back(selector);
    api::set(out.object, kSelectors, std::move(selectors));
  }
  if (out.object != live) out.operation = "update";
  return out;
}

Result<void> make_namespace(Session& session, const std::string& name) {
  const std::string path = "/api/v1/namespaces";
  const auto found = session.get(path + "/" + url_encode(name));
  if (found.ok() || !found.error().is(Reason::kNotFound)) return ok();
  MK_TRY(session.send("POST", path, named("v1", "Namespace", name)));
  return ok();
}

Result<Json> write_reconciled(Session& session, const Target& target, const Reconciled& result) {
  const std::string_view operation = result.operation;
  if (operation == "update") return session.send("PUT", target.path(), result.object);
  if (operation == "recreate") MK_TRY(session.send("DELETE", target.path(), Json(JsonObject())));
  if (operation == "create" && !target.ns.empty()) MK_TRY(make_namespace(session, target.ns));
  return session.create(target.collection(), result.object);
}

void tell(std::ostream& err, const char* title, const JsonArray& entries, bool rules) {
  if (!entries.empty()) err << "\t" << title << ":\n";
  for (const auto& entry : entries) err << "\t\t" << shown(entry, rules) << "\n";
}

}  // namespace

Result<int> run_auth_reconcile(Invocation& call) {
  FileFlags files;
  WriteFlags flags;
  bool remove_permissions = false, remove_subjects = false;
  files.bind(call.flags);
  flags.bind(call, "kubectl-auth");
  call.flags.boolean("remove-extra-permissions", 0, remove_permissions)
      .boolean("remove-extra-subjects", 0, remove_subjects);
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  if (files.empty()) return usage_error("must specify one of -f and -k");
  if (!call.words.empty()) return usage_error("no arguments are allowed");
  if (flags.dry_run == "server")
    return usage_error("--dry-run=server for command reconcile is not supported yet");
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(auto documents, read_documents(files, call.io));
  for (auto& document : documents) {
    if (!api::str(document.object, "apiVersion").starts_with("rbac.authorization.k8s.io/")) continue;
    MK_ASSIGN(const Target target, target_of(*session, document.object, document.source));
    fill_in_groups(document.object);
    const bool rules = !target.resource->kind.ends_with("Binding");
    const char* field = rules ? "rules" : "subjects";
    const bool remove_extra = rules ? remove_permissions : remove_subjects;
    auto live = session->get(target.path());
    if (!live.ok() && !live.error().is(Reason::kNotFound)) return std::move(live).error();
    Reconciled result;
    if (live.ok()) {
      result = reconciled(*live, document.object, field, remove_extra);
    } else {
      result.object = document.object, result.operation = "create";
      result.missing = api::list(document.object, field);
    }
    if (result.operation != nullptr && !result.is_protected && !flags.client_only()) {
      MK_ASSIGN(result.object, write_reconciled(*session, target, result));
    }
    MK_TRY(flags.report(call.io, result.object, "reconciled"));
    if (result.operation == nullptr) continue;
    call.io.err << fmt::format(
        "\treconciliation required {}{}\n", result.operation,
        result.is_protected ? ", but object opted out (rbac.authorization.kubernetes.io/autoupdate: false)"
                            : "");
    tell(call.io.err, rules ? "missing rules added" : "missing subjects added", result.missing, rules);
    if (remove_extra)
      tell(call.io.err, rules ? "extra rules removed" : "extra subjects removed", result.extra, rules);
  }
  return 0;
}

}  // namespace mk::kubectl
