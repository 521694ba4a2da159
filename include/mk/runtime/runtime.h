#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "mk/base/result.h"
#include "mk/net/curl.h"
#include "mk/podnetwork/attachments.h"
#include "mk/rt/clock.h"
#include "mk/rt/fd.h"

// The container runtime as the kubelet sees it: CRI's verbs, in process. The real one drives runc, overlayfs
// and network namespaces (src/runtime/containers/); unit tests and simulation use a fake.
namespace mk::runtime {

struct Mount {
  Mount(std::string host, std::string container, bool ro)
      : host_path(std::move(host)), container_path(std::move(container)), read_only(ro) {}
  std::string host_path, container_path;
  bool read_only = false;
  bool recursive_read_only = false;   // with read_only: what is mounted below it too
  std::string propagation;            // "" (private), "HostToContainer", "Bidirectional"
  bool has_pod_ids = false;           // its files belong to the pod's own users already (see SandboxConfig)
  bool relabel = false;               // with SELinux, its files get the container's label
  bool is_filled_from_image = false;  // If it is empty, it first gets what the image has at its path.
  std::string type;  // of a file system that is no bind mount ("tmpfs"); host_path is its source
  std::vector<std::string> options;  // in the place of what the fields above say; {}: those
};

// A device of the node in a container; a folder stands for all devices in it.
struct Device {
  std::string host_path, container_path, permissions;  // of "rwm": read, write, mknod; "none"
  // If set, this group may read and write the device in the container, whatever its mode on the node is. 0
  // stands for the container's primary group.
  std::optional<std::int64_t> group = {};
};

struct LinuxResources {
  std::int64_t cpu_shares = 0;    // v1 weight; 0: the runtime's default
  std::int64_t cpu_quota_us = 0;  // per cpu_period_us; 0: none
  std::int64_t cpu_period_us = 100000;
  std::int64_t memory_limit = 0;  // bytes; 0: none
  std::int64_t pids_limit = 0;
  std::map<std::string, std::int64_t> huge_pages;  // bytes, by the size of a page: "2Mi"
  // The rest applies to containers only.
  std::int64_t swap_limit = 0;  // bytes besides the memory limit; -1: not limited
  bool oom_group = false;       // an OOM kill ends all processes; needs cgroup v2
  std::string cpus;             // the cpuset, such as "0-1,4"; "": all
};

// A pod with a user namespace (hostUsers: false) has this many users and groups: 0 there is `first_user` on
// the node. Files keep the ids they have on disk: the pod sees them through mounts that map them.
constexpr std::int64_t kPodUsers = 65536;

struct SandboxConfig {
  std::string pod_uid, pod_ns, pod_name;
  std::string hostname;
  bool host_network = false, host_pid = false, host_ipc = false, share_processes = false;
  std::string handler;          // of the pod's RuntimeClass: which OCI runtime; "": the node's default
  std::int64_t first_user = 0;  // see below; 0: the host's users
  std::map<std::string, std::string> sysctls;  // names with dots between their parts
  std::vector<podnetwork::PortMapping> ports;  // none with the host's network
  std::string cgroup_parent;  // "kubepods/burstable/pod<uid>", relative to the node's root cgroup
  LinuxResources resources;   // of the pod as a whole
  std::string resolv_conf;    // file that its containers get, for networks that want to know
  std::map<std::string, std::string> labels, annotations;  // for whoever looks
  std::string preferred_ip;                                // mk's own pod network assigns it if it is free
};

struct SandboxStatus {
  std::string id;  // equals the pod's uid and attempt: stable over restarts of mk
  std::string pod_uid, pod_ns, pod_name;
  std::vector<std::string> ips;  // empty with host network
  rt::WallTime created_at;
  bool ready = false;  // its supervisor and namespaces live
  std::uint32_t attempt = 0;
  std::string handler;
  std::map<std::string, std::string> labels, annotations;
};

// Parts of an SELinux context. An empty part is the policy's, and an empty level is the pod's own.
struct SeLinuxOptions {
  std::string user, role, type, level;
};

struct SecurityContext {
  std::optional<std::int64_t> run_as_user, run_as_group;
  std::string run_as_user_name;  // from the image, resolved in its /etc/passwd
  std::vector<std::int64_t> supplemental_groups;
  std::vector<std::string> supplemental_group_names;  // resolved in the image's /etc/group
  bool only_these_groups = false;  // not those that the image's /etc/group has for the user
  bool privileged = false, read_only_root = false, no_new_privileges = false;
  std::vector<std::string> add_capabilities, drop_capabilities;  // "NET_ADMIN", "ALL"
  std::string seccomp;             // "" unconfined, "RuntimeDefault", "Localhost:<path>"
  bool keeps_project_ids = false;  // seccomp also denies the calls that take a file out of its project quota
  std::string app_armor;           // the name of a profile that the kernel has; "" unconfined
  SeLinuxOptions selinux;
  // Empty: the runtime's defaults (Kubernetes' "Default" procMount). {"-"}: none ("Unmasked"). Privileged:
  // none.
  std::vector<std::string> masked_paths, readonly_paths;
};

// The names in the security context that are no capabilities.
std::vector<std::string> unknown_capabilities(const SecurityContext& security);

struct ResourceLimit {
  std::string name;                 // "nofile"
  std::int64_t soft = 0, hard = 0;  // -1 is unlimited.
};

struct ContainerConfig {
  std::string name;               // within the pod
  std::uint32_t attempt = 0;      // restart count
  std::string image_id;           // from ImageStore
  std::vector<std::string> argv;  // complete: entrypoint and arguments merged by the caller
  std::vector<std::string> env;   // "NAME=value", complete
  std::string working_dir;        // made if missing
  std::vector<Mount> mounts;      // resolv.conf, hosts and termination log included, by the caller
  std::vector<Device> devices;
  std::vector<std::string> cdi_devices;  // "vendor.com/class=name"; annotations "cdi.k8s.io/..." name more
  std::map<std::string, std::string> labels, annotations;  // the latter for the OCI runtime too
  std::string log_path;  // absolute; CRI format, written by the pod's supervisor
  bool stdin = false, stdin_once = false, tty = false;
  LinuxResources resources;
  std::vector<ResourceLimit> rlimits;  // The process inherits the others from mk.
  int oom_score_adj = 0;
  SecurityContext security;
  int stop_signal = 15;
  std::string pid_target;      // a running container of the pod whose processes this one sees (its id)
  bool own_processes = false;  // sees no others, though the pod shares them
  // The container may run before start_container(), which saves a call of the OCI runtime.
  bool may_start_early = false;
  bool has_post_start = false;  // see ContainerStatus::awaits_post_start
};

enum class ContainerState { kCreated, kRunning, kExited, kUnknown };

struct ContainerStatus {
  std::string id;  // "<pod uid>-<name>-<attempt>" or a hash of it; stable
  std::string sandbox_id, pod_uid, name, image_id;
  std::uint32_t attempt = 0;
  ContainerState state = ContainerState::kUnknown;
  int exit_code = 0;
  int signal = 0;
  bool oom_killed = false;
  rt::WallTime created_at, started_at, finished_at;
  std::string log_path;
  std::string writable_layer;               // folder of what it has written; "": the runtime does not say
  int pid = 0;                              // of its first process, while it runs; 0: unknown
  std::int64_t uid = 0, gid = 0;            // of its first process
  std::vector<std::int64_t> groups;         // empty: the runtime does not say
  std::vector<std::string> denied_devices;  // the numbers that deny_device() has taken from it
  bool awaits_post_start = false;           // until finish_post_start(), also across restarts of mk
  std::map<std::string, std::string> labels, annotations;
};

// What is there now; also what a restarted kubelet adopts.
struct PodSnapshot {
  SandboxStatus sandbox;
  std::vector<ContainerStatus> containers;
  std::vector<std::string> older;  // ids of sandboxes that the pod had before and that are still there
};

struct DiskTraffic {
  std::string device;  // "/dev/sda"
  std::int64_t reads = 0, writes = 0, read_bytes = 0, written_bytes = 0;
};

// Pressure stall information: for how long some, or all, of a group's processes waited for a resource.
struct StallTimes {
  double avg10 = 0, avg60 = 0, avg300 = 0;  // per cent of the last 10, 60 and 300 seconds
  std::int64_t total_us = 0;
};
struct Stalls {
  StallTimes some, full;
};

// What a group of processes has used, and may. Bytes; -1: this kernel does not say.
struct Usage {
  std::int64_t cpu_ns = -1, user_ns = -1, system_ns = -1;  // since it began
  std::int64_t memory = -1, working_set = -1,
               rss = -1;  // working set: without file pages that can go at once
  std::int64_t memory_most = -1, oom_kills = -1;
  std::int64_t memory_limit = -1, cpu_period_us = -1, cpu_quota_us = -1,
               cpu_shares = -1;  // -1: no limit, too
  std::int64_t cache = -1, swap = -1;
  std::int64_t page_faults = -1, major_page_faults = -1;
  std::int64_t processes = -1;  // and threads
  // Periods in which its cpu limit counted, those in which it had to wait, and how long.
  std::int64_t periods = -1, throttled_periods = -1, throttled_ns = -1;
  std::vector<DiskTraffic> disks;
  std::optional<Stalls> cpu_stalls, memory_stalls, io_stalls;
};
// Each counter costs a file of a cgroup, so a caller asks only for what it shows.
enum class UsageDetail {
  kNone,          // only the pods and their containers
  kCpuAndMemory,  // cpu_ns, memory, working_set, rss, cache, swap and the page faults
  kAll,
};
struct Traffic {
  std::int64_t bytes = 0, packets = 0, errors = 0, dropped = 0;
};
struct InterfaceUsage {
  std::string name;
  Traffic received, sent;
};
struct ContainerUsage {
  std::string id, name, image_id, cgroup;
  rt::WallTime started_at;
  Usage usage;
  std::string writable_layer = {}, log_path = {};
};
struct PodUsage {
  std::string uid, ns, name, cgroup;
  Usage usage;
  std::vector<ContainerUsage> containers;  // those that run
  std::vector<InterfaceUsage> interfaces;  // none with the host's network
  rt::WallTime started_at = {};
  int network_process = 0;  // a process in the pod's network namespace; 0 with the host's network
};

constexpr std::size_t kExecOutputMax = 16 << 10;

struct ExecResult {
  int exit_code = 0;
  std::string out, err;  // as much as was asked for
  bool timed_out = false;
};

// A program running in a container with its streams. Destroying it kills the program.
class ExecSession {
 public:
  virtual ~ExecSession() = default;
  virtual rt::AsyncFd* input() = 0;   // nullptr: not asked for
  virtual rt::AsyncFd* output() = 0;  // with a tty: everything
  virtual rt::AsyncFd* error() = 0;   // nullptr with a tty
  virtual void close_input() = 0;
  virtual void resize(int columns, int rows) = 0;
  virtual rt::Task<Result<int>> wait() = 0;  // the exit code
};

struct ExecOptions {
  std::vector<std::string> argv;
  bool stdin = false, stdout = true, stderr = true, tty = false;
};

// The OCI runtime could not begin a container's process, as with a program that its image lacks. That counts
// as a run of the container, unlike other failures of its creation.
Error start_error(std::string message);
bool is_start_error(const Error& error);

class ContainerRuntime {
 public:
  virtual ~ContainerRuntime() = default;

