#include "mk/instance/witness_files.h"

#include "mk/base/advice.h"
#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/instance/cluster_secrets.h"
#include "mk/quorum/peer_links.h"
#include "mk/quorum/witness.h"

namespace mk::instance {
namespace {

std::uint64_t stored_id(const DataDirectory& paths) {
  return static_cast<std::uint64_t>(parse_int(trim(read_file(paths.server_id()).value_or(""))).value_or(0));
}

// The certificate is valid as long as its CA, so the clock of the witness does not matter here.
Result<pki::KeyPair> issue(const Authority& ca, pki::CertificateRequest request) {
  MK_ASSIGN(const auto issuer, pki::parse_certificate(ca.certificate_pem));
  request.not_before = issuer.not_before;
  request.not_after = issuer.not_after;
  MK_ASSIGN(auto made, pki::issue(ca, request));
  made.certificate_pem += ca.links;
  return made;
}

}  // namespace

bool is_witness_directory(const DataDirectory& paths) {
  return quorum::is_witness(stored_id(paths));
}

Result<void> check_server_kind(const DataDirectory& paths, bool is_witness) {
  if (is_witness_directory(paths) == is_witness) return ok();
  if (!is_witness)
    return Error(
        Reason::kConflict,
        paths.server() +
            " belongs to a witness, which has no keys and runs only with --witness; to make this machine a "
            "full server, remove the witness with `mk members remove`, and run `mk leave` here");
  if (!file_exists(paths.server_id()) && !file_exists(paths.tls() + "/ca.key")) return ok();
  return Error(Reason::kConflict, paths.server() +
                                      " belongs to a full server; to make this machine a witness, remove the "
                                      "server with `mk members remove`, and run `mk leave` here");
}

Result<ServerFiles> create_witness_files(const std::string& shared, const Options& options) {
  const DataDirectory paths = options.paths();
  MK_ASSIGN(const ServerFiles cluster, read_authorities_and_id(shared));
  if (const auto known = read_file(paths.cluster_id()); known.ok() && trim(*known) != cluster.cluster_id)
    return Error(Reason::kConflict, paths.server() + " belongs to another cluster. " + advice::rejoin());
  const std::uint64_t known_id = stored_id(paths);
  const std::uint64_t id = known_id != 0 ? known_id : make_server_id() | quorum::kWitnessBit;
  MK_ASSIGN(const auto peer, issue(cluster.peer_ca, quorum::peer_certificate(id)));
  MK_TRY(make_dirs(paths.server(), 0700));
  MK_TRY(write_file(paths.server_id(), std::to_string(id) + "\n", 0600));
  MK_TRY(make_dirs(paths.tls(), 0700));
  MK_TRY(write_file(paths.tls() + "/peer.key", peer.key_pem, 0600));
  MK_TRY(write_file(paths.tls() + "/peer.crt", peer.certificate_pem, 0644));
  MK_TRY(write_file(paths.tls() + "/peer-ca.crt", cluster.peer_ca.trusted(), 0644));
  MK_TRY(write_file(paths.cluster_id(), cluster.cluster_id + "\n", 0600));  // last: the files are complete

  MK_ASSIGN(ServerFiles out, load_witness_files(paths));
  pki::CertificateRequest admin;
  admin.common_name = "system:admin";
  admin.organizations = {"system:masters"};
  admin.usage = pki::Usage::kClient;
  MK_ASSIGN(out.admin, issue(cluster.ca, admin));
  out.ca.certificate_pem = cluster.ca.certificate_pem;
  return out;
}

Result<ServerFiles> load_witness_files(const DataDirectory& paths) {
  ServerFiles out;
  MK_ASSIGN(const std::string cluster, read_file(paths.cluster_id()));
  out.cluster_id = trim(cluster);
  out.server_id = stored_id(paths);
  out.joined = true;
  out.peer.key_pem = read_file(paths.tls() + "/peer.key").value_or("");
  out.peer.certificate_pem = read_file(paths.tls() + "/peer.crt").value_or("");
  out.peer_ca.certificate_pem = read_file(paths.tls() + "/peer-ca.crt").value_or("");
  if (out.cluster_id.empty() || !quorum::is_witness(out.server_id) || !pki::key_matches(out.peer) ||
      !pki::parse_certificate(out.peer_ca.certificate_pem).ok())
    return Error(Reason::kInvalid, "the ids or certificates in " + paths.server() +
                                       " are damaged; run `mk members remove` on a server. " +
                                       advice::rejoin());
  return out;
}

}  // namespace mk::instance
