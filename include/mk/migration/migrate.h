#pragma once

#include <map>
#include <string>
#include <vector>

#include "mk/instance/options.h"

// `mk migrate`: a machine that ran k3s goes on as the same node of the same cluster with mk.
namespace mk::migration {

// k3s as it was set up here.
struct K3s {
  std::string root;  // the folder that has its /etc and /var; "": this machine's own
  std::string data_dir = "/var/lib/rancher/k3s";
  std::string kubelet_dir = "/var/lib/kubelet";  // without `root`
  std::string service;            // "k3s-agent": what the service manager calls it; "": it knows none
  bool agent = false;             // else a server
  bool external_runtime = false;  // Docker or a CRI runtime other than its own containerd
};

struct Migration {
  K3s from;
  instance::Options options;         // mk's from now on; `join` and `token` are those of k3s
  std::string config_file;           // gets the settings
  std::string config;                // in YAML
  std::string snapshot;              // of k3s' etcd, to be read instead of the state that is there; "": none
  std::string registries;            // k3s' file with registries; need not exist
  std::vector<std::string> without;  // settings that mk does not have, with what to do
  std::vector<std::string> lost_settings;        // those of them whose effect a cluster may depend on
  std::string acme_file;                         // Traefik's; "": it is searched in Traefik's volumes
  std::map<std::string, std::string> variables;  // for the environment of mk's service
  int verify_seconds = 0;                        // 0: the result is not verified
  bool accept_losses = false, keep_traefik = false, list_keys = false;
  bool dry_run = false;
  bool start = true;  // the service, if there is one
};

// Adds a setting to `config` of a migration.
void add_setting(std::string& config, const std::string& name, const std::vector<std::string>& values);

// The exit code; everything has been said.
int migrate(Migration migration);
// Compares the running cluster with what the migration recorded, and waits up to `seconds` for it.
int verify_migration(const instance::Options& options, int seconds);
// Gives the machine back to the k3s that it was taken over from. `start`: its service, if there is one.
// `clean_up` removes mk's pods and returns an exit code.
using CleanUp = int (*)(instance::Options);
int undo_migration(instance::Options options, bool start, CleanUp clean_up);

}  // namespace mk::migration
