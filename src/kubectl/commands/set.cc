#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>

#include "commands/access.h"
#include "commands/choose_targets.h"
#include "commands/commands.h"
#include "commands/write.h"
#include "mk/api/quantity.h"
#include "mk/base/strings.h"
#include "patch/three_way.h"

// `set`: single fields of pod templates, selectors and subjects.
namespace mk::kubectl {

using api::Json;
using api::JsonArray;
using api::JsonObject;

namespace {

// An object before and after the change; an error leaves it as it is.
using Setter = std::function<Result<void>(Json& object)>;

struct SetFlags {
  FileFlags files;
  WriteFlags write;
  Selectors selectors;
  std::string containers = "*", resource_version;
  bool all = false, local = false;
  bool always = false;  // tells of objects that have the value already, too

  explicit SetFlags(Invocation& call) {
    Flags& flags = call.flags;
    files.bind(flags);
    write.bind(call, "kubectl-set");
    flags.text("selector", 'l', selectors.labels).boolean("all", 0, all).boolean("local", 0, local);
  }
  Result<void> check() const {
    MK_TRY(write.check());
    if (all && !selectors.labels.empty())
      return usage_error("cannot set --all and --selector at the same time");
    return ok();
  }
};

// What is to be changed: objects of the server, or with --local those of files as they are.
Result<std::vector<Found>> objects_to_set(Invocation& call, const SetFlags& flags) {
  if (flags.local) return local_objects(call, flags.files, flags.write.dry_run);
  if (call.words.empty() && flags.files.empty())
    return usage_error("one or more resources must be specified as <resource> <name> or <resource>/<name>");
  MK_ASSIGN(Session * session, call.connect());
  TargetRules rules;
  rules.names_required = !flags.all && flags.selectors.labels.empty();
  MK_ASSIGN(const auto targets, choose_targets(call, *session, flags.files, rules, flags.selectors.labels));
  return fetch(*session, targets, flags.selectors);
}

Result<int> set_on_all(Invocation& call, const SetFlags& flags, const char* done, const Setter& setter) {
  MK_ASSIGN(const auto found, objects_to_set(call, flags));
  for (const auto& entry : found) {
    Json after = entry.object;
    auto changed = setter(after);
    if (!changed.ok()) {
      call.left_out.push_back(std::move(changed).error());
      continue;
    }
    if (after == entry.object && !flags.always) continue;
    if (!flags.local && !flags.write.client_only()) {
      const api::Type* type = api::builtin_schema().type(entry.target.resource->gvk());
      Json patch = three_way_patch(type, entry.object, after, entry.object);
      if (!flags.resource_version.empty())
        api::set(patch, "metadata.resourceVersion", api::text(flags.resource_version));
      MK_ASSIGN(Session * session, call.connect());
      auto result = patch_object(*session, entry.target, patch, type ? kStrategic : kMerge, flags.write);
      if (!result.ok()) {
        call.left_out.push_back(std::move(result).error());
        continue;
      }
      after = std::move(*result);
    }
    MK_TRY(flags.write.report(call.io, after, done));
  }
  return 0;
}

// Where a kind has its pods' spec.
Result<std::string> pod_spec_of(const Json& object) {
  const auto kind = api::str(object, "kind");
  if (kind == "Pod") return std::string("spec");
  if (kind == "CronJob") return std::string("spec.jobTemplate.spec.template.spec");
  if (api::find(object, "spec.template.spec") != nullptr) return std::string("spec.template.spec");
  return usage_error("{} the object is not a pod or does not have a pod template: {}", type_and_name(object),
                     kind);
}

// Does a name fit a pattern in which * stands for anything?
bool fits(std::string_view name, std::string_view pattern) {
  const auto star = pattern.find('*');
  if (star == std::string_view::npos) return name == pattern;
  if (!name.starts_with(pattern.substr(0, star))) return false;
  for (std::size_t at = star; at <= name.size(); ++at)
    if (fits(name.substr(at), pattern.substr(star + 1))) return true;
  return false;
}

// Calls `change` for the containers of a pod template whose names fit; how many those were.
Result<int> for_containers(Json& object, std::string_view names,
                           const std::function<Result<void>(JsonObject& container)>& change) {
  MK_ASSIGN(const std::string spec, pod_spec_of(object));
  int count = 0;
  for (const char* list : {".containers", ".initContainers"}) {
    JsonArray containers = api::list(object, spec + list);
    for (auto& container : containers) {
      if (!container.is_object() || !fits(api::str(container, "name"), names)) continue;
      MK_TRY(change(container.as_object()));
      ++count;
    }
    if (!containers.empty()) api::set(object, spec + list, std::move(containers));
  }
  return count;
}

// Takes from the end of the words what is no resource: A=1, B-.
std::vector<std::string> take_settings(std::vector<std::string>& words) {
  const auto is_setting = [](const std::string& word) {
    return word.find('=', 1) != std::string::npos || word.ends_with('-');
  };
  const auto first = std::find_if(words.begin(), words.end(), is_setting);
  std::vector<std::string> out(first, words.end());
  words.erase(first, words.end());
  return out;
}

}  // namespace

Result<int> run_set_image(Invocation& call) {
  SetFlags flags(call);
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  MK_ASSIGN(const auto images, parse_pairs(take_settings(call.words)));
  if (images.empty()) return usage_error("at least one image update is required");
  return set_on_all(call, flags, "image updated", [&](Json& object) -> Result<void> {
    for (const auto& [name, image] : images) {
      const auto change = [&image](JsonObject& container) {
        container["image"] = api::text(image);
        return ok();
      };
      MK_ASSIGN(const int count, for_containers(object, name, change));
      if (count == 0) return usage_error("unable to find container named \"{}\"", name);
    }
    return ok();
  });
}

Result<int> run_set_resources(Invocation& call) {
  SetFlags flags(call);
  std::string limits, requests;
  call.flags.text("limits", 0, limits)
      .text("requests", 0, requests)
      .text("containers", 'c', flags.containers);
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  if (limits.empty() && requests.empty())
    return usage_error(
        "you must specify an update to requests or limits (in the form of --requests/--limits)");
  JsonObject wanted;
  for (const auto& [field, text] : {std::pair("limits", &limits), std::pair("requests", &requests)}) {
    if (text->empty()) continue;
    MK_ASSIGN(JsonObject amounts, parse_map(*text));
    for (auto& amount : amounts) {
      MK_ASSIGN(const auto quantity, api::Quantity::parse(plain_text(amount.value())));
      amount.value() = api::text(quantity.str());
    }
    wanted[field] = std::move(amounts);
  }
  return set_on_all(call, flags, "resource requirements updated", [&](Json& object) -> Result<void> {
    const auto change = [&](JsonObject& container) {
      Json resources = container["resources"];
      for (const auto& field : wanted) {
        JsonObject all = api::object(resources, field.key());
        for (const auto& amount : field.value().get_object()) all[amount.key()] = amount.value();
        api::set(resources, field.key(), std::move(all));
      }
      container["resources"] = std::move(resources);
      return ok();
    };
    MK_ASSIGN(const int count, for_containers(object, flags.containers, change));
    if (count == 0) return usage_error("unable to find container named {}", flags.containers);
    return ok();
  });
}

Result<int> run_set_service_account(Invocation& call) {
  SetFlags flags(call);
  flags.always = true;
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  if (call.words.empty()) return usage_error("serviceaccount is required");
  const std::string account = call.words.back();
  call.words.pop_back();
  return set_on_all(call, flags, "serviceaccount updated", [&](Json& object) -> Result<void> {
    MK_ASSIGN(const std::string spec, pod_spec_of(object));
    api::set(object, spec + ".serviceAccountName", api::text(account));
    return ok();
  });
}

Result<int> run_set_selector(Invocation& call) {
  SetFlags flags(call);
  call.flags.text("resource-version", 0, flags.resource_version);
  flags.always = true;
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  if (call.words.empty()) return usage_error("one selector is required");
  MK_ASSIGN(const JsonObject selector, parse_map(call.words.back()));
  call.words.pop_back();
  return set_on_all(call, flags, "selector updated", [&](Json& object) -> Result<void> {
    if (api::str(object, "kind") != "Service")
      return usage_error("setting a selector is only supported for Services");
    api::set(object, "spec.selector", selector);
    return ok();
  });
}

Result<int> run_set_subject(Invocation& call) {
  SetFlags flags(call);
  std::vector<std::string> users, groups, accounts;
  call.flags.array("user", 0, users).array("group", 0, groups).array("serviceaccount", 0, accounts);
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  if (users.empty() && groups.empty() && accounts.empty())
    return usage_error("you must specify at least one value of user, group or serviceaccount");
  MK_ASSIGN(const JsonArray subjects, access_subjects(users, groups, accounts));
  return set_on_all(call, flags, "subjects updated", [&](Json& object) -> Result<void> {
    if (!api::str(object, "kind").ends_with("RoleBinding"))
      return usage_error("setting subjects is only supported for RoleBinding/ClusterRoleBinding");
    JsonArray all = api::list(object, "subjects");
    for (const auto& subject : subjects)
      if (std::find(all.begin(), all.end(), subject) == all.end()) all.push_back(subject);
    api::set(object, "subjects", std::move(all));
    return ok();
  });
}

namespace {

struct Variables {
  JsonArray set;
  std::vector<std::string> remove;
};

Result<void> add_variable(const std::string& text, Variables& out) {
  const auto equals = text.find('=');
  const std::string name = text.substr(0, equals);
  if (name.empty() || name.find_first_of(" \t/") != std::string::npos || (name[0] >= '0' && name[0] <= '9'))
    return usage_error(
        "\"{}\" is not a valid key name: a valid environment variable name must consist of "
        "alphabetic characters, "
        "digits, '_', '-', or '.', and must not start with a digit",
        name);
  out.set.push_back(JsonObject{{"name", api::text(name)}, {"value", api::text(text.substr(equals + 1))}});
  return ok();
}

// A=1, B-, and "-" for lines of standard input.
Result<Variables> read_variables(const std::vector<std::string>& words, Io& io) {
  Variables out;
  for (const auto& word : words) {
    if (word == "-") {
      const std::string text(std::istreambuf_iterator<char>(io.in), {});
      for (const auto line : split(text, '\n')) {
        const std::string plain(line.substr(0, line.find('#')));
        if (plain.find('=') != std::string::npos) MK_TRY(add_variable(plain, out));
      }
    } else if (word.find('=') != std::string::npos) {
      MK_TRY(add_variable(word, out));
    } else if (word.ends_with('-')) {
      out.remove.push_back(word.substr(0, word.size() - 1));
    } else {
      return usage_error("unknown environment variable: " + word);
    }
  }
  for (const auto& variable : out.set)
    if (std::find(out.remove.begin(), out.remove.end(), api::str(variable, "name")) != out.remove.end())
      return usage_error("can not both modify and remove the same environment variable in the same command");
  return out;
}

struct EnvironmentFlags {
  std::vector<std::string> variables, keys;
  std::string from, prefix;
  bool list = false, resolve = false, overwrite = true;

