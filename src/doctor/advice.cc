#include "advice.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/any_object.h"
#include "mk/base/strings.h"
#include "rules.h"

namespace mk::doctor {
namespace {

void add_replacements(const api::Json& value, const std::string& path, const Replacement& wanted,
                      api::JsonArray& out) {
  const auto ends_path = [&path](const std::string& field) { return path.ends_with(field); };
  if (std::ranges::any_of(wanted.fields, ends_path) && value == wanted.from) {
    out.push_back(api::JsonObject{{"op", "test"}, {"path", path}, {"value", wanted.from}});
    out.push_back(api::JsonObject{{"op", "replace"}, {"path", path}, {"value", wanted.to}});
  } else if (value.is_object()) {
    for (const auto& [key, member] : value.get_object())
      add_replacements(member, path + "/" + replace_all(std::string(key), "/", "~1"), wanted, out);
  } else if (value.is_array()) {
    const bool chooses = !wanted.container.empty() && to_lower(path).ends_with("containers");
    for (std::size_t i = 0; i < value.get_array().size(); ++i)
      if (const api::Json& each = value.get_array()[i];
          !chooses || api::str(each, "name") == wanted.container)
        add_replacements(each, fmt::format("{}/{}", path, i), wanted, out);
  }
}

// Pods and Jobs cannot change, and a ReplicaSet does not replace its pods.
bool takes_patches(const Object& object) {
  constexpr std::string_view kFixed[] = {"Pod", "Job", "ReplicaSet", "ReplicationController"};
  return !api::controller_of(api::metadata_of(object)) && std::ranges::count(kFixed, object.kind()) == 0;
}

Advice patch_advice(const Object& object, const Object& target, const char* flags, const api::Json& patch,
                    const char* effect) {
  std::string command =
      fmt::format("{} {} {}", kubectl("patch", target), flags, shell_word(api::to_json(patch)));
  // A StatefulSet waits for its failing pod forever.
  if (object.kind() == "Pod" && target.kind() == "StatefulSet")
    command += " && " + kubectl("delete --ignore-not-found", object);
  Advice out = repair(std::move(command), effect);
  if (template_of(target))
    out.command += target.kind() == "CronJob" ? ", from the next Job on" : ", and replaces the pods";
  return out;
}

}  // namespace

Finding finding_about(const Cluster& cluster, const Object& object, std::string_view reason,
                      Explanation why) {
  return {cluster.subject_of(object), std::move(why.what), std::move(why.advice.command), std::string(reason),
          why.advice.repairs};
}

std::string kubectl_in(std::string_view ns, const char* words) {
  return fmt::format("mk kubectl {}{}", words, ns.empty() ? "" : " -n " + shell_word(ns));
}

std::string kubectl(const char* verb, const Object& object) {
  std::string kind = object.kind() == "PersistentVolumeClaim" ? "pvc" : to_lower(object.kind());
  const std::string_view group = between(object.api_version(), "", "/");
  const auto is_its_list = [&object](const Collection& each) {
    return each.api_version == object.api_version();
  };
  if (std::ranges::none_of(collections(), is_its_list)) kind += fmt::format(".{}", group);
  return kubectl_in(object.ns(), verb) + " " + shell_word(fmt::format("{}/{}", kind, object.name()));
}

Advice inspect(std::string command, const char* comment) {
  if (*comment != '\0') command.append(kCommentMark).append(comment);
  return {std::move(command), false};
}

Advice describe(const Object& object) {
  return inspect(kubectl("describe", object));
}

Advice repair(std::string command, const char* effect) {
  return {inspect(std::move(command), effect).command, true};
}

std::optional<Advice> replace_value(const Cluster& cluster, const Object& object,
                                    const Replacement& replacement, const char* effect) {
  const Object& target = workload_of(cluster, object);
  if (!takes_patches(target)) return std::nullopt;
  api::JsonArray operations;
  add_replacements(target.part("spec"), "/spec", replacement, operations);
  if (operations.empty()) return std::nullopt;
  return patch_advice(object, target, "--type json -p", operations, effect);
}

std::optional<Advice> merge_into_pod_spec(const Cluster& cluster, const Object& object,
                                          api::JsonObject fields, const char* effect) {
  const Object& target = workload_of(cluster, object);
  if (!template_of(target) || !takes_patches(target)) return std::nullopt;
  api::Json patch = api::JsonObject();
  api::set(patch, target.kind() == "CronJob" ? "spec.jobTemplate.spec.template.spec" : "spec.template.spec",
           std::move(fields));
  return patch_advice(object, target, "-p", patch, effect);
}

Explanation explain_missing(const Cluster& cluster, const Object& referrer, std::string_view collection,
                            std::string_view name, std::vector<std::string> fields) {
  const Collection& list = *std::ranges::find(collections(), collection, &Collection::name);
  const std::string_view ns = list.kind.ends_with("Class") ? "" : referrer.ns();
  Explanation out{
      fmt::format("the {} {} does not exist{}", list.kind, name,
                  what_exists_instead(cluster, collection, ns, name)),
      inspect(kubectl("get -o yaml", workload_of(cluster, referrer)), "shows where the name is used")};
  const Names present = names_in(cluster, collection, ns);
  if (const auto meant = intended_name(name, present); !meant.empty())
    out.advice = replace_value(cluster, referrer, {std::move(fields), api::text(name), api::text(meant)},
                               "if that one was meant: corrects the name")
                     .value_or(out.advice);
  return out;
}

}  // namespace mk::doctor
