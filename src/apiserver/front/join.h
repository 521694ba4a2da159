#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "front/refusal_log.h"
#include "http/call.h"
#include "mk/apiserver/node_names.h"
#include "mk/apiserver/server.h"
#include "registry/registry.h"

namespace mk::apiserver {

// How a machine gets into the cluster:
//
//   GET  /cacerts        the CA, whose hash a token carries; ?hash=H: an earlier one that still counts, for
//   an
//                        earlier token; ?all=true: all that count
//   POST /v1-mk/proof    for a client that proves a join token, the server's proof of it (pki::token_proof)
//   POST /v1-mk/node     certificates for one node, and the cluster's settings
//   POST /v1-mk/server   what all servers share, the CA's keys among it
//
// Anybody may have the CA. A node's certificates are for who knows the agents' token, the servers' or a
// bootstrap token, and for a node that renews its own with the one it has; once that has expired, with its
// node password. What servers share is for who knows the servers' token.
//
// A node's name belongs to one machine (mk/apiserver/node_names.h).
class Join {
 public:
  Join(const ServerOptions& options, Registry& registry, client::Client& admin)
      : options_(options), registry_(registry), names_(admin, registry.clock()) {}

  static bool handles(const RequestInfo& info) {
    return info.path == "/cacerts" || info.path == "/v1-mk/proof" || info.path == "/v1-mk/node" ||
           info.path == "/v1-mk/server";
  }
  // Is it a join, and not a request for the public CA certificates?
  static bool is_join(const RequestInfo& info) { return handles(info) && info.path != "/cacerts"; }
  // The credential that a join presents, as a user for the audit log. It grants nothing.
  UserInfo identify(const net::Exchange& exchange) const;
  rt::Task<> handle(Call& call);

 private:
  struct Applicant {
    std::string name;
    std::vector<std::string> addresses;
  };

  rt::Task<Result<api::Json>> admit(Call& call);
  rt::Task<> refuse(Call& call, const char* message, Error error);
  // The one node that may be renewed with these credentials; "": any may join.
  Result<std::string> check_credentials(const net::Exchange& exchange) const;
  // The registered node whose expired certificate and password are in the request; "": none.
  std::string returning_node(const net::Request& request) const;
  Result<void> check_names(const net::Exchange& exchange, const Applicant& applicant) const;
  std::string authorities(const net::Query& query) const;
  // Is it an address of a server, of a Service or of another node?
  bool is_foreign(const IpAddress& address, const std::string& node, const pki::CertificateInfo& own) const;
  Result<std::string> prove_token(const Call& call) const;
  Result<std::string> admit_server(const Call& call) const;
  Result<std::string> sign(const std::string& csr, const Applicant& applicant, pki::Usage usage) const;

  const ServerOptions& options_;
  Registry& registry_;
  NodeNames names_;
  RefusalLogLimit refusals_;
};

}  // namespace mk::apiserver
