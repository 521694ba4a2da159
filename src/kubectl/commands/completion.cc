#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <set>

#include "cluster/kubeconfig.h"
#include "cluster/pods.h"
#include "commands/commands.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"

// `completion`: scripts for shells. They ask `__complete` for words, as those of kubectl do.
namespace mk::kubectl {

using api::Json;

namespace {

// PROGRAM stands for this one. Bash takes words apart at = and :, and replaces only the last piece.
constexpr std::string_view kBashScript = R"(# bash completion for kubectl
__start_kubectl() {
  local words current reply
  read -ra words <<< "${COMP_LINE:0:COMP_POINT}"
  [[ ${COMP_LINE:0:COMP_POINT} == *[[:space:]] ]] && words+=("")
  COMPREPLY=()
  if [[ ${words[0]##*/} == mk ]]; then
    [[ ${words[1]} == kubectl && ${#words[@]} -gt 2 ]] || return 0
    words=("${words[@]:1}")
  fi
  current=${words[${#words[@]} - 1]}
  while IFS= read -r reply; do
    [[ $reply == :* ]] || COMPREPLY+=("${reply#"${current%"${current##*[=:]}"}"}")
  done < <("PROGRAM" kubectl __complete "${words[@]:1}" 2> /dev/null)
}
complete -o default -F __start_kubectl kubectl mk
)";

constexpr std::string_view kZshScript = R"(#compdef kubectl
_kubectl() {
  local -a replies
  replies=("${(@f)$("PROGRAM" kubectl __complete "${(@)words[2,CURRENT]}" 2> /dev/null)}")
  replies=("${(@)replies:#:*}")
  if [[ -n "$replies" ]]; then compadd -a replies; else _files; fi
}
if [[ "$funcstack[1]" == _kubectl ]]; then _kubectl "$@"; else compdef _kubectl kubectl; fi
)";

constexpr std::string_view kFishScript = R"(# fish completion for kubectl
function __kubectl_complete
  set -l words (commandline -opc)
  set -l current (commandline -ct)
  "PROGRAM" kubectl __complete $words[2..-1] "$current" 2> /dev/null | string match -v ':*'
end
complete -c kubectl -n 'test (count (__kubectl_complete)) -gt 0' -f -a '(__kubectl_complete)'
)";

std::string own_program() {
  char path[PATH_MAX];
  const auto size = sys::readlink("/proc/self/exe", path, sizeof path);
  return size > 0 ? std::string(path, static_cast<std::size_t>(size)) : "mk";
}

// What the words of a command are, besides those it has itself: "types" and names of objects, or objects of
// one type, or entries of the kubeconfig.
struct WordsOf {
  const char* commands;  // separated by commas
  const char* kind;
};
constexpr WordsOf kWordsOf[] = {
    {"get,describe,delete,edit,label,annotate,patch,wait,explain,apply view-last-applied,apply "
     "edit-last-applied,"
     "autoscale,expose,scale,set env,set image,set resources,set selector,set serviceaccount,set subject,"
     "rollout history,rollout pause,rollout restart,rollout resume,rollout status,rollout undo",
     "types"},
    {"logs,exec,attach,port-forward,cp,debug,top pod", "pods"},
    {"cordon,uncordon,drain,top node", "nodes"},
    {"certificate approve,certificate deny", "certificatesigningrequests"},
    {"config use-context,config set-context,config rename-context,config delete-context,config get-contexts",
     "config contexts"},
    {"config set-cluster,config delete-cluster", "config clusters"},
    {"config set-credentials,config delete-user", "config users"},
    {"completion", "shells"},
};

std::string_view words_of(std::string_view command) {
  for (const auto& entry : kWordsOf)
    for (const auto each : split(std::string_view(entry.commands), ','))
      if (each == command) return entry.kind;
  return "";
}

class Completer {
 public:
  Completer(Invocation& call, std::vector<std::string> words) : call_(call), words_(std::move(words)) {
    current_ = words_.back();
    words_.pop_back();
    remember_globals();
    command_ = take_command_words(call_.io, words_, unknown_);
    flags_ = flags_of(call_.io, command_);
  }

  // What may stand in the place of the last word.
  std::set<std::string> complete() {
    const std::string path = command_ == nullptr ? "" : command_->path;
    const auto equals = current_.find('=');
    if (!words_.empty() && wants_value(words_.back())) {
      add_values_of(words_.back(), "");
    } else if (current_.starts_with("--") && equals != std::string::npos) {
      add_values_of(current_.substr(0, equals), current_.substr(0, equals + 1));
    } else if (current_.starts_with('-')) {
      for (const auto& flag : flags_.shown())
        if (flag.support == FlagSupport::kImplemented) add(std::string("--") + flag.name);
    } else {
      const auto given = positional();
      if (given.empty() && (command_ == nullptr || is_group(path))) add_commands(path);
      add_words(std::string(words_of(path)), given);
    }
    return std::move(found_);
  }

 private:
  void add(std::string word) {
    if (word.starts_with(current_)) found_.insert(std::move(word));
  }

  const Flags::Shown* flag_of(const std::vector<Flags::Shown>& flags, const std::string& word) const {
    for (auto flag = flags.rbegin(); flag != flags.rend(); ++flag)
      if (word == std::string("--") + flag->name ||
          (flag->shorthand != 0 && word == std::string("-") + flag->shorthand))
        return &*flag;
    return nullptr;
  }
  bool wants_value(const std::string& word) const {
    const auto flags = flags_.shown();
    const auto* flag = flag_of(flags, word);
    return flag != nullptr && flag->takes_value;
  }

  // Which cluster and namespace the line speaks of.
  void remember_globals() {
    const auto known = call_.flags.shown();
    std::vector<std::string> globals;
    for (std::size_t i = 0; i < words_.size(); ++i) {
      const auto* flag = flag_of(known, words_[i].substr(0, words_[i].find('=')));
      if (flag == nullptr) continue;
      globals.push_back(words_[i]);
      const bool apart = flag->takes_value && words_[i].find('=') == std::string::npos;
      if (apart && i + 1 < words_.size()) globals.push_back(words_[++i]);
    }
    (void)call_.flags.parse(globals);
    if (call_.globals.request_timeout == "0") call_.globals.request_timeout = "5s";  // somebody waits
  }

  std::vector<std::string> positional() const {
    std::vector<std::string> rest = words_, out;
    while (const auto at = flags_.first_positional(rest)) {
      out.push_back(rest[*at]);
      rest.erase(rest.begin() + static_cast<std::ptrdiff_t>(*at));
    }
    return out;
  }

  void add_commands(const std::string& group) {
    for (const Command& command : all_commands()) {
      const std::string_view path = command.path;
      const auto space = path.rfind(' ');
      if (*command.help != '\0' && path.substr(0, space == path.npos ? 0 : space) == group)
        add(std::string(path.substr(space + 1)));
    }
  }

  void add_values_of(const std::string& flag, const std::string& before) {
    std::string partial = current_.substr(before.size());
    std::swap(partial, current_);
    if (flag == "-n" || flag == "--namespace") add_names("namespaces", "");
    if (flag == "--context" || flag == "--cluster" || flag == "--user") add_entries(flag.substr(2) + "s");
    if (flag == "-c" || flag == "--container") add_containers();
    if (flag == "-o" || flag == "--output")
      for (const char* format :
           {"json", "yaml", "name", "wide", "jsonpath=", "custom-columns=", "go-template="})
        add(format);
    std::set<std::string> whole;
    for (const auto& value : found_) whole.insert(before + value);
    found_ = std::move(whole);
  }

  void add_words(const std::string& kind, const std::vector<std::string>& given) {
    if (kind == "shells") {
      for (const char* shell : {"bash", "fish", "zsh"}) add(shell);
    } else if (kind.starts_with("config ")) {
      add_entries(kind.substr(7));
    } else if (kind == "types" && current_.find('/') != std::string::npos) {
      const std::string type = current_.substr(0, current_.find('/'));
      add_names(type, type + "/");
    } else if (kind == "types" && given.empty()) {
      add_types();
    } else if (kind == "types") {
      if (given[0].find('/') == std::string::npos) add_names(given[0], "");
    } else if (!kind.empty() && given.empty()) {
      add_names(kind, "");
    }
  }

  void add_types() {
    const auto session = call_.connect();
    if (!session.ok()) return;
    const auto discovery = (*session)->discovery();
    if (!discovery.ok()) return;
    for (const auto& resource : (*discovery)->resources()) add(resource.gvr.resource);
  }

  void add_names(const std::string& type, const std::string& before) {
    const auto session = call_.connect();
    if (!session.ok()) return;
    const auto targets = resolve_targets(**session, {type}, {});
    if (!targets.ok()) return;
    for (const auto& target : *targets) {
      const auto list = (*session)->get(
          target.path(), "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json");
      if (!list.ok()) continue;
      for (const auto& item : api::list(*list, "items"))
        add(before + std::string(api::str(item, "metadata.name")));
    }
  }

  void add_containers() {
    const auto given = positional();
    const auto session = call_.connect();
    if (given.empty() || !session.ok()) return;
    const auto target = resolve_one(**session, {given[0]}, "pods");
    if (!target.ok()) return;
    const auto pods = pods_behind(**session, *target);
    if (!pods.ok() || pods->empty()) return;
    for (const auto& name : container_names(pods->front())) add(name);
  }

  void add_entries(const std::string& list) {
    const auto files = read_kubeconfigs(call_.globals);
    if (!files.ok()) return;
    const Json config = merged_kubeconfig(*files, false);
    for (const auto& entry : api::list(config, list)) add(std::string(api::str(entry, "name")));
  }

  Invocation& call_;
  std::vector<std::string> words_;
  std::string current_, unknown_;
  const Command* command_ = nullptr;
  Flags flags_;
  std::set<std::string> found_;
};

}  // namespace

Result<int> run_completion(Invocation& call) {
  MK_TRY(call.parse());
  const std::string shell = call.words.size() == 1 ? call.words[0] : "";
  const std::string_view script = shell == "bash"   ? kBashScript
                                  : shell == "zsh"  ? kZshScript
                                  : shell == "fish" ? kFishScript
                                                    : std::string_view();
  if (call.words.empty())
    return usage_error("Shell not specified.\nSee 'kubectl completion -h' for help and examples");
  if (call.words.size() > 1)
    return usage_error(
        "Too many arguments. Expected only the shell type.\nSee 'kubectl completion -h' for help and "
        "examples");
  if (script.empty())
    return usage_error("Unsupported shell type \"{}\".\nSee 'kubectl completion -h' for help and examples",
                       join(call.words, " "));
  call.io.out << replace_all(std::string(script), "PROGRAM", own_program());
  return 0;
}

// __complete WORDS...: the words of a line behind "kubectl", the last of which is to be completed. The last
// line of the answer tells shells what else to do: 4 is nothing, 0 is to offer files.
Result<int> run_complete(Invocation& call) {
  if (call.only_flags || call.arguments.empty()) return usage_error("");
  const auto found = Completer(call, call.arguments).complete();
  for (const auto& word : found) call.io.out << word << "\n";
  call.io.out << (found.empty() ? ":0\n" : ":4\n");
  return 0;
}

}  // namespace mk::kubectl