  // Finds what an earlier mk left running, cleans up what a reboot or crash left half-made.
  virtual rt::Task<Result<void>> start() = 0;
  // Of containers' logs: the size at which a file is turned, and how many there are. Before start().
  virtual void limit_logs(std::int64_t /*size*/, int /*files*/) {}
  virtual rt::Task<std::vector<PodSnapshot>> snapshot() = 0;
  virtual rt::Task<std::optional<PodSnapshot>> pod(std::string pod_uid) = 0;
  // Called with a pod's uid whenever something of it changed (a container exited, a supervisor died).
  // Level-triggered: look again with pod(). Set before start().
  virtual void on_change(std::function<void(const std::string& pod_uid)> handler) = 0;

  virtual rt::Task<Result<SandboxStatus>> run_sandbox(SandboxConfig config) = 0;
  // Kills what still runs, takes the network down. Idempotent, as is remove.
  virtual rt::Task<Result<void>> stop_sandbox(std::string sandbox_id) = 0;
  virtual rt::Task<Result<void>> remove_sandbox(std::string sandbox_id) = 0;

  // May fail with a start_error().
  virtual rt::Task<Result<std::string>> create_container(std::string sandbox_id, ContainerConfig config) = 0;
  virtual rt::Task<Result<void>> start_container(std::string id) = 0;
  // Records that the container's postStart hook has ended.
  virtual void finish_post_start(const std::string& id) = 0;
  // Stop signal, then SIGKILL after the grace; returns when it has exited.
  virtual rt::Task<Result<void>> stop_container(std::string id, rt::Duration grace) = 0;
  virtual rt::Task<Result<void>> remove_container(std::string id) = 0;
  // Deletes the writable layers and the configurations of all exited containers. Their statuses and logs
  // stay.
  virtual rt::Task<> reclaim() = 0;
  virtual rt::Task<Result<void>> update_resources(std::string id, LinuxResources resources) = 0;
  // Of the pod as a whole; limits of 0 are lifted. A limit must not be below those of its containers.
  virtual rt::Task<Result<void>> update_sandbox_resources(std::string sandbox_id,
                                                          LinuxResources resources) = 0;
  // Creates or changes a cgroup above those of pods, such as "kubepods/burstable". Limits of 0 are lifted.
  // kConflict: the group uses more memory than the new limit, which was not applied.
  virtual rt::Task<Result<void>> update_group(std::string cgroup, LinuxResources resources) = 0;
  // Moves a running container to these CPUs. update_resources() undoes it, unless it names the same CPUs.
  virtual rt::Task<Result<void>> set_cpus(std::string id, std::string cpus) = 0;
  // From now on the container cannot open the device with this number ("c 188:0"). Idempotent.
  virtual rt::Task<Result<void>> deny_device(std::string id, std::string number) = 0;

