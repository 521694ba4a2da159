#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "mk/base/result.h"
#include "mk/instance/account_keys.h"
#include "mk/instance/authority.h"
#include "mk/instance/options.h"

namespace mk::instance {

// Keys, certificates and tokens of a server, kept in <data-dir>/server/ and made at its first start. Leaf
// certificates are made anew at a start when they expire within 120 days or no longer fit the names and
// addresses.
struct ServerFiles {
  Authority ca;       // the cluster's: servers, nodes, clients
  Authority peer_ca;  // of servers' certificates for each other, and of nothing else
  pki::KeyPair serving, kubelet_client, admin;
  pki::KeyPair rbac_admin;  // only with --profile cis: an administrator outside system:masters
  pki::KeyPair peer;        // how this server shows itself to the others
  std::string cluster_id;
  bool joined = false;          // the cluster is another server's founding
  std::uint64_t server_id = 0;  // goes with this data directory and is never used again without it
  AccountKeys account_keys;
  // Of a cluster that mk took over: CAs of the client certificates that it had given out.
  std::string older_client_cas;
  bool trusts_imported_cas() const { return !older_client_cas.empty() && !ca.imported_retired; }
  std::string client_cas() const {
    return ca.trusted() + "\n" + (trusts_imported_cas() ? older_client_cas : "");
  }
  std::string encryption_secret;  // in hex; opens the keys that objects are encrypted with
  std::string encryption_key() const;
  // Passwords of the join tokens, of servers and of agents. New: given by flags, and unknown to the cluster.
  std::string token, agent_token;
  bool new_token = false, new_agent_token = false;
  std::string token_flag, agent_token_flag;  // what the flags said
  std::string node_token() const;            // the complete token agents join with
  std::string server_token() const;          // and servers
};

// Below <data-dir>/server; there only in a cluster that mk took over.
inline constexpr const char* kOlderClientCas = "tls/older-client-ca.crt";

// Below <data-dir>/server; there only in a cluster whose CAs were replaced, and then what tls/ca.crt and its
// like are copies of.
inline constexpr const char* kAuthorities = "tls/authorities.json";
std::string describe_authorities(const Authority& ca, const Authority& peer_ca);
// Takes them from there, or from another server's description.
Result<void> read_authorities(const std::string& description, ServerFiles& files);
Result<void> keep_authorities(const ServerFiles& files, const std::string& data_dir);

// 48 random bits: servers choose without asking anybody.
std::uint64_t make_server_id();

// Where a server keeps the cluster's store.
std::string store_dir(const Options& options);
// Bytes of the state in it. Asked without opening the file: closing any descriptor of it would end SQLite's
// lock.
Result<std::uint64_t> state_size(const std::string& store_dir);
// And of the log, which has what the state may lack.
std::uint64_t log_size(const std::string& store_dir);

// write_file(), unless the file has this content and mode already: what comes again with every start costs no
// sync.
Result<void> keep_file(const std::string& path, const std::string& content, unsigned mode);

// Writes the tokens where the next start, `mk token create` and people find them.
Result<void> keep_tokens(const ServerFiles& files, const std::string& data_dir);
// kInvalid: too short to be a secret.
Result<void> check_new_token(const std::string& what, const std::string& password);

// Makes those of this server's certificates anew that end soon, are not valid yet, or lack a name or an
// address.
Result<void> renew_certificates(ServerFiles& files, const Options& options,
                                const std::vector<std::string>& names,
                                const std::vector<std::string>& addresses, std::int64_t now);
bool wants_renewal(const ServerFiles& files, std::int64_t now);

// `addresses` and `names` go into the serving certificate.
Result<ServerFiles> load_server_files(const Options& options, const std::vector<std::string>& names,
                                      const std::vector<std::string>& addresses, std::int64_t now);

}  // namespace mk::instance
