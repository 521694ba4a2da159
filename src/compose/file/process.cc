#include <fmt/core.h>

#include <algorithm>

#include "file/service.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"

namespace mk::compose {
namespace {

struct Word {
  std::string text;
  bool is_secret = false;
};
using Words = std::vector<Word>;

// Kubernetes expands "$(NAME)", and turns "$$" into "$".
std::string escape_references(const std::string& text) {
  const bool is_expanded = text.find("$$") != std::string::npos || text.find("$(") != std::string::npos;
  return is_expanded ? replace_all(text, "$", "$$") : text;
}

// Gives the container a variable whose value is in the service's Secret of files.
void add_secret_variable(const ServiceKeys& keys, const std::string& name, const std::string& value) {
  const std::string key = fmt::format("value-{}", keys.service.secret_files.size() + 1);
  keys.service.secret_files[key] = value;
  const auto variable = keys.container.env().append();
  variable.name().set(name);
  variable.value_from().secret_key_ref().name().set(files_secret(keys.service));
  variable.value_from().secret_key_ref().key().set(key);
}

void set_words(const ServiceKeys& keys, const Words& words,
               const api::Editor<api::List<std::string_view>>& list) {
  for (const auto& [text, is_secret] : words) {
    if (!is_secret) {
      list.append().set(escape_references(text));
      continue;
    }
    const std::string name =
        fmt::format("{}word-{}", api::docker::kHiddenPrefix, keys.service.secret_files.size() + 1);
    add_secret_variable(keys, name, text);
    list.append().set(fmt::format("$({})", name));
  }
}

Words words_in(Reader& read, const Node& node) {
  Words out;
  if (node.kind != Node::Kind::kScalar) {
    for (const Node& each : read.list(node)) out.push_back({read.text(each), each.is_secret});
    return out;
  }
  const auto command = split_command(node.text);
  if (!command.ok()) read.refuse(node, command.error().message());
  if (!command.ok()) return out;
  if (command->is_cut)
    read.note(
        node.place(),
        fmt::format("as under Compose, no shell runs `{}`, and it ends before its first operator", node.key));
  // A word that the file itself has tells nothing about a variable.
  const auto written = split_command(node.written).value_or({}).words;
  const std::set<std::string> known(written.begin(), written.end());
  for (const std::string& word : command->words)
    out.push_back({word, node.is_secret && !known.contains(word)});
  return out;
}

void read_commands(const ServiceKeys& keys) {
  const Node& entrypoint = keys.node["entrypoint"];
  Words first = words_in(keys.read, entrypoint), rest = words_in(keys.read, keys.node["command"]);
  // A pod cannot have an empty entry point, but its `command` replaces that of the image.
  if (entrypoint && (first.empty() || (first.size() == 1 && first[0].text.empty()))) {
    if (rest.empty())
      keys.read.refuse(entrypoint, "an empty `entrypoint` needs a `command`; add the image's own");
    first = std::exchange(rest, {});
  }
  for (const Words* words : {&first, &rest})
    for (const auto& word : *words) keys.service.words.push_back(word.text);
  set_words(keys, first, keys.container.command());
  set_words(keys, rest, keys.container.args());
}

// `own` has the values of `environment`, to which the files may refer.
Values read_env_files(Reader& read, const Node& list, const Values& own) {
  const Lookup lookup = [first = lookup_in(read.variables), second = lookup_in(own)](std::string_view name) {
    return first(name) != nullptr ? first(name) : second(name);
  };
  Values out;
  for (const Node& entry : read.list(list)) {
    const std::string& name = read.text(entry.kind == Node::Kind::kMap ? entry["path"] : entry);
    const auto content = read_foreign_file(read.path(entry, name), kFileBytesMax);
    const bool is_required = read.flag(entry["required"], true);
    if (!content.ok()) {
      if (is_required || !content.error().is(Reason::kNotFound))
        read.refuse(entry, content.error().message());
    } else if (const auto done = read.interpolator.read_env_file(*content, lookup, out); !done.ok()) {
      read.refuse(entry, fmt::format("{}:{}", name, done.error().message()));
    }
  }
  return out;
}

void read_environment(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  const std::vector<Node>& entries = read.entries(node["environment"]);
  Values own, plain;
  for (const Node& entry : entries) {
    const std::string* value = entry ? &read.text(entry) : lookup_in(read.variables)(entry.key);
    if (value != nullptr) own[entry.key] = *value;
    if (entry && !entry.is_secret) plain[entry.key] = *value;
    const auto is_printable = [](char letter) { return letter >= ' ' && letter <= '~' && letter != '='; };
    if (entry.key.empty() || !std::ranges::all_of(entry.key, is_printable))
      read.refuse(entry, "the name of a variable must be printable ASCII without `=`");
  }
  Values all = read_env_files(read, node["env_file"], own);
  // A variable that has no value in `environment` loses that of a file.
  for (const Node& entry : entries) all.erase(entry.key);
  all.merge(own);
  service.environment = all;
  for (const auto& [name, value] : all) {
    if (plain.contains(name)) {
      const auto variable = container.env().append();
      variable.name().set(name);
      variable.value().set(escape_references(value));
    } else if (api::docker::is_host_name(name) && !name.starts_with('.')) {  // It can be the key of a Secret.
      service.secret_variables[name] = value;
    } else {
      add_secret_variable(keys, name, value);
    }
  }
  if (!service.secret_variables.empty())
    container.env_from().append().secret_ref().name().set(variables_secret(service));
}

// Docker restarts no unhealthy container, so the check decides only the readiness.
void read_health_check(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  const Node& check = read.map(node["healthcheck"]);
  if (!check) return;
  const Node& test = check["test"];
  Words words = test.kind == Node::Kind::kScalar ? Words{{"CMD-SHELL"}, {test.text, test.is_secret}}
                                                 : words_in(read, test);
  const std::string type = words.empty() ? "" : words.front().text;
  if (read.flag(check["disable"]) || type == "NONE") {
    service.health = Service::Health::kDisabled;
    Reader::skip(check);
    return;
  }
  service.health = words.empty() ? Service::Health::kOfImage : Service::Health::kOwn;
  if (!words.empty() && (words.size() < 2 || (type != "CMD" && type != "CMD-SHELL")))
    read.refuse(test, "`test` must be NONE, or begin with CMD or CMD-SHELL and have a command");
  if (!words.empty()) words.erase(words.begin());
  if (type == "CMD-SHELL") words.insert(words.begin(), {{"/bin/sh"}, {"-c"}});
  const auto probe = container.readiness_probe();
  set_words(keys, words, probe.exec().command());
  const auto or_default = [](std::optional<std::int64_t> value, std::int64_t fallback) {
    return value.value_or(0) > 0 ? *value : fallback;
  };
  probe.period_seconds().set(or_default(read.seconds(check["interval"]), 30));
  probe.timeout_seconds().set(or_default(read.seconds(check["timeout"]), 30));
  probe.failure_threshold().set(or_default(read.integer(check["retries"]), 3));
  service.start_seconds = read.seconds(check["start_period"]).value_or(0);
  // A node checks a new container often anyway.
  read.seconds(check["start_interval"]);
}

}  // namespace

void read_process(const ServiceKeys& keys) {
  auto& [read, node, project, service, pod, container] = keys;
  read_environment(keys);
  read_commands(keys);
  read_health_check(keys);
  if (const std::string& path = read.text(node["working_dir"]); !path.empty())
    container.working_dir().set(path);
  if (read.flag(node["tty"])) container.tty().set(true);
  if (read.flag(node["stdin_open"])) container.stdin_().set(true);
  // The pod's first process then collects orphans, and the program gets the default actions of signals.
  if (read.flag(node["init"]) && node["pid"].text != "host") pod.share_process_namespace().set(true);
  pod.termination_grace_period_seconds().set(read.seconds(node["stop_grace_period"]).value_or(10));
  service.options.stop_signal = read.text(node["stop_signal"]);
}

}  // namespace mk::compose
