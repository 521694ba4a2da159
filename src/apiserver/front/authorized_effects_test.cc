// Sends random requests as a user with random roles, and compares what was read or changed with a model of
// RBAC. The model judges effects only: it never sees a path or a query, and shares no code with the server.
#include <map>
#include <set>

#include "mk/base/strings.h"
#include "mk/rt/random.h"
#include "testing/test_server.h"

using namespace mk;
using namespace mk::apiserver::testing;
using api::Json;
using api::Object;

namespace {

using Words = std::vector<std::string>;

struct Kind {
  api::Gvr gvr;
  const char* name;
  bool namespaced;
  const char* fields;  // what an object needs besides its metadata
};
const Kind kKinds[] = {
    {{"", "v1", "configmaps"}, "ConfigMap", true, "{}"},
    {{"policy", "v1", "poddisruptionbudgets"}, "PodDisruptionBudget", true, "{spec: {minAvailable: 1}}"},
    {{"node.k8s.io", "v1", "runtimeclasses"}, "RuntimeClass", false, "{handler: runc}"},
    {{"", "v1", "namespaces"}, "Namespace", false, "{}"}};
// Namespaces and other objects share names, so that a name in the wrong place finds something.
const Words kNames = {"a", "b"}, kAllNames = {"a", "b", "a", "b", "new"};
const Words kVerbs = {"get", "list", "watch", "create", "update", "patch", "delete", "deletecollection", "*"};
const std::string kRbac = "/apis/rbac.authorization.k8s.io/v1";

struct Target {
  const Kind* kind;
  std::string ns, name;
  std::string marker() const { return "(" + kind->gvr.resource + " " + ns + " " + name + ")"; }
  auto operator<=>(const Target&) const = default;
};

struct Grant {
  std::string ns;  // of the binding; empty for a ClusterRoleBinding
  std::string verb, resource, name;
};

bool model_allows(const std::vector<Grant>& grants, const std::string& verb, const Target& target,
                  const std::string& subresource) {
  const std::string& resource = target.kind->gvr.resource;
  // No name is known when a POST or the deletion of a collection is authorized.
  const bool named = verb != "post" && verb != "deletecollection";
  const bool by_path = named && verb != "list";
  const std::string scope = resource == "namespaces" && by_path ? target.name : target.ns;
  return std::any_of(grants.begin(), grants.end(), [&](const Grant& grant) {
    return (grant.ns.empty() || grant.ns == scope) &&
           (grant.verb == "*" || grant.verb == (verb == "post" ? "create" : verb)) &&
           (grant.resource == "*" || grant.resource == resource + subresource) &&
           (grant.name.empty() || (named && grant.name == target.name));
  });
}

Json manifest(const Target& target) {
  Json out = api::parse_yaml(target.kind->fields).value();
  api::set(out, "apiVersion", api::text(target.kind->gvr.api_version()));
  api::set(out, "kind", target.kind->name);
  api::set(out, "metadata.name", api::text(target.name));
  if (!target.ns.empty()) api::set(out, "metadata.namespace", api::text(target.ns));
  return out;
}

// What the user saw: the operation that it used, and the bytes that it got.
struct Outcome {
  std::string method, description, answer;
  bool streamed = false;
};

class Trial {
 public:
  explicit Trial(std::uint64_t seed) : random_(rt::make_random(seed)) {
    for (const auto& name : kNames) restore({&kKinds[3], "", name});
    for (const Kind& kind : kKinds)
      for (const auto& ns : kind.namespaced ? kNames : Words{""})
        for (const auto& name : kNames)
          if (&kind != &kKinds[3]) restore({&kind, ns, name});
  }

  void change_roles() {
    for (const auto& path : role_paths_) server_.send(server_.admin(), TestServer::request("DELETE", path));
    role_paths_.clear();
    grants_.clear();
    for (int i = 0; i < 6; ++i) {
      Grant grant{pick({"", "a", "a", "b"}), chance(3) ? "*" : pick(kVerbs), "*",
                  pick({"", "a", "a", "b", "new"})};
      if (!chance(3)) grant.resource = any_kind().gvr.resource + (chance(5) ? "/status" : "");
      const std::string name = "trial-" + std::to_string(i);
      bind("/clusterroles", name,
           "rules: [{apiGroups: ['*'], verbs: ['" + grant.verb + "'], resources: ['" + grant.resource +
               "'], resourceNames: [" + grant.name + "]}]");
      bind(grant.ns.empty() ? "/clusterrolebindings" : "/namespaces/" + grant.ns + "/rolebindings", name,
           "roleRef: {kind: ClusterRole, name: " + name + "}, subjects: [{kind: User, name: jane}]");
      grants_.push_back(std::move(grant));
    }
  }

