#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "mk/apiserver/servers.h"
#include "mk/doctor/doctor.h"
#include "mk/instance/component_thread.h"
#include "mk/instance/options.h"
#include "mk/instance/process.h"
#include "mk/instance/server_files.h"
#include "mk/quorum/replicated_store.h"
#include "mk/rt/group.h"

namespace mk::membership {

struct ServerVersion {
  std::string peer_address;
  std::string version;
};

// A server's place in its cluster: its store, its links to the other servers, and the changes of the members.
// The main loop calls it, in the order of the declarations.
class Membership {
 public:
  virtual ~Membership() = default;

  // Founds a cluster, unless this server joins one or has joined one.
  virtual Result<void> open_store(store::Disk& disk, std::function<bool()> in_safe_mode) = 0;
  // Returns when the store knows everything that the cluster has acknowledged: for the first server at once,
  // for one that joins after it was taken in and has caught up, for one that comes back as soon as a majority
  // is there.
  virtual rt::Task<Result<void>> enter_cluster() = 0;
  // A witness is added only when `prepare` succeeds.
  virtual void set_witness_check(std::function<rt::Task<Result<void>>()> prepare) = 0;
  virtual void api_started() = 0;
  // Publishes this server's cluster-wide flags, and compares them with those of the others.
  virtual void share_flags(client::Client& admin) = 0;
  // Makes `kubectl delete node` remove the node's server. `tasks` must stop before the API server does.
  virtual void follow_deleted_nodes(client::Client& admin, std::string own_name, rt::Group& tasks) = 0;
  // `changed` is told whether this server leads.
  virtual void set_leading_changed(std::function<void(bool)> changed) = 0;
  // Reports if --join names a server of another cluster.
  virtual rt::Task<> check_join_address() = 0;
  virtual rt::Task<> stop_sharing_flags() = 0;
  virtual rt::Task<> stop() = 0;

  // The rest may be called at any time after open_store().
  virtual quorum::ReplicatedStore& store() = 0;
  virtual apiserver::Servers& servers() = 0;
  virtual bool has_other_voters() const = 0;  // any thread may ask
  // The versions that the other connected servers have announced, without those of witnesses.
  virtual std::vector<ServerVersion> server_versions() const = 0;
  virtual std::vector<Finding> findings() const = 0;
  // Announces another address of this server to the others and in the kubernetes Service.
  virtual Result<void> set_host(std::string host) = 0;
  // Call it when the peer certificate or the CAs in the server's files have changed.
  virtual Result<void> use_certificates() = 0;
};

// The other servers reach this one at `host`. The references must outlive the result.
std::unique_ptr<Membership> make_membership(instance::Process& process, instance::ComponentThread& consensus,
                                            const instance::Options& options,
                                            const instance::ServerFiles& files, std::string host);

// Asks options.join for what the cluster's servers share, and keeps it (take_secrets). It sends no request
// if the data directory has the secrets already, and it waits for a server that is not reachable yet.
rt::Task<Result<void>> fetch_secrets(instance::Process& process, instance::Options& options);

// For a store that has failed: exits without stopping anything. The next start reads the log, and repairs
// damage.
[[noreturn]] void end_at_once(const Error& why);

// `mk server --witness`: a voter with a store and a peer port, and nothing else. Returns the exit code.
int run_witness(instance::Options options);
// Sets aside the membership of a stopped server, witness or agent, so that it can join a cluster.
int leave(instance::Options options);

}  // namespace mk::membership
