#include <cstdio>

#include "admin.h"
#include "json_output.h"
#include "mk/base/files.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"
#include "mk/cmd/verbs.h"
#include "mk/pki/kubeconfig.h"
#include "mk/pki/token.h"
#include "mk/rt/clock.h"
#include "rotate_tokens.h"
#include "usage.h"

// `mk token`: what machines join with. Tokens that end are Kubernetes' bootstrap tokens: Secrets of
// kube-system.
namespace mk::cmd {
namespace {

constexpr const char* kSecrets = "/api/v1/namespaces/kube-system/secrets";
constexpr const char* kType = "bootstrap.kubernetes.io/token";
constexpr const char* kPrefix = "bootstrap-token-";

struct Ending {
  std::chrono::seconds ttl{0};  // 0: never
  std::string description;
  std::vector<std::string> groups;  // of who joins with it, besides Kubernetes' own
};

// "90s", "30m", "24h", "7d" or several of them in a row; "0".
std::optional<std::chrono::seconds> parse_ttl(std::string_view text) {
  if (text == "0") return std::chrono::seconds(0);
  std::chrono::seconds out{0};
  while (!text.empty()) {
    const auto digits = text.find_first_not_of("0123456789");
    if (digits == 0 || digits == std::string_view::npos) return std::nullopt;
    const auto count = parse_int(text.substr(0, digits));
    const auto unit = std::string_view("smhd").find(text[digits]);
    if (!count || *count > 1'000'000 || unit == std::string_view::npos) return std::nullopt;
    constexpr int kSeconds[] = {1, 60, 3600, 86400};
    out += std::chrono::seconds(*count * kSeconds[unit]);
    text.remove_prefix(digits + 1);
  }
  return out.count() > 0 ? std::optional(out) : std::nullopt;
}

std::string shell_quoted(const std::string& text) {
  return "'" + replace_all(text, "'", "'\\''") + "'";
}

int print_token(const Result<std::string>& token, const std::string& join_url, bool is_json) {
  if (!token.ok()) return fail("token", token.error());
  api::JsonObject json{{"token", *token}};
  std::string text = *token;
  if (!join_url.empty()) {
    text = "MK_TOKEN=" + shell_quoted(*token) + " mk agent --join " + shell_quoted(join_url);
    json["joinCommand"] = text;
  }
  if (is_json)
    print_json(json);
  else
    std::puts(text.c_str());
  return 0;
}

Result<std::string> lasting_token(const instance::Options& options) {
  const auto text = read_file(options.paths().node_token());
  if (!text.ok())
    return Error(text.error().reason(), text.error().message() + "; run this on a server, as root");
  return std::string(trim(*text));
}

Result<std::string> create(const KubeconfigChoice& kubeconfig, const Ending& wanted) {
  pki::JoinToken token;
  MK_ASSIGN(const pki::Kubeconfig config, read_kubeconfig(kubeconfig));
  token.ca_hash = pki::ca_hash(config.ca_pem);
  const std::string id = random_token(6), secret = random_token(16);
  token.password = id + "." + secret;
  api::JsonObject metadata, data, body;
  metadata["name"] = api::text(kPrefix + id);
  data["token-id"] = api::text(id);
  data["token-secret"] = api::text(secret);
  if (wanted.ttl.count() > 0)
    data["expiration"] = api::text(rt::format_time(rt::make_real_clock()->now() + wanted.ttl));
  data["usage-bootstrap-authentication"] = "true";
  if (!wanted.groups.empty()) data["auth-extra-groups"] = api::text(join(wanted.groups, ","));
  if (!wanted.description.empty()) data["description"] = api::text(wanted.description);
  body["metadata"] = std::move(metadata);
  body["type"] = kType;
  body["stringData"] = std::move(data);
  MK_TRY(ask_server(kubeconfig, Question{"POST", kSecrets, api::to_json(api::Json(std::move(body)))}));
  return token.str();
}

int list_tokens(const KubeconfigChoice& kubeconfig, bool is_json) {
  const auto found =
      ask_server(kubeconfig, Question{"GET", std::string(kSecrets) + "?fieldSelector=type%3D" + kType});
  if (!found.ok()) return fail("token", found.error());
  api::JsonArray items;
  if (!is_json) std::printf("%-8s %-22s %s\n", "ID", "EXPIRES", "DESCRIPTION");
  for (const auto& secret : api::list(*found, "items")) {
    const auto value = [&secret](const char* name) {
      return base64_decode(api::str(secret, std::string("data.") + name)).value_or("");
    };
    const std::string expires = value("expiration");
    items.push_back(api::JsonObject{
        {"id", value("token-id")}, {"expires", expires}, {"description", value("description")}});
    if (!is_json)
      std::printf("%-8s %-22s %s\n", value("token-id").c_str(), expires.empty() ? "never" : expires.c_str(),
                  value("description").c_str());
  }
  if (is_json) print_json_items(std::move(items));
  return 0;
}

int delete_tokens(const KubeconfigChoice& kubeconfig, const std::vector<std::string>& words) {
  for (const std::string& word : words) {
    const std::string id = word.substr(0, word.find('.'));
    const auto gone = ask_server(kubeconfig, Question{"DELETE", std::string(kSecrets) + "/" + kPrefix + id});
    if (!gone.ok()) return fail("token", gone.error());
    std::printf("deleted %s\n", id.c_str());
  }
  return 0;
}

}  // namespace

int rotate_tokens(const KubeconfigChoice& kubeconfig, bool agent, bool server, const std::string& wanted) {
  api::JsonObject body;
  body["agent"] = agent;
  body["server"] = server;
  body["token"] = api::text(wanted);
  const auto done =
      ask_server(kubeconfig, Question{"POST", "/mk/v1/tokens", api::to_json(api::Json(std::move(body)))});
  if (!done.ok()) return fail("token", done.error());
  std::puts("Machines that are in the cluster stay in it. Others join with the new tokens:");
  if (agent) std::puts("  agents    `mk token create` prints theirs");
  if (server) {
    std::puts("  servers   the file server/server-token in a server's data directory holds theirs");
    std::puts(
        "Keep the new server token outside the cluster, because the next snapshots need it. Restoring an "
        "earlier\nsnapshot requires the old server token.");
  }
  return 0;
}

int token(std::vector<std::string> arguments) {
  AdminFlags flags;
  std::string ttl, wanted;
  std::vector<std::string> usages;
  Ending ending;
  bool prints_command = false;
  flags.flags()
      .boolean("print-join-command", prints_command, "with create: print the command that joins an agent")
      .text("ttl", ttl, "time after which the token expires, for example 30m or 7d")
      .text("description", ending.description, "description shown by `mk token list`")
      .list("groups", ending.groups, "extra groups that the token authenticates as")
      .list("usages", usages, "accepted for compatibility with k3s")
      .text("new-token", wanted, "with rotate: the new token of servers, instead of a random one");
  const Invocation call = read_invocation("token", flags, std::move(arguments));
  if (call.exit_code) return *call.exit_code;
  if (call.subcommand == "generate") return print_token(random_token(32), "", call.is_json);
  if (call.subcommand == "list") return list_tokens(flags.kubeconfig(), call.is_json);
  if (call.subcommand == "delete") return delete_tokens(flags.kubeconfig(), call.operands);
  if (call.subcommand == "rotate") {
    const std::string which = call.operands.empty() ? "" : call.operands[0];
    if (!call.operands.empty() && which != "agent" && which != "server")
      return refuse_usage("token", "rotate takes agent or server");
    return rotate_tokens(flags.kubeconfig(), which != "server", which != "agent", wanted);
  }
  if (flags.flags().is_named("context") && (ttl.empty() || prints_command))
    return refuse_usage("token", "with --context, create needs --ttl and cannot print the join command");
  auto saved = prints_command ? read_file(flags.options().paths().join_url()) : std::string();
  if (!saved.ok())
    return fail("token", std::move(saved).error().wrap("--print-join-command needs root on a server"));
  const std::string url(trim(*saved));
  if (ttl.empty()) return print_token(lasting_token(flags.options()), url, call.is_json);
  const auto life = parse_ttl(ttl);
  if (!life) return refuse_usage("token", "--ttl must be a duration like 24h or 30m, not \"" + ttl + "\"");
  ending.ttl = *life;
  return print_token(create(flags.kubeconfig(), ending), url, call.is_json);
}

}  // namespace mk::cmd