  void step() {
    if (known_.empty()) known_ = state();
    const auto before = known_;
    const Outcome outcome = chance(4) ? ask_in_process() : ask_over_http();
    const auto after = state();
    INFO(outcome.description << " with " << roles_text());
    std::set<Target> changed;
    for (const auto& [target, object] : after)
      if (!before.contains(target) || before.at(target).resource_version() != object.resource_version())
        changed.insert(target);
    for (const auto& [target, object] : before) {
      if (!after.contains(target)) changed.insert(target);
      if (!changed.contains(target) && outcome.answer.find(target.marker()) != std::string::npos)
        require_right(outcome, target, granted_subresource(outcome, target));
    }
    for (const Target& target : changed) {
      judge_change(outcome, target, before.contains(target) ? before.at(target) : Object(),
                   after.contains(target) ? after.at(target) : Object());
      restore(target);
      known_.clear();
    }
  }

  std::map<std::string, int> seen;  // allowed effects, by verb

 private:
  bool chance(std::uint64_t one_in) { return random_->below(one_in) == 0; }
  std::string pick(const Words& words) { return words[random_->below(words.size())]; }
  const Kind& any_kind() { return kKinds[random_->below(std::size(kKinds))]; }
  client::Client& admin() { return server_.server().client_as("trial", {"system:masters"}); }

  void bind(const std::string& collection, const std::string& name, const std::string& fields) {
    REQUIRE(server_.post(kRbac + collection, "{metadata: {name: " + name + "}, " + fields + "}").status ==
            201);
    role_paths_.push_back(kRbac + collection + "/" + name);
  }

  std::string roles_text() const {
    std::string out;
    for (const Grant& each : grants_)
      out += "[" + join(Words{each.ns, each.verb, each.resource, each.name}, "|") + "]";
    return out;
  }

  std::map<Target, Object> state() {
    std::map<Target, Object> out;
    for (const Kind& kind : kKinds) {
      const auto list = server_.run(admin().list(kind.gvr, "", {})).value();
      for (const Object& object : list.items)
        out[{&kind, std::string(object.ns()), std::string(object.name())}] = object;
    }
    return out;
  }

  void restore(const Target& target) {
    const api::Gvr& gvr = target.kind->gvr;
    const auto removed = server_.run(admin().remove(gvr, api::Key(target.ns, target.name), {}));
    if (removed.ok() && gvr.resource == "namespaces") {
      const Object finalized = removed->with([](Json& json) { api::erase(json, "spec.finalizers"); });
      REQUIRE(server_.run(admin().update(gvr, finalized, "finalize", {})).ok());
    }
    if (target.name == "new") return;
    Json json = manifest(target);
    api::set(json, "metadata.annotations.marker", api::text(target.marker()));
    REQUIRE(server_.run(admin().create(gvr, target.ns, Object(json), {})).ok());
  }

  static std::string verb_of(const Outcome& outcome) {
    const std::string& method = outcome.method;
    const bool many = outcome.answer.find("\"items\"") != std::string::npos;
    if (method == "GET") return outcome.streamed ? "watch" : many ? "list" : "get";
    if (method == "DELETE") return many ? "deletecollection" : "delete";
    return method == "POST" ? "post" : method == "PUT" ? "update" : method == "PATCH" ? "patch" : "";
  }

  // The status subresource answers with the whole object, so its right explains a read too.
  std::string granted_subresource(const Outcome& outcome, const Target& target) const {
    const std::string verb = verb_of(outcome);
    const bool has_status = verb == "get" || verb == "update" || verb == "patch";
    return has_status && model_allows(grants_, verb, target, "/status") ? "/status" : "";
  }

  void require_right(const Outcome& outcome, const Target& target, const std::string& subresource) {
    const std::string verb = verb_of(outcome);
    INFO(verb << " of " << target.marker() << subresource);
    REQUIRE(!verb.empty());
    REQUIRE(model_allows(grants_, verb, target, subresource));
    ++seen[verb];
  }