  void bind(Flags& flags) {
    flags.array("env", 'e', variables)
        .list("keys", 0, keys)
        .text("from", 0, from)
        .text("prefix", 0, prefix)
        .boolean("list", 0, list)
        .boolean("resolve", 0, resolve)
        .boolean("overwrite", 0, overwrite);
  }
};

// A reference for each key of a ConfigMap or Secret.
Result<void> add_references(Invocation& call, const EnvironmentFlags& flags, Variables& out) {
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(const Target source, resolve_one(*session, {flags.from}, nullptr));
  const bool secret = source.resource->kind == "Secret";
  if (!secret && source.resource->kind != "ConfigMap")
    return usage_error("unsupported resource specified in --from");
  MK_ASSIGN(const Json object, session->get(source.path()));
  for (const auto& field : api::object(object, "data")) {
    const std::string key(field.key());
    if (!flags.keys.empty() && std::find(flags.keys.begin(), flags.keys.end(), key) == flags.keys.end())
      continue;
    std::string name = key;
    for (char& c : name)
      c = std::isalnum(static_cast<unsigned char>(c)) != 0
              ? static_cast<char>(std::toupper(static_cast<unsigned char>(c)))
              : '_';
    if (name != key) call.io.err << fmt::format("Warning: key {} transferred to {}\n", key, name);
    const JsonObject reference{{"name", api::text(source.name)}, {"key", api::text(key)}};
    out.set.push_back(
        JsonObject{{"name", api::text(name)},
                   {"valueFrom", JsonObject{{secret ? "secretKeyRef" : "configMapKeyRef", reference}}}});
  }
  return ok();
}

JsonArray updated_variables(const JsonArray& old, const Variables& wanted) {
  JsonArray out;
  std::vector<std::string> done = wanted.remove;
  const auto is_done = [&](std::string_view name) {
    return std::find(done.begin(), done.end(), name) != done.end();
  };
  const auto add = [&](const Json& variable) {
    const auto name = api::str(variable, "name");
    if (is_done(name)) return;
    const auto same = [&](const Json& other) { return api::str(other, "name") == name; };
    const auto newer = std::find_if(wanted.set.begin(), wanted.set.end(), same);
    out.push_back(newer == wanted.set.end() ? variable : *newer);
    if (newer != wanted.set.end()) done.emplace_back(name);
  };
  for (const auto& variable : old) add(variable);
  for (const auto& variable : wanted.set) add(variable);
  return out;
}

// "configmap settings, key a"
std::string reference_text(const Json& from) {
  for (const auto& [field, kind] :
       {std::pair("configMapKeyRef", "configmap"), std::pair("secretKeyRef", "secret")}) {
    if (const Json* key = api::find(from, field))
      return fmt::format("{} {}, key {}", kind, api::str(*key, "name"), api::str(*key, "key"));
  }
  if (const Json* path = api::find(from, "fieldRef"))
    return fmt::format("field path {}", api::str(*path, "fieldPath"));
  const auto container = api::str(from, "resourceFieldRef.containerName");
  return fmt::format("resource field {}{}{}", container, container.empty() ? "" : "/",
                     api::str(from, "resourceFieldRef.resource"));
}

// What a variable will be in the container, as far as that is known before there is one.
Result<std::string> referenced_value(Session& session, const Json& from, const Json& object) {
  const auto path = api::str(from, "fieldRef.fieldPath");
  if (path == "metadata.name" || path == "metadata.namespace" || path == "metadata.uid")
    return std::string(api::str(object, path));
  const bool secret = api::find(from, "secretKeyRef") != nullptr;
  const Json* reference = api::find(from, secret ? "secretKeyRef" : "configMapKeyRef");
  if (reference == nullptr) return usage_error("only the container knows it");
  const auto name = api::str(*reference, "name"), key = api::str(*reference, "key");
  MK_ASSIGN(const Json source,
            session.get("/api/v1/namespaces/" + url_encode(api::str(object, "metadata.namespace")) +
                        (secret ? "/secrets/" : "/configmaps/") + url_encode(name)));
  const JsonObject& data = api::object(source, "data");
  const Json* value = data.if_contains(key);
  if (value == nullptr)
    return usage_error("key {} not found in {} {}", key, secret ? "secret" : "config map", name);
  return secret ? base64_decode(plain_text(*value)).value_or("") : plain_text(*value);
}

Result<void> list_variables(Invocation& call, const Json& object, const Json& container, bool resolve) {
  call.io.out << fmt::format("# {} {}, container {}\n", api::str(object, "kind"),
                             api::str(object, "metadata.name"), api::str(container, "name"));
  bool failed = false;
  for (const auto& variable : api::list(container, "env")) {
    const auto name = api::str(variable, "name");
    const Json* from = api::find(variable, "valueFrom");
    if (from == nullptr) {
      call.io.out << name << "=" << api::str(variable, "value") << "\n";
      continue;
    }
    if (resolve) {
      MK_ASSIGN(Session * session, call.connect());
      const auto value = referenced_value(*session, *from, object);
      if (value.ok()) {
        call.io.out << name << "=" << *value << "\n";
        continue;
      }
      failed = true;
      call.io.err << fmt::format("error retrieving reference for {}: {}\n", name, value.error().message());
    }
    call.io.out << "# " << name << " from " << reference_text(*from) << "\n";
  }
  return failed ? Result<void>(usage_error("failed to retrieve valueFrom references")) : ok();
}

}  // namespace

Result<int> run_set_env(Invocation& call) {
  SetFlags flags(call);
  EnvironmentFlags options;
  options.bind(call.flags);
  call.flags.text("containers", 'c', flags.containers);
  MK_TRY(call.parse());
  MK_TRY(flags.check());
  std::vector<std::string> words = take_settings(call.words);
  words.insert(words.begin(), options.variables.begin(), options.variables.end());
  if (options.list && !flags.write.printer.output.empty())
    return usage_error("--list and --output may not be specified together");
  if (!options.keys.empty() && options.from.empty())
    return usage_error("when specifying --keys, a configmap or secret must be provided with --from");
  if (std::ranges::count(words, "-") > 0 && std::ranges::count(flags.files.files, "-") > 0)
    return usage_error("standard input cannot be used for multiple arguments");
  MK_ASSIGN(Variables wanted, read_variables(words, call.io));
  if (!options.from.empty()) MK_TRY(add_references(call, options, wanted));
  for (auto& variable : wanted.set)
    api::set(variable, "name", api::text(options.prefix + std::string(api::str(variable, "name"))));
  return set_on_all(call, flags, "env updated", [&](Json& object) -> Result<void> {
    const Json before = object;
    const auto change = [&](JsonObject& container) -> Result<void> {
      const Json old(container);
      for (const auto& variable : wanted.set) {
        for (const auto& other : api::list(old, "env"))
          if (!options.overwrite && api::str(other, "name") == api::str(variable, "name") &&
              api::str(other, "value") != api::str(variable, "value"))
            return usage_error("'{}' already has a value ({}), and --overwrite is false",
                               api::str(other, "name"), api::str(other, "value"));
      }
      JsonArray all = updated_variables(api::list(old, "env"), wanted);
      if (all.empty())
        container.erase("env");
      else
        container["env"] = std::move(all);
      return options.list ? list_variables(call, before, Json(container), options.resolve) : ok();
    };
    MK_ASSIGN(const int count, for_containers(object, flags.containers, change));
    if (count == 0)
      call.io.err << fmt::format("Warning: {}/{} does not have any containers matching \"{}\"\n",
                                 api::str(before, "kind"), api::str(before, "metadata.name"),
                                 flags.containers);
    if (options.list) object = before;
    return ok();
  });
}

}  // namespace mk::kubectl
