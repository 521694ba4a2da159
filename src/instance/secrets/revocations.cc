#include "mk/instance/revocations.h"

#include "mk/base/files.h"
#include "mk/instance/server_files.h"

namespace mk::instance {

Revocations parse_revocations(const api::Json& json) {
  Revocations out;
  for (const auto& [name, node] : api::object(json, "nodes"))
    out.nodes[std::string(name)] = {api::object(node, "removed"), api::object(node, "successor")};
  out.bootstrap_tokens = api::strings(json, "bootstrapTokens");
  out.deleted_bootstrap_tokens = api::strings(json, "deletedBootstrapTokens");
  out.tokens_revision = api::num(json, "tokensRevision");
  return out;
}

api::Json to_json(const Revocations& revocations) {
  api::JsonObject nodes;
  for (const auto& [name, node] : revocations.nodes)
    nodes[name] = api::JsonObject{{"removed", node.removed}, {"successor", node.successor}};
  return api::JsonObject{{"nodes", std::move(nodes)},
                         {"bootstrapTokens", api::texts(revocations.bootstrap_tokens)},
                         {"deletedBootstrapTokens", api::texts(revocations.deleted_bootstrap_tokens)},
                         {"tokensRevision", revocations.tokens_revision}};
}

Result<Revocations> read_revocations(const DataDirectory& paths) {
  MK_ASSIGN(const std::string text, read_file(paths.revocations()));
  MK_ASSIGN(const api::Json json, api::parse_json(text, own_data(8)));
  return parse_revocations(json);
}

Result<void> write_revocations(const DataDirectory& paths, const Revocations& revocations) {
  return keep_file(paths.revocations(), api::to_json(to_json(revocations)) + "\n", 0600);
}

}  // namespace mk::instance