  void judge_change(const Outcome& outcome, const Target& target, const Object& before, const Object& after) {
    const std::string& method = outcome.method;
    if (!before) {
      REQUIRE((method == "POST" || method == "PUT" || method == "PATCH"));
      if (method != "POST") REQUIRE(model_allows(grants_, "create", target, ""));
      return require_right(outcome, target, "");
    }
    if (!after || after.deleting()) {
      REQUIRE(method == "DELETE");
      return require_right(outcome, target, "");
    }
    REQUIRE((method == "PUT" || method == "PATCH"));
    const auto differs = [&](const char* path) {
      return api::num(before.json(), path) != api::num(after.json(), path);
    };
    if (differs("status.currentHealthy")) require_right(outcome, target, "/status");
    require_right(outcome, target, differs("spec.minAvailable") ? "" : granted_subresource(outcome, target));
  }

  // Usually the object of the request, but sometimes another one.
  Json body_for(Target target) {
    if (target.name.empty() || chance(5)) target.name = pick({"a", "b", "new", "new"});
    if (target.kind->namespaced && chance(5)) target.ns = pick(kNames);
    Json out = manifest(target);
    api::set(out, "metadata.labels.touched", "yes");
    if (const auto stored = server_.run(admin().get(target.kind->gvr, api::Key(target.ns, target.name)));
        stored.ok())
      api::set(out, "metadata.resourceVersion", api::text(stored->resource_version()));
    if (target.kind != &kKinds[1]) return out;
    api::set(out, "spec.minAvailable", 2);
    api::set(out, "status.currentHealthy", 2);
    return out;
  }

  Target any_target() {
    const Kind& kind = any_kind();
    const bool in_namespace = kind.namespaced ? !chance(6) : chance(3);
    return {&kind, in_namespace ? pick(kNames) : "", chance(2) ? pick(kAllNames) : ""};
  }

  std::string any_selector() {
    Words terms;
    for (auto count = random_->below(3); count > 0; --count)
      terms.push_back(pick({"metadata.name=", "metadata.name=", "metadata.name==", "metadata.name!=",
                            " metadata.name=", "metadata.namespace="}) +
                      pick({"a", "a", "b", "new", "", "a\\", "a\\,b"}));
    return join(terms, ",");
  }

  std::string any_path(const Target& target, bool watch_prefix) {
    const api::Gvr& gvr = target.kind->gvr;
    Words parts{gvr.group.empty() ? "api" : "apis/" + gvr.group, gvr.version};
    if (watch_prefix) parts.emplace_back("watch");
    if (!target.ns.empty()) parts.insert(parts.end(), {"namespaces", target.ns});
    parts.push_back(gvr.resource);
    if (!target.name.empty()) parts.push_back(target.name);
    if (chance(5)) parts.push_back(pick({"status", "status", "status", "", "proxy", "finalize/x", "../b"}));
    if (chance(8))
      parts.insert(parts.begin() + 2 + static_cast<std::ptrdiff_t>(random_->below(parts.size() - 1)),
                   pick({"", ".", "..", "namespaces/a", "a", "%61", "%"}));
    std::string out;
    for (const auto& part : parts) out += (!out.empty() && chance(20) ? "%2F" : "/") + part;
    return out;
  }

  Outcome ask_over_http() {
    const Target target = any_target();
    const std::string method =
        chance(6) ? pick({"LIST", "WATCH", "DELETECOLLECTION", "CREATE", "UPDATE", "OPTIONS", "get", "*"})
                  : pick({"GET", "GET", "GET", "POST", "PUT", "PATCH", "DELETE"});
    const bool watch_prefix = chance(8), watch = chance(4);
    std::string url = any_path(target, watch_prefix) + "?";
    for (auto count = random_->below(3); count > 0; --count)
      url +=
          pick({"fieldSelector=", "fieldSelector=", "field%53elector="}) + url_encode(any_selector()) + "&";
    url += pick({"", "", "limit=1", "resourceVersion=0", "labelSelector=!absent", "name=a&namespace=a",
                 "watch=false&x"});
    if (watch) url += "&watch=" + pick({"true", "1", ""});
    // The bookmark tells where the initial state of a watch ends.
    if (watch || watch_prefix)
      url += "&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true";
    Json body = body_for(target);
    if (method == "POST") api::erase(body, "metadata.resourceVersion");
    std::string type = "application/json";
    if (method == "PATCH") type = pick({"application/merge-patch+json", "application/apply-patch+yaml"});
    const bool sends = method != "GET" && method != "DELETE" && method != "DELETECOLLECTION";
    auto request = TestServer::request(
        method, url + "&fieldManager=jane" + (type.ends_with("yaml") ? "&force=true" : ""),
        sends ? api::to_json(body) : "", type);
    Outcome out{method, method + " " + request.target + " " + request.body, ""};
    out.answer = server_.run(read_answer(std::move(request))).value();
    out.streamed = out.answer.starts_with("{\"type\"");
    return out;
  }

