#pragma once

#include <string>
#include <utility>

namespace mk::instance {

// The layout of --data-dir. Released versions use these paths, so a change needs a migration. The store, the
// kubelet and server_files.h name their own files within the directories that they are given.
class DataDirectory {
 public:
  explicit DataDirectory(std::string root) : root_(std::move(root)) {}

  std::string server() const { return root_ + "/server"; }
  std::string store() const { return root_ + "/server/db"; }
  std::string store_members() const { return root_ + "/server/db-members"; }
  std::string rebuilding_mark() const { return root_ + "/server/db-rebuilding"; }
  std::string witness_state() const { return root_ + "/server/witness-state.db"; }
  std::string store_mark() const { return root_ + "/server/store-created"; }
  std::string reset_mark() const { return root_ + "/server/reset"; }
  std::string copy_mark() const { return root_ + "/server/copy"; }
  std::string original_servers() const { return root_ + "/server/original-servers"; }
  std::string joined_mark() const { return root_ + "/server/joined"; }
  std::string damaged() const { return root_ + "/server/damaged"; }
  std::string tls() const { return root_ + "/server/tls"; }
  std::string cluster_id() const { return root_ + "/server/cluster-id"; }
  std::string former_cluster_ids() const { return root_ + "/server/former-cluster-ids"; }
  std::string server_id() const { return root_ + "/server/server-id"; }
  std::string token() const { return root_ + "/server/token"; }
  std::string previous_token() const { return root_ + "/server/previous-token"; }
  std::string token_changed_mark() const { return root_ + "/server/token-changed"; }
  std::string newer_tokens_mark() const { return root_ + "/server/newer-tokens"; }
  std::string revocations() const { return root_ + "/server/revocations.json"; }
  std::string restored_mark() const { return root_ + "/server/restored"; }
  std::string node_token() const { return root_ + "/server/node-token"; }
  std::string cluster_settings() const { return root_ + "/server/settings.json"; }
  std::string admin_kubeconfig() const { return root_ + "/server/admin.yaml"; }
  std::string join_url() const { return root_ + "/server/join-url"; }
  std::string manifests() const { return root_ + "/server/manifests"; }
  std::string static_files() const { return root_ + "/server/static"; }
  std::string snapshots() const { return root_ + "/server/snapshots"; }
  std::string backup() const { return root_ + "/server/backup"; }
  std::string pushed_images() const { return root_ + "/server/images"; }
  std::string pending_upload() const { return root_ + "/server/pending-upload"; }
  std::string audit_log() const { return root_ + "/server/logs/audit.log"; }
  std::string unapplied_protections() const { return root_ + "/server/unapplied-protections"; }

  std::string agent() const { return root_ + "/agent"; }
  std::string node_name() const { return root_ + "/agent/node-name"; }
  std::string node_password() const { return root_ + "/agent/node-password"; }
  std::string membership() const { return root_ + "/agent/membership.json"; }
  std::string known_servers() const { return root_ + "/agent/servers"; }
  std::string offline_state() const { return root_ + "/agent/offline"; }
  std::string upgrade() const { return root_ + "/agent/upgrade"; }
  std::string cni() const { return root_ + "/agent/cni"; }
  std::string run() const { return root_ + "/agent/run"; }
  std::string pod_logs() const { return root_ + "/agent/log/pods"; }
  std::string static_pods() const { return root_ + "/agent/pod-manifests"; }

  std::string local_volumes() const { return root_ + "/storage"; }
  std::string migration_record() const { return root_ + "/from-k3s.json"; }
  std::string migration_expectations() const { return root_ + "/from-k3s-expected.json"; }
  std::string migration_keys() const { return root_ + "/from-k3s-keys.txt"; }
  std::string left_servers() const { return root_ + "/server.left"; }
  std::string undone_server() const { return root_ + "/server.undone"; }

 private:
  std::string root_;
};

}  // namespace mk::instance