  // After somebody has moved the log away.
  virtual rt::Task<Result<void>> reopen_log(std::string id) = 0;

  // The timeout counts from the start of the process, so a slow OCI runtime does not use it up.
  virtual rt::Task<Result<ExecResult>> exec_sync(std::string id, std::vector<std::string> argv,
                                                 rt::Duration timeout, std::size_t output_max) = 0;
  virtual rt::Task<Result<std::unique_ptr<ExecSession>>> exec(std::string id, ExecOptions options) = 0;
  // The running container's own stdin/stdout/stderr.
  virtual rt::Task<Result<std::unique_ptr<ExecSession>>> attach(std::string id, ExecOptions options) = 0;
  // Of the pods that run, as of now.
  virtual rt::Task<std::vector<PodUsage>> usage(UsageDetail detail) = 0;
  // Opens a TCP connection from inside the pod's network to its loopback, for port-forward.
  virtual rt::Task<Result<rt::AsyncFd>> dial(std::string sandbox_id, int port) = 0;
};

// Images on this node.
struct ImageInfo {
  std::string id;                    // digest of its config: "sha256:..."
  std::vector<std::string> names;    // "docker.io/library/busybox:1.36"
  std::vector<std::string> digests;  // "docker.io/library/busybox@sha256:..."
  std::int64_t size = 0;             // of the unpacked layers
  bool pinned = false;               // imported and not replaced: never collected
  // From the image's config.
  std::vector<std::string> entrypoint, command, env;
  std::string working_dir, user, stop_signal;
  std::string platform;    // "linux/arm/v7"; empty if it is unknown
  bool is_pushed = false;  // The servers have given it to this node, so no registry may have it.
  std::optional<rt::WallTime> stored_at = {};  // when the node last wrote its record
};

struct RegistryAuth {
  std::string username, password, identity_token;
  // Identifies the Secret or service account that these come from. Empty: they are the node's, for all pods.
  std::string source = {};
};

// Bytes of a pull's layers, packed: those that are here and all.
struct PullProgress {
  std::int64_t received = 0, total = 0;
  bool is_unpacking = false;  // an import has read its archive and now counts the bytes of the layers
};

// Which data of failed and cancelled pulls a sweep deletes.
enum class UnfinishedPulls { kExpired, kAll };

// Another node as a registry of the images that it has, or an API server as that of the pushed images.
struct ImagePeer {
  std::string address;  // "10.0.0.2:10250"
  net::CurlTls tls;
  bool resolves_tags = false;  // is trusted to say what a tag means when the registry cannot be reached
  bool is_api_server = false;
};

// A manifest or a blob in the form in which it came to this node.
struct PackedFile {
  std::string path, digest, media_type;
};

class ImageStore {
 public:
  virtual ~ImageStore() = default;
  // Who may have this image ("docker.io/library/redis:7", "...@sha256:..."); asked before its registry gives
  // it. Set by the kubelet where nodes share images.
  std::function<std::vector<ImagePeer>(const std::vector<std::string>& names)> peers;
  // Set by the kubelet. Returns whether a pod needs the image, for a container or as a volume.
  std::function<bool(const std::string& id)> is_needed_by_pod;
  // For other nodes: the manifest of "docker.io/library/redis" with this tag or digest; any part of an image
  // by its digest. kNotFound: not here, or not kept in that form. A private image is found only if the
  // registry has `authorized` the other node's pull.
  virtual Result<PackedFile> packed_manifest(const std::string& name, const std::string& version,
                                             bool /*authorized*/) const {
    return Error(Reason::kNotFound, name + ":" + version + " is not here");
  }
  virtual Result<PackedFile> packed_blob(const std::string& digest) const {
    return Error(Reason::kNotFound, digest + " is not here");
  }
  // A reference as a pod spells it ("busybox", "redis:7", "reg:5000/a/b@sha256:..."); nullopt when not here.
  virtual std::optional<ImageInfo> find(const std::string& reference) const = 0;
  // The same for a pod with these credentials; nullopt also if they give no access to the stored image.
  virtual std::optional<ImageInfo> find_for_pod(const std::string& reference,
                                                const std::vector<RegistryAuth>& /*credentials*/) {
    return find(reference);
  }
  virtual std::vector<ImageInfo> list() const = 0;
  // The paths of the image's VOLUMEs, and the command of its HEALTHCHECK. Either may be empty.
  virtual std::vector<std::string> volumes(const std::string& /*id*/) const { return {}; }
  virtual std::vector<std::string> health_check(const std::string& /*id*/) const { return {}; }
  // Asks the registry, then pulls and unpacks what is missing. Tries the credentials in order. Errors:
  // kNotFound (no such image or tag), kForbidden, kServiceUnavailable, kInvalid (digest does not match). A
  // pull stops when its last caller is cancelled.
  virtual rt::Task<Result<ImageInfo>> pull(std::string reference, std::vector<RegistryAuth> credentials) = 0;
  // The same for "NAME@DIGEST" of a pushed image, which comes from the servers or from other nodes.
  virtual rt::Task<Result<ImageInfo>> pull_pushed(std::string /*reference*/,
                                                  std::vector<ImagePeer> /*servers*/) {
    co_return Error(Reason::kMethodNotAllowed, "this image store pulls no pushed images");
  }
  // How far that pull, or the import of that path, is; nullopt: none is under way, or its size is unknown.
  virtual std::optional<PullProgress> progress(const std::string& reference) const = 0;
  // An OCI or docker-archive tarball (plain, gzip, zstd). `name` replaces the names inside.
  virtual rt::Task<Result<std::vector<ImageInfo>>> import(std::string path, std::string name) = 0;
  // The files and directories that hold the imported images, relative to the node's data directory and
  // sorted.
  virtual std::vector<std::string> imported_files() const { return {}; }
  // Moves the images of a copy of such files into the store. Names that the store has keep their images.
  virtual rt::Task<Result<void>> adopt(std::string /*directory*/) {
    co_return Error(Reason::kMethodNotAllowed, "this image store adopts no images");
  }
  // kConflict: a container or a pod uses the image.
  virtual rt::Task<Result<void>> remove(std::string id) = 0;
  // Deletes what unfinished pulls have left for their next attempt. Running pulls keep their data.
  virtual rt::Task<> discard(UnfinishedPulls /*which*/) { co_return; }
  // The image's files, read-only, on the folder `path`; fine when something is mounted there already. Whoever
  // asked unmounts it. `first_user` as in SandboxConfig.
  virtual rt::Task<Result<void>> mount(std::string id, std::string path, std::int64_t first_user) = 0;
};

}  // namespace mk::runtime