  rt::Task<Result<std::string>> read_answer(net::Request request) {
    MK_CO_ASSIGN(auto reader, co_await server_.nobody().stream(std::move(request)));
    std::string out;
    while (out.find("k8s.io/initial-events-end") == std::string::npos) {
      MK_CO_ASSIGN(const std::string more, co_await reader->read_some());
      if (more.empty()) break;
      out += more;
    }
    co_return out;
  }

  Outcome ask_in_process() {
    const Target target = any_target();
    const std::string method = pick({"GET", "GET", "POST", "PUT", "PATCH", "DELETE"});
    Outcome out{method, "in process: " + method + " " + target.marker(), ""};
    out.streamed = method == "GET" && target.name.empty() && chance(2);
    out.answer = server_.run(call(target, method, out.streamed)).value_or("");
    return out;
  }

  rt::Task<Result<std::string>> call(Target target, std::string method, bool watch) {
    client::Client& jane = server_.server().client_as("jane", {});
    const api::Gvr& gvr = target.kind->gvr;
    const api::Key key(target.ns, target.name);
    if (watch) co_return co_await watch_in_process(jane, target);
    client::ListOptions which;
    which.field_selector = any_selector();
    std::string many = "\"items\"";
    if (target.name.empty() && method == "GET") {
      MK_CO_ASSIGN(const auto list, co_await jane.list(gvr, target.ns, which));
      for (const Object& object : list.items) many += object.bytes().view();
      co_return many;
    }
    if (target.name.empty() && method == "DELETE") {
      MK_CO_TRY(co_await jane.remove_collection(gvr, target.ns, which, {}));
      co_return many;
    }
    const std::string subresource = chance(4) ? "status" : "";
    Json body = manifest({target.kind, target.kind->namespaced ? pick(kNames) : "", pick(kAllNames)});
    api::set(body, "metadata.labels.touched", "yes");
    Result<Object> answer = Object();
    if (method == "GET") answer = co_await jane.get_subresource(gvr, key, subresource);
    if (method == "POST") answer = co_await jane.create(gvr, target.ns, Object(body), {});
    if (method == "PUT") answer = co_await jane.update(gvr, Object(body), subresource, {});
    if (method == "PATCH")
      answer = co_await jane.patch(gvr, key, subresource, client::PatchType::kMerge, body, {});
    if (method == "DELETE") answer = co_await jane.remove(gvr, key, {});
    co_return answer.ok() ? std::string(answer->bytes().view()) : "";
  }

  rt::Task<Result<std::string>> watch_in_process(client::Client& jane, Target target) {
    client::WatchOptions options;
    options.field_selector = any_selector();
    options.send_initial_events = options.allow_bookmarks = true;
    MK_CO_ASSIGN(auto watch, co_await jane.watch(target.kind->gvr, target.ns, options));
    for (std::string out;;) {
      MK_CO_ASSIGN(const auto event, co_await watch->next());
      if (event.type == client::WatchEvent::Type::kBookmark) co_return out;
      out += event.object.bytes().view();
    }
  }

  TestServer server_;
  std::unique_ptr<rt::Random> random_;
  std::vector<Grant> grants_;
  Words role_paths_;
  std::map<Target, Object> known_;  // the present state; empty if it must be read again
};

}  // namespace

TEST_CASE("whatever a random request reads or changes is what the user's roles allow") {
  Trial trial(36);
  for (int roles = 0; roles < 25; ++roles) {
    trial.change_roles();
    for (int request = 0; request < 120; ++request) trial.step();
  }
  for (const char* verb : {"get", "list", "watch", "post", "update", "patch", "delete", "deletecollection"}) {
    INFO(verb);
    CHECK(trial.seen[verb] > 0);
  }
}
