#pragma once

#include <memory>
#include <string>
#include <vector>

#include "mk/base/ip.h"
#include "mk/instance/options.h"
#include "mk/instance/process.h"
#include "mk/net/client.h"
#include "mk/pki/certificate.h"

namespace mk::instance {

// What every node of the cluster knows.
struct ClusterSettings {
  std::vector<IpRange> cluster_cidr, service_cidr;  // one of each family
  std::vector<std::string> cluster_dns;
  std::string cluster_domain;
};

// What a node has after joining; kept in <data-dir>/agent/, so that it starts again without the token's
// server.
struct Membership {
  std::string ca_pem;  // the cluster's CAs, the present one first
  pki::KeyPair client, serving;
  ClusterSettings cluster;
  std::vector<std::string> ca_hashes;  // by which tokens named the cluster that this machine joined
};

// Returns the stored membership, whether or not it is still valid.
Result<Membership> read_membership(const Options& options);

// A client of options.join that knows the token's password, and the CA of that server: believed only if it is
// the one whose hash the token carries, or if the server proves that it has the token.
struct TokenClient {
  std::string ca_pem;
  std::unique_ptr<net::HttpClient> http;
};
rt::Task<Result<TokenClient>> connect_by_token(Process& process, const Options& options);

// For a machine that has a cluster with these CAs: reports in the log and to `mk doctor` whether options.join
// names a server of another one. Returns false if that server did not answer.
rt::Task<bool> report_other_cluster(Process& process, const Options& options, std::string ca_pem);

// The machine's own secret, which makes its node name its own; made when first asked for.
Result<std::string> node_password(const Options& options);

struct Applicant {
  Applicant(std::string name, std::vector<std::string> addresses_)
      : node_name(std::move(name)), addresses(std::move(addresses_)) {}
  std::string node_name;
  std::vector<std::string> addresses;
};

// Joins through options.join with options.token: the server gives the same node name only to the machine that
// joined with it first. With a good membership of this cluster on disk, asks nobody and needs no token.
rt::Task<Result<Membership>> join_cluster(Process& process, const Options& options, Applicant applicant);

// A third of its life is left, or the clock was put back to before it began.
bool wants_renewal(const Membership& membership, std::int64_t now);
// Asks a server: other CAs count than this machine knows.
rt::Task<Result<bool>> has_other_authorities(const Membership& membership, net::HttpClient& http);
// With the node's own certificate, which `http` shows. Keeps the new membership.
rt::Task<Result<Membership>> renew_membership(Process& process, const Options& options, net::HttpClient& http,
                                              const Membership& membership, Applicant applicant);

}  // namespace mk::instance
