#include "commands.h"

#include <algorithm>

#include "mk/base/assert.h"
#include "mk/base/strings.h"
#include "mk/cmd/verbs.h"

namespace mk::cmd {
namespace {

constexpr Output kText = Output::kText, kTextOrJson = Output::kTextOrJson;
constexpr Reach kThisNode = Reach::kThisNode;

const std::vector<Command> kCommands{
    {"server",
     "run a server: the control plane of a cluster, and a node",
     server,
     {{"[--FLAG...]", "runs the control plane, and a node unless --disable-agent is given"}},
     {kAllSettings}},
    {"agent",
     "run a node that joins a cluster",
     agent,
     {{"--join https://SERVER:6443 --token-file FILE [--FLAG...]",
       "runs a node; `mk token create` on a server prints the token"}},
     {kAllSettings}},
    {"run",
     "run a program against a throwaway cluster, without root",
     run_program,
     {{"[--FLAG...] -- PROGRAM [ARGUMENT...]",
       "starts a cluster in a temporary directory, runs the program with KUBECONFIG set, and removes the "
       "cluster"}},
     {"nodes", "api-only", "log-file", "kube-apiserver-arg", "kube-controller-manager-arg",
      "disable-scheduler", "disable", "debug"},
     "It needs no root, runs no containers, and reads neither the config file nor MK_ variables. The exit "
     "code is the program's; 125 if the cluster fails, and 126 or 127 if the program cannot be started."},
    {"kubectl", "run Kubernetes' command line client", kubectl},
    {"console",
     "show the cluster in a browser",
     console,
     {{"", "shows the cluster in a browser on this machine, until Ctrl-C"}},
     {"port", "kubeconfig", "context", "data-dir", "config"},
     "The console has the permissions of the kubeconfig. Anyone who knows the printed URL can use it. To "
     "open it from another machine, run:\n    ssh -L 8001:127.0.0.1:8001 HOST mk console --port 8001"},
    {"kubeconfig",
     "give a person access to the cluster, by a kubeconfig or a token",
     kubeconfigs,
     {{"[--name NAME] [--role ROLE] [--ttl 365d]", "creates a credential, and prints a kubeconfig with it"},
      {"token [--name NAME] [--role ROLE]", "does the same, but prints only the token, for the console"},
      {"list", "lists these credentials", kTextOrJson},
      {"revoke NAME...", "makes credentials invalid at once"}},
     {"name", "role", "namespace", "trust-group", "ttl", "address", "kubeconfig", "context", "data-dir",
      "config"},
     "A role other than cluster-admin is refused where it would lead to the whole cluster. On a laptop, "
     "run:\n    (umask 077; ssh HOST sudo mk kubeconfig > ~/.kube/config)"},
    {"compose",
     "run a Docker Compose project on the cluster",
     compose_project,
     {{"up [--take-over]", "applies the project with its data, waits for it, and prints its addresses"},
      {"convert [--with-secrets]", "prints the project's manifests, and needs no cluster"},
      {"down", "removes the project's services, and keeps their data"}},
     {"file", "project-name", "env-file", "profiles", "node", "take-over", "leave-behind", "build", "pull",
      "timeout", "with-secrets", "kubeconfig", "context", "data-dir", "config"}},
    {"images",
     "push images to the cluster, and manage the images of this node",
     images,
     {{"push FILE [--name REF] [--quiet]",
       "sends the images of a tarball (OCI or docker save) to the cluster, for all nodes; FILE - is standard "
       "input",
       kTextOrJson},
      {"revert NAME [ID]", "points a pushed name back at the version before, or at the one with this ID",
       kTextOrJson},
      {"import FILE [--name REF]", "imports such images into this node only", kTextOrJson, kThisNode},
      {"pull NAME...", "pulls images with the node's mirrors and credentials", kTextOrJson, kThisNode},
      {"list", "lists the images of this node, and the pushed ones with their earlier versions", kTextOrJson},
      {"remove NAME|ID...",
       "removes pushed names or versions, or images of this node with all their names, unless a pod uses "
       "them",
       kTextOrJson},
      {"prune [--all]", "removes all pulled or replaced images of this node that no pod uses", kTextOrJson,
       kThisNode}},
     {"name", "quiet", "all", "private-registry", "kubeconfig", "context", "data-dir", "config"}},
    {"devices",
     "list the devices of this machine and the pods that use them",
     devices,
     {{"list",
       "lists this machine's devices, the pods that use them, and the settings that offer the others to pods",
       kTextOrJson, kThisNode}},
     {"data-dir", "config"}},
    {"token",
     "manage join tokens",
     token,
     {{"create", "prints the token that agents join with, on a server; it does not expire", kTextOrJson},
      {"create --ttl 24h", "creates a bootstrap token; with 0 it is valid until deleted", kTextOrJson},
      {"generate", "prints a random value for --token without storing it", kTextOrJson},
      {"list", "lists bootstrap tokens", kTextOrJson},
      {"delete ID...", "deletes bootstrap tokens"},
      {"rotate [agent|server]", "creates new tokens for machines that join from now on"}},
     {"ttl", "print-join-command", "description", "groups", "new-token", "kubeconfig", "context", "data-dir",
      "config"}},
    {"node",
     "take a machine out of the cluster",
     nodes,
     {{"remove NAME [--lost]",
       "drains an agent, a server or a witness, ends its membership, and revokes its node's certificates"}},
     {"lost", "delete-emptydir-data", "accept-data-loss", "kubeconfig", "context", "data-dir", "config"},
     "NAME is a node, or an ID or an address that `mk members` shows. Leave mk running on the machine. The "
     "command refuses to lose the quorum or the only copy of data, and continues where it was interrupted."},
    {"members",
     "manage the servers of the cluster",
     members,
     {{"", "lists the servers of the cluster, with their IDs", kTextOrJson},
      {"list", "does the same", kTextOrJson},
      {"lead ID", "makes the server with that ID the leader"},
      {"remove ID", "ends only the membership of that server, so that it can rejoin"}},
     {"kubeconfig", "context", "data-dir", "config"},
     "The server keeps its volumes, and can join again after `mk leave`. `mk node remove` takes a machine "
     "out of the cluster."},
    {"snapshot",
     "save and restore the API objects, without volumes",
     snapshot,
     {{"save [--name KIND]", "saves a snapshot; the server must be running", kTextOrJson},
      {"list", "lists this server's snapshots, and with --s3 those in the bucket", kTextOrJson, kThisNode},
      {"restore NAME|FILE", "makes this machine the cluster's only server; mk must be stopped"},
      {"delete NAME...", "deletes snapshots", kText, kThisNode},
      {"prune [--name KIND]", "deletes all but the newest --snapshot-retention of this node", kTextOrJson,
       kThisNode}},
     {"name", "snapshot-dir", "snapshot-retention", "s3", "token-file", "kubeconfig", "context", "data-dir",
      "config"},
     "A restore on a new machine needs the server token from the time of the snapshot, in --token-file or "
     "MK_TOKEN. It is in the file server/token of a server's data directory; an agent token does not work. "
     "The S3 flags of `mk server` apply here too."},
    {"backup",
     "back up and restore the whole site, with its volumes",
     backups,
     {{"now", "makes a backup", kTextOrJson},
      {"list", "lists the backups of all destinations, with their state", kTextOrJson},
      {"check", "reads all backups back", kTextOrJson},
      {"password", "prints the password that a restore on a new machine needs, on a server", kTextOrJson},
      {"delete NUMBER [--foreign]", "deletes a backup", kTextOrJson},
      {"cancel", "cancels the running backup or check, and the jobs that wait", kTextOrJson},
      {"accept-loss", "ends the reports of backups that are missing or cannot be repaired", kTextOrJson},
      {"restore --site [--start] [--trial]", "restores everything on this machine; mk must be stopped"},
      {"restore --node NODE", "restores the volumes and images that a node has lost", kTextOrJson},
      {"restore --claim NS/NAME", "restores one claim", kTextOrJson},
      {"restore --namespace NS", "restores the claims of a namespace", kTextOrJson},
      {"restore --namespace NS --with-objects", "also restores its other objects", kTextOrJson},
      {"history NS/CLAIM", "lists the backups of a claim", kTextOrJson},
      {"ls NS/CLAIM [PATH]", "lists a directory in a claim's backup", kTextOrJson},
      {"get NS/CLAIM PATH [TARGET]", "downloads a file or a directory; the TARGET - is the standard output",
       kTextOrJson}},
     {"at",
      "number",
      "start",
      "trial",
      "line",
      "foreign",
      "in-place",
      "partial",
      "as",
      "to-namespace",
      "with-objects",
      "object",
      "plan",
      "activate",
      "dry-run",
      "skip-checks",
      "backup-destination",
      "backup-password-file",
      "kubeconfig",
      "context",
      "data-dir",
      "config"},
     "It asks a server that has --backup-destination. A restore takes the newest consistent backup, unless "
     "--at or "
     "--number selects another. The exit code is 1 if a volume has failed or is not consistent."},
    {"volume",
     "manage local and mirrored volumes",
     volumes,
     {{"list", "lists the local and mirrored volumes with their nodes and last backup", kTextOrJson},
      {"list --deleted", "lists the data in the trash of all nodes", kTextOrJson},
      {"adopt NS/CLAIM NODE PATH", "makes a claim of a directory on that node, and changes no file"},
      {"purge ID", "deletes an entry of the trash for good"},
      {"purge NS/CLAIM", "deletes all entries of that claim"},
      {"move NS/CLAIM NODE", "moves a local-path volume to another node"},
      {"move NS/CLAIM NODE --mirrored", "also makes it a mirrored volume"},
      {"undelete [NS/CLAIM]", "brings a claim and its data back from the trash", kTextOrJson},
      {"undelete --namespace NS", "brings back the claims that were last deleted there", kTextOrJson},
      {"verify NS/CLAIM", "compares the replicas of a mirrored volume, and fails if they differ"},
      {"verify NS/CLAIM --keep NODE", "repairs a difference from that node's replica"},
      {"recover NS/CLAIM NODE", "says what a mirrored volume loses if only that node's replica is kept"},
      {"recover NS/CLAIM NODE --accept-data-loss", "goes on with that replica"}},
     {"id", "in-place", "as", "to-namespace", "dry-run", "skip-checks", "kubeconfig", "context", "data-dir",
      "config"},
     "A move deletes the claim's pods, and their controllers create them again on the new node. It needs "
     "restic on the server and on both nodes, and room on the server for a compressed copy."},
    {"secrets-encrypt",
     "manage the encryption of Secrets on disk",
     secrets_encrypt,
     {{"status", "shows whether Secrets are encrypted on disk", kTextOrJson},
      {"enable", "encrypts them", kTextOrJson},
      {"disable", "stores them unencrypted again", kTextOrJson},
      {"rotate-keys", "creates a new key and encrypts every object with it", kTextOrJson},
      {"prepare", ""},
      {"rotate", ""},
      {"reencrypt", ""}},
     {"secrets-encryption-resources", "kubeconfig", "context", "data-dir", "config"}},
    {"certificate",
     "manage certificates, CAs and service account keys",
     certificate,
     {{"check", "shows when this server's certificates expire; exit code 1 if one has expired", kTextOrJson,
       kThisNode},
      {"rotate", "renews the certificates at the next start of mk", kText, kThisNode},
      {"rotate-ca", "creates new CAs and a new backup password; the earlier CAs stay trusted"},
      {"retire-ca",
       "stops trusting the earlier CAs, also those of k3s, and revokes all kubeconfigs and bootstrap tokens"},
      {"rotate-service-account-key [RS256|ES256]",
       "signs service account tokens with a new key; earlier tokens stay valid"},
      {"retire-service-account-keys", "makes the tokens of all earlier keys invalid"}},
     {"kubeconfig", "context", "data-dir", "config"},
     "mk renews certificates while it runs, when a third of their lifetime is left, and replaces the CAs two "
     "years before they expire."},
    {"migrate",
     "migrate the k3s cluster on this machine to mk, or roll back",
     migrate,
     {{"--from k3s [--dry-run]", "migrates this machine, as the same node of the cluster"},
      {"--verify", "compares the running cluster with what k3s had"},
      {"--undo", "returns the machine to k3s, with its former state"}},
     {"from", "dry-run", "list-keys", "accept-losses", "keep-traefik", "acme-file", "first-server", "join",
      "verify", "verify-timeout", "undo", "no-start", "k3s-root", "k3s-data-dir", "k3s-snapshot",
      "token-file", "data-dir", "config"},
     "k3s must be stopped. Its files stay as they are. Migrate a server first, then the other nodes."},
    {"status",
     "show the cluster on one screen, its disks, or the open ports of this node",
     show_status,
     {{"", "shows the servers, nodes, applications, backups, alerts and the number of problems", kTextOrJson},
      {"--disk", "shows what takes the space on each node's disks, and which command frees how much",
       kTextOrJson},
      {"--ports", "lists this node's open ports, each with the object, setting or program that has opened it",
       kTextOrJson, kThisNode}},
     {"kubeconfig", "context", "data-dir", "config"},
     "The setting publish-addresses limits the addresses. The list also shows the ports that the host's "
     "firewall blocks, or allows only for some clients."},
    {"history",
     "show what has happened: failures, reboots, rollouts and backups",
     show_history,
     {{"[APPLICATION] [--since TIME]",
       "shows one timeline of the last week, with the last lines of each container that has failed",
       kTextOrJson}},
     {"since", "namespace", "kubeconfig", "context", "data-dir", "config"},
     "APPLICATION is the name of a workload, or NAMESPACE/NAME. The times are local. You see the namespaces "
     "whose pods you may list, and log lines only if you may read their logs."},
    {"config",
     "show this machine's settings, and where each comes from",
     show_config,
     {{"", "shows each setting that is not at its default, with its source and without secrets",
       kTextOrJson}},
     {"data-dir", "config"},
     "It also names the values that a stronger source hides, and the settings in which the running mk "
     "differs "
     "from the files."},
    {"check",
     "check the settings, and whether this machine meets mk's requirements",
     check,
     {{"",
       "validates the settings, tests firewall rules and a container, checks networks, ports, memory, disk, "
       "clock and host name, and suggests commands that fix problems",
       kTextOrJson},
      {"--upgrade", "only names what would be cut off if this executable replaced the running release",
       kTextOrJson}},
     {"https-listen-port", "kubelet-port", "disable-agent", "witness", "join", "node-name", "cluster-cidr",
      "service-cidr", "flannel-backend", "root-cgroup", "prefer-bundled-bin", "selinux", "rootless",
      "data-dir", "config"},
     "It reads the settings of the installed service. The exit code is not 0 if a setting is invalid or a "
     "requirement is missing."},
    {"doctor",
     "diagnose cluster problems and suggest commands",
     doctor,
     {{"", "diagnoses the cluster and this machine, and suggests commands", kTextOrJson},
      {"--network", "does the same, after every node has checked its pod network again", kTextOrJson}},
     {"kubeconfig", "context", "data-dir", "config"},
     "The exit code is 0 if no problem is found, and 1 otherwise. `mk check` tests whether mk can run here."},
    {"alert",
     "test the receivers of alerts, and list or silence alerts",
     alert,
     {{"test", "sends a message to each receiver, and explains a failure", kTextOrJson},
      {"list", "lists the alerts, the silences and the receivers that fail", kTextOrJson},
      {"silence --for 2h", "sends no new alerts with --reason or of --namespace; --all silences all",
       kTextOrJson},
      {"unsilence", "ends the silence that has the same flags", kTextOrJson}},
     {"reason", "namespace", "all", "for", "kubeconfig", "context", "data-dir", "config"},
     "It asks a server that has --alert-receiver. The exit code of a test is 1 if a receiver has failed."},
    {"source",
     "show the revisions of the site's source, and hold or release the site",
     follow_source,
     {{"list", "lists the revisions that the site has applied, and what keeps a newer one back", kTextOrJson},
      {"hold [REVISION]", "returns the site to that revision, or stays at the present one, until a release",
       kTextOrJson},
      {"release", "lets the site follow its source again", kTextOrJson},
      {"revision DIRECTORY", "prints the revision that sites show for the files of this directory"}},
     {"kubeconfig", "context", "data-dir", "config"},
     "It asks a server that has --source-url. A hold changes objects, and restores no data."},
    {"support-bundle",
     "collect diagnostic data, without secrets",
     support_bundle,
     {{"[FILE]", "collects diagnostic data in FILE (mk-support.tar.gz)"}},
     {"kubeconfig", "context", "data-dir", "config"},
     "The archive contains the structure, names and states of all API objects, and this machine's system, "
     "network, settings and mk's log. Commands, variables, most annotations and the output of containers are "
     "left out. The rest is searched for the values of the cluster's Secrets and for this machine's keys; if "
     "those cannot be read, the archive has no objects and no logs. Review the archive before you share it."},
    {"cleanup",
     "with mk stopped: kill this node's pods and release their resources",
     cleanup,
     {{"",
       "kills the pods that a stopped mk has left running, and removes their mounts, interfaces and rules"}},
     {"root-cgroup", "data-dir", "config"}},
    {"leave",
     "with mk stopped: give up this machine's membership, and keep its volumes",
     leave,
     {{"", "prepares a stopped server, witness or agent to join a cluster"}},
     {"data-dir", "config"},
     "A server's directory moves to server.left in the data directory, and an agent's credentials are "
     "deleted. Volumes and images stay. The cluster is not told: `mk node remove` takes a machine out."},
    {"stop-pods",
     "with mk stopped: terminate this node's pods gracefully",
     stop_pods,
     {{"", "terminates the pods of a stopped mk in their grace periods, as when the machine shuts down",
       kText, kThisNode}},
     {"shutdown-seconds", "root-cgroup", "data-dir", "config"}},
    {"crictl", "inspect this node's containers with crictl", crictl},
    {"completion",
     "print a shell completion script",
     completion,
     {{"bash [-i]", "prints the script for bash; -i loads it from ~/.bashrc instead"},
      {"zsh [-i]", "does the same for zsh and ~/.zshrc"}}},
    {"version",
     "print the version and the commit it was built from",
     version,
     {{"", "prints the version and the commit it was built from", kTextOrJson}}},
};

}  // namespace

std::string_view Form::subcommand() const {
  const bool has_one = !syntax.empty() && syntax.front() >= 'a' && syntax.front() <= 'z';
  return has_one ? syntax.substr(0, syntax.find(' ')) : "";
}

std::vector<std::string_view> Form::operands() const {
  std::vector<std::string_view> out;
  for (const std::string_view word : split(syntax.substr(subcommand().size()), ' ')) {
    if (word.starts_with('-') || word.starts_with("[-")) break;
    if (!word.empty()) out.push_back(word);
  }
  return out;
}

std::vector<std::string> Command::subcommands() const {
  std::vector<std::string> out;
  for (const Form& form : forms)
    if (!form.subcommand().empty() && !form.help.empty() && std::ranges::count(out, form.subcommand()) == 0)
      out.emplace_back(form.subcommand());
  return out;
}

bool Command::has_json() const {
  return std::ranges::count(forms, kTextOrJson, &Form::output) > 0;
}

const std::vector<Command>& all_commands() {
  return kCommands;
}

const Command* find_command(std::string_view name) {
  const auto found = std::ranges::find(kCommands, name, &Command::name);
  return found == kCommands.end() ? nullptr : &*found;
}

const Command& command_named(std::string_view name) {
  const Command* const command = find_command(name);
  MK_ASSERT(command != nullptr);
  return *command;
}

}  // namespace mk::cmd
