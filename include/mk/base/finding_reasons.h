#pragma once

#include "mk/base/finding.h"

// Every reason of a finding. Only source files include this header, so that a new row recompiles few of them.
namespace mk {

struct FindingReasonRow {
  std::string_view name;
  Severity severity;
  std::string_view meaning;  // Markdown
};

// scripts/reference.py generates docs/reference/reasons.md from the rows, with the comments as headings.
inline constexpr FindingReasonRow kFindingReasons[] = {
    // Machines
    {"DiskFull", Severity::kCritical,
     "the disk of the data directory has less than 64 MiB free, or cannot create a file"},
    {"DiskReadOnly", Severity::kCritical, "the disk of the data directory is read-only"},
    {"DiskFailing", Severity::kCritical, "a synced write to the data directory fails"},
    {"Failed", Severity::kCritical,
     "mk failed to start or lost its store. It records the cause in `/run/mk`"},
    {"NotRunning", Severity::kCritical, "mk has exited"},
    {"RestartDue", Severity::kWarning,
     "the executable, the configuration file or the service's arguments have changed since mk started, or mk "
     "could not apply a new address or CA"},
    {"InternalError", Severity::kWarning,
     "a bug of mk [failed one request, object, pod or route](findings.md#internal-errors) in the last hour"},
    {"Quarantine", Severity::kWarning,
     "mk has [crashed](findings.md#crashes-and-safe-mode), and leaves out an object"},
    {"SafeMode", Severity::kCritical,
     "the server [runs without the parts that crashed](findings.md#crashes-and-safe-mode)"},
    {"ClockSkew", Severity::kWarning, "a node's clock differs from its server's by more than a minute"},
    {"ClockBehind", Severity::kWarning, "objects were created more than a minute in this machine's future"},
    {"OtherProblem", Severity::kWarning,
     "a machine with another release of mk reports a reason that this release does not know"},
    // Settings
    {"SettingChanged", Severity::kWarning,
     "a [setting that cannot change](configuration.md#settings-that-cannot-change) differs from its first "
     "value"},
    {"SettingIgnored", Severity::kWarning,
     "a setting has no effect, because its name is unknown, it needs another setting, or the cluster has "
     "stored another value"},
    {"SettingUnsupported", Severity::kNote,
     "mk [does not implement](configuration.md#what-has-no-effect) a flag of a Kubernetes component, or "
     "does not on this machine"},
    {"SettingHidden", Severity::kNote,
     "a [stronger source](../configuration.md#if-a-setting-has-no-effect) replaces a value of a setting"},
    {"DestinationHidden", Severity::kWarning,
     "a stronger source replaces a backup destination, a receiver of alerts or the heartbeat URL, which "
     "therefore gets nothing"},
    {"MalformedSetting", Severity::kWarning,
     "a value of `--tls-san`, `--node-external-ip`, `--node-internal-dns` or `--node-external-dns` is no "
     "name or address. The certificate leaves it out"},
    {"ProtectionNotApplied", Severity::kWarning, "a setting asks for a protection that is not in force"},
    {"K3sInputIgnored", Severity::kWarning,
     "a [flag](k3s.md#flags-and-keys), a [variable, a file or an object](k3s.md#variables-files-and-objects) "
     "of k3s has no effect"},
    {"WeakToken", Severity::kWarning, "a join token has fewer than 12 characters"},
    // Servers
    {"NoCluster", Severity::kCritical, "the kubeconfig is missing or unusable"},
    {"APIUnavailable", Severity::kCritical, "the cluster's objects could not be read"},
    {"QuorumLost", Severity::kCritical,
     "half of the servers or more are unreachable. Start them; if they are lost, use "
     "[`--cluster-reset`](recovery.md#recovering-from-a-lost-quorum)"},
    {"QuorumUnhealthy", Severity::kCritical,
     "enough servers run, but half of them or more cannot store writes. Repair them; do not reset the "
     "cluster"},
    {"StoreNotReceived", Severity::kWarning,
     "this server or witness is joining, and the leader has not reached its peer port"},
    {"StoreRebuilding", Severity::kCritical,
     "this server has lost log entries and [gets its store from the leader](damage.md#a-damaged-server). "
     "Without a leader, reset a server that does not have this finding"},
    {"StoreDamaged", Severity::kWarning,
     "store files were set aside in `server/damaged/`; the finding stays until you remove them"},
    {"StateDamaged", Severity::kCritical,
     "a server's [state is damaged](damage.md#a-damaged-state), so it saves no snapshots"},
    {"StateDiffers", Severity::kCritical, "a server's state differs from that of the other servers"},
    {"OnlyWitnessIntact", Severity::kCritical,
     "this server has lost its store, and only the witness answers with an intact one"},
    {"BetterResetSource", Severity::kCritical,
     "the cluster has no leader, and another server has a later or a more complete log. If a reset is "
     "needed, run it there"},
    {"ServerUnreachable", Severity::kCritical, "the other servers cannot reach a server or a witness"},
    {"ServerUnhealthy", Severity::kCritical,
     "one of several servers has a [health condition](servers.md#the-health-of-a-server)"},
    {"ServerFlagsDiffer", Severity::kWarning,
     "a [flag that all servers need](servers.md#flags-that-all-servers-need) differs from the leader's"},
    {"TwoServers", Severity::kWarning,
     "the loss of either server stops all writes. `mk members` and the log warn of it too"},
    {"RemovalHeld", Severity::kWarning,
     "the Nodes of several running servers were [deleted together](servers.md#what-deleting-a-node-does), "
     "and this server stays a member"},
    {"ReleaseSkipped", Severity::kWarning,
     "a node or a server is [more than one release](../upgrade.md#skipping-releases) away from the servers"},
    {"WitnessBehind", Severity::kWarning,
     "a witness runs an earlier release than a server. No Plan upgrades a witness"},
    {"FormerServersRunning", Severity::kCritical,
     "servers from before a reset or a restore run a second cluster. Stop and "
     "[rejoin](recovery.md#rejoining-a-machine) them"},
    {"RunsAsCopy", Severity::kWarning,
     "this cluster is [a trial](../recovery.md#restoring-for-a-trial), or was restored while the original "
     "was running"},
    {"OtherCluster", Severity::kCritical, "the server that this machine joins belongs to another cluster"},
    {"VirtualIPLost", Severity::kCritical,
     "another machine answers for the [virtual IP](../servers.md#a-virtual-ip-for-the-api), or no "
     "network of this server contains it"},
    // Nodes
    {"NotReady", Severity::kCritical, "a node is not Ready, or sends no heartbeat"},
    {"EvictionsSuspended", Severity::kCritical,
     "so many nodes are [unreachable](servers.md#when-nodes-are-unreachable) that their pods are not "
     "replaced"},
    {"OutOfService", Severity::kWarning, "a Ready node has the taint `node.kubernetes.io/out-of-service`"},
    {"SchedulingDisabled", Severity::kWarning, "a node is cordoned"},
    {"DiskPressure", Severity::kCritical, "a node's disk is nearly full, so it evicts pods"},
    {"MemoryPressure", Severity::kWarning, "a node is low on memory, so it evicts pods"},
    {"PIDPressure", Severity::kWarning, "a node is low on process IDs, so it evicts pods"},
    {"LimitsIgnored", Severity::kWarning, "a node's kernel cannot enforce some resource limits of pods"},
    {"ImageImportFailed", Severity::kWarning, "an archive in [`agent/images`](../images.md) is not imported"},
    {"ImageListUnreadable", Severity::kWarning, "a list in [`agent/images`](../images.md) cannot be read"},
    {"ImageListNotPulled", Severity::kWarning,
     "an image of a list in [`agent/images`](../images.md) is not pulled"},
    {"PushedImageMissing", Severity::kWarning,
     "a server lacks a [pushed image](../images.md#pushing-an-image), and cannot copy it from another "
     "server"},
    // The network
    {"PodUnreachable", Severity::kWarning,
     "a node's [network check](network.md#the-network-check) does not reach a pod"},
    {"DNSUnreachable", Severity::kWarning, "that check does not reach the cluster's DNS"},
    {"ServiceUnreachable", Severity::kWarning, "that check does not reach a Service"},
    {"NodeUnreachable", Severity::kWarning, "that check does not reach another node"},
    {"LargePacketsLost", Severity::kWarning, "that check loses large packets between nodes"},
    {"NetworkNotChecked", Severity::kWarning, "a node has not repeated its check for `mk doctor --network`"},
    {"NetworkUnavailable", Severity::kWarning, "a node's network plugin reports a failure"},
    {"SecondNetworkMissing", Severity::kWarning,
     "a pod runs without the [second network](../second-network.md) that it asks for"},
    {"InvalidPodRange", Severity::kWarning, "a node's pod range is not valid in this cluster"},
    {"RangeConflict", Severity::kWarning,
     "a device of this machine has an address in the range of the pods or of the Services, as "
     "NetworkManager's hotspot has with 10.42.0.1"},
    {"PortNotPublished", Severity::kWarning,
     "a rootless node [cannot have a port of the host](installation.md#pods-without-root)"},
    {"HostListenerHidden", Severity::kWarning,
     "a Service [takes the connections](network.md#limiting-the-addresses) of a program on a node"},
    {"PortBlocked", Severity::kNote,
     "the firewall of a node [blocks a published port](network.md#firewalls-and-network-managers)"},
    {"AddressNotPublished", Severity::kWarning,
     "[`publish-addresses`](network.md#limiting-the-addresses) names an interface that has no address, or "
     "excludes an address of the node that a Service or a `hostPort` uses"},
    // Snapshots and backups
    {"SnapshotFailed", Severity::kCritical, "the last scheduled snapshot failed"},
    {"SnapshotOld", Severity::kCritical, "two scheduled times have passed since the newest snapshot"},
    {"SnapshotsNeedPreviousToken", Severity::kWarning,
     "the server token has [changed since the newest snapshot](backup.md#snapshots-in-s3)"},
    {"BucketFailing", Severity::kCritical,
     "snapshots [do not reach the S3 bucket](backup.md#snapshots-in-s3)"},
    {"OtherClustersSnapshots", Severity::kWarning,
     "this cluster was created empty beside the snapshots of another one; see [Recovery](../recovery.md)"},
    {"BackupFailed", Severity::kCritical, "the last [backup](backup.md) failed"},
    {"BackupOld", Severity::kCritical, "two scheduled times have passed since the newest backup"},
    {"BackupMissing", Severity::kCritical, "a backup that the destination had is gone or unreadable"},
    {"BackupCheckFailed", Severity::kCritical, "the backups are damaged, or could not be read back"},
    {"BackupAtRisk", Severity::kWarning,
     "the newest backup was made, but [may not help](backup.md#checks-and-warnings)"},
    {"BackupPruneFailed", Severity::kWarning, "old backups were not deleted"},
    {"BackupDestinationShared", Severity::kWarning,
     "a destination has backups of [a former server or a restored copy](recovery.md#an-old-server-returns)"},
    {"BackupPasswordNotSaved", Severity::kWarning, "only the servers have the password of the backups"},
    {"VolumeBackupFailed", Severity::kCritical, "the last backup failed for one claim"},
    {"VolumeBackupInconsistent", Severity::kWarning, "the newest backup of a claim is not of one instant"},
    {"VolumeNotSaved", Severity::kWarning,
     "a place with data is [neither saved nor opted out](backup.md#which-places-are-saved)"},
    {"DataOnOneNode", Severity::kWarning,
     "a workload keeps data in [a directory of a node](storage.md#places), and may run on another"},
    {"RestoreWaiting", Severity::kWarning,
     "a [restore](storage.md#volume-operations) fails, and is repeated"},
    // Volumes
    {"ClaimUnbound", Severity::kWarning, "a claim has no volume"},
    {"ClassNotMirrored", Severity::kWarning, "the StorageClass `mirrored` gives volumes with one copy"},
    {"ClaimLost", Severity::kCritical, "the PersistentVolume of a claim is gone"},
    {"VolumeFull", Severity::kCritical,
     "a volume has no free inode, or at most 2 % and 64 MiB free. NFS volumes are not measured"},
    {"VolumeDataMissing", Severity::kCritical,
     "the directory of a local volume is missing; see [Recovery](../recovery.md)"},
    {"VolumeNodeUnavailable", Severity::kCritical,
     "the only copy of a volume is on a node that is gone or not Ready"},
    {"VolumeWithheld", Severity::kWarning,
     "[a new machine has the name](recovery.md#a-new-machine-has-an-old-name) of the volume's node"},
    {"VolumeLeftOver", Severity::kWarning, "a node keeps the data of volumes that no longer exist"},
    {"VolumeRestoring", Severity::kWarning,
     "new pods wait while a volume is [restored or moved](storage.md#volume-operations)"},
    {"MoveWaiting", Severity::kWarning, "a [move](storage.md#volume-operations) of a volume cannot continue"},
    {"MirrorDegraded", Severity::kCritical,
     "only one replica of a [mirrored volume](mirrored-volumes.md) is current"},
    {"MirrorUnavailable", Severity::kCritical, "no replica of a mirrored volume can be mounted"},
    {"MirrorDiffers", Severity::kCritical, "the replicas of a mirrored volume differ"},
    {"MirrorRepaired", Severity::kWarning,
     "mk has replaced blocks of a replica, so a disk has lost or changed data"},
    {"MirrorProblem", Severity::kWarning, "a replica or the record of a mirrored volume has another problem"},
    {"MirrorLeftOver", Severity::kWarning, "a node keeps a replica that its mirrored volume no longer has"},
    {"MirrorPodStranded", Severity::kWarning,
     "a pod waits, because it cannot run on the node that can mount its mirrored volume. The finding names "
     "the cause: a `nodeName`, a selector, a taint, another volume or a DaemonSet"},
    {"MirrorNoFailover", Severity::kWarning,
     "for such a cause, a pod could not run on the node of its volume's other replica, or the volume gets no "
     "second replica"},
    {"LonghornMisconfigured", Severity::kWarning, "Longhorn does not know the kubelet's directory"},
    // Pods and workloads
    {"Unschedulable", Severity::kWarning, "no node takes a pod"},
    {"ImagePullBackOff", Severity::kWarning, "a container's image cannot be pulled"},
    {"ContainerNotStarted", Severity::kWarning,
     "a container lacks a volume, its configuration, its program or its sandbox"},
    {"PodInitializing", Severity::kWarning, "an init container has run for more than two minutes"},
    {"CrashLoopBackOff", Severity::kWarning, "a container keeps ending, or keeps being killed"},
    {"ContainersNotReady", Severity::kWarning, "a container runs and does not become ready"},
    {"ReadinessGatesNotReady", Severity::kWarning, "a pod waits for a readiness gate"},
    {"PodFailed", Severity::kWarning,
     "a pod without a controller has failed, or a pod was evicted for exceeding its own limit"},
    {"NodeNotReady", Severity::kWarning, "a pod is on a node that is not Ready"},
    {"SecretOutdated", Severity::kNote,
     "a Secret has changed since a container started, whose variables keep the earlier values"},
    {"SubPathOutdated", Severity::kNote,
     "a ConfigMap has changed since a container mounted one of its keys with `subPath`, which gets no "
     "updates"},
    {"FailedCreate", Severity::kWarning, "the API refuses the pods of a workload"},
    {"DeploymentPaused", Severity::kWarning, "a Deployment is paused, and no pod has its template"},
    {"RolloutStalled", Severity::kWarning, "a Deployment has exceeded its progress deadline"},
    {"JobFailed", Severity::kWarning, "a Job, or the newest Job of a CronJob, has failed"},
    {"SuspendedByRestore", Severity::kWarning,
     "a Job or a pod [may have done its work](recovery.md#work-that-may-have-been-done) after the backup, "
     "and waits for you"},
    {"CronJobBlocked", Severity::kWarning,
     "a Job without a deadline has kept its CronJob from starting another one for 12 hours"},
    {"AutoscalerFailed", Severity::kWarning,
     "a HorizontalPodAutoscaler cannot read its metrics or scale its target"},
    {"InsufficientPods", Severity::kWarning, "a PodDisruptionBudget cannot be met, or blocks a drain"},
    {"HelmFailed", Severity::kWarning, "[Helm fails](workloads.md#when-helm-fails) for a HelmChart"},
    // Services and routes
    {"NoEndpoints", Severity::kWarning,
     "a Service has no ready pod. It is a note if the workload is scaled to zero, or if no pod has the role "
     "that the Service selects"},
    {"TargetPortClosed", Severity::kWarning, "the pod of a Service does not listen on the target port"},
    {"BlockedByPolicy", Severity::kWarning, "no NetworkPolicy admits the target port of a Service"},
    {"NoExternalAddress", Severity::kWarning, "a LoadBalancer Service has no address"},
    {"RequestedAddressMissing", Severity::kWarning,
     "no node has the [address that a LoadBalancer Service "
     "requests](../ingress.md#load-balancers)"},
    {"FrontendReserved", Severity::kWarning,
     "a Service asks for [a port or an address of the cluster itself](network.md#load-balancers)"},
    {"BrokenReference", Severity::kWarning,
     "an Ingress or a route names a Service, a port or a Secret that does not exist"},
    {"NotServed", Severity::kWarning, "no gateway serves an Ingress, a route or a part of it"},
    {"CertificateFailed", Severity::kWarning, "the certificate of an Ingress cannot be ordered"},
    {"ProtectionNotEnforced", Severity::kWarning,
     "the gateway cannot enforce a protection, so the route answers 403"},
    {"IsolationNotEnforced", Severity::kWarning,
     "a route is served only because the isolation of namespaces is not enforced"},
    {"PortUnavailable", Severity::kWarning,
     "another program, a pod or a LoadBalancer Service has a port of the gateway"},
    {"LocalNameConflict", Severity::kWarning,
     "another device on the local network has a [`.local` name](dns.md#conflicts) of the cluster"},
    {"BackendFailed", Severity::kWarning, "the gateway cannot reach the backend of a route"},
    {"AuthServerFailed", Severity::kWarning, "the gateway cannot ask the authentication server of a route"},
    {"ErrorPageFailed", Severity::kWarning, "the gateway cannot get the error page of a route"},
    // Other objects
    {"AnnotationIgnored", Severity::kNote,
     "an annotation [has no effect](configuration.md#what-has-no-effect), because the gateway does not "
     "support it or its add-on is not installed"},
    {"FieldIgnored", Severity::kNote, "a field of an object, or the whole object, has no effect"},
    {"WebhookUnavailable", Severity::kWarning,
     "the Service of an admission webhook that fails closed is missing or has no ready pod"},
    {"APIServiceUnavailable", Severity::kWarning, "an aggregated API server does not answer"},
    {"ApprovalPending", Severity::kWarning, "a certificate request has waited for more than a minute"},
    {"Terminating", Severity::kWarning, "a finalizer or a node blocks a deletion"},
    {"LimitExceeded", Severity::kWarning,
     "a namespace has used its [share](bounds.md#the-share-of-a-namespace), and its newest objects are left "
     "out"},
    {"ManifestObjectsKept", Severity::kWarning,
     "mk [keeps](workloads.md#manifests-in-a-folder) an object that the manifests have lost, or a live value "
     "that differs from them"},
    {"RevisionNotApplied", Severity::kWarning,
     "a revision of the [source](../many-sites.md) is invalid, or its images cannot be pulled"},
    {"RevisionNotReady", Severity::kWarning,
     "the workloads of a new revision have not become ready within two minutes"},
    {"RevisionHeld", Severity::kNote, "`mk source hold` or a restore keeps the site at one revision"},
    {"SiteValuesDiffer", Severity::kWarning, "a server has other values of the site than those in force"},
    {"FailingCondition", Severity::kWarning, "an object of another kind has a failing condition"},
    {"RepeatedWarning", Severity::kWarning, "a warning event keeps repeating"},
    {"Affected", Severity::kNote, "a consequence of another finding, which is shown only below that finding"},
    // Warnings ahead, and alerts
    {"DiskFillingUp", Severity::kWarning,
     "at its [present rate](alerts.md#warnings-ahead), the disk of a data directory is full within a week"},
    {"CertificateMismatch", Severity::kWarning,
     "the certificate of an Ingress is not valid for one of its TLS hosts"},
    {"CertificateExpiring", Severity::kWarning,
     "the certificate of an Ingress is [not being renewed](alerts.md#warnings-ahead)"},
    {"CertificateExpired", Severity::kCritical, "the certificate of an Ingress has expired"},
    {"AlertDeliveryFailed", Severity::kWarning,
     "a [receiver of alerts](../alerts.md) or the heartbeat URL does not accept mk's requests"},
    // Work that mk retries
    {"ReconcileFailed", Severity::kWarning, "a controller cannot reconcile an object"},
    {"ManifestFailed", Severity::kWarning,
     "a file of the manifest directory or the source cannot be applied"},
    {"SourceUnreachable", Severity::kWarning, "the source of the manifests cannot be polled"},
    {"AuditFailed", Severity::kWarning, "audit events cannot be written"},
    {"CompactionFailed", Severity::kWarning, "the store cannot be compacted"},
    {"EncryptionFailed", Severity::kWarning, "objects cannot be rewritten with a new encryption key"},
    {"IssuerUnreachable", Severity::kWarning, "the keys of the OIDC issuer cannot be fetched"},
    {"CertificateRenewalFailed", Severity::kCritical, "a certificate of the cluster cannot be renewed"},
    {"RevocationFailed", Severity::kWarning, "the removals from before a restore cannot be repeated"},
    {"RevocationNotRecorded", Severity::kWarning, "a server cannot record which credentials are revoked"},
    {"JoinFailed", Severity::kWarning, "a machine cannot join"},
    {"ServersUnreachable", Severity::kCritical, "an agent reaches no server"},
    {"NodeRegistrationFailed", Severity::kWarning, "a node cannot register"},
    {"HeartbeatFailed", Severity::kWarning, "a node cannot write its status or renew its lease"},
    {"NodeStateNotSaved", Severity::kWarning,
     "a node cannot save the state with which it starts without a server"},
    {"PodNetworkFailed", Severity::kWarning, "a node cannot set up or repair its pod network"},
    {"ServiceRulesFailed", Severity::kWarning, "a node cannot update its Service rules"},
    {"NetworkPoliciesNotEnforced", Severity::kWarning, "a node cannot enforce NetworkPolicies"},
    {"UnsupportedDNSConfiguration", Severity::kNote,
     "mk's DNS ignores a part of the ConfigMap [`coredns-custom`](../network.md#dns)"},
    {"DNSFailed", Severity::kWarning, "the DNS process cannot be restarted"},
    {"LocalNameNotAnnounced", Severity::kWarning,
     "a Service does not get the [local name](../ingress.md#local-names) that it asks for"},
    {"LocalNameNotUsed", Severity::kNote,
     "mk has looked up a registry, a server or a receiver by a name that [a cluster "
     "announces](dns.md#names-that-mk-looks-up-itself)"},
    {"MulticastDNSFailed", Severity::kWarning, "a node cannot answer multicast DNS"},
    {"GatewayFailed", Severity::kWarning, "the gateway cannot serve, or cannot publish its endpoints"},
    {"CgroupsFailed", Severity::kWarning, "the cgroups of pods cannot be updated"},
    {"PodStatusFailed", Severity::kWarning, "the status of a pod cannot be written"},
    {"StaticPodFailed", Severity::kWarning, "the mirror pod of a static pod cannot be created"},
    {"PodCleanupFailed", Severity::kWarning, "the sandbox or the files of a pod cannot be removed"},
    {"DeviceCleanupFailed", Severity::kWarning, "the ResourceSlices of a removed driver cannot be deleted"},
    {"VolumeUpdateFailed", Severity::kWarning, "the volumes of a pod cannot be updated"},
    {"VolumeCleanupFailed", Severity::kWarning, "a CSI volume cannot be unstaged"},
    {"LocalVolumeFailed", Severity::kWarning, "a node cannot maintain its local volumes"},
    {"TrashFailed", Severity::kWarning, "a node cannot empty its trash of volumes"},
};

// A row of the table.
class FindingReason {
 public:
  // A literal that the table lacks does not compile.
  consteval FindingReason(const char* name) : FindingReason(row_named(name)) {}  // NOLINT(*-explicit-*)
  static std::optional<FindingReason> find(std::string_view name);

  constexpr std::string_view name() const { return name_; }
  constexpr Severity severity() const { return severity_; }

 private:
  constexpr explicit FindingReason(const FindingReasonRow& row) : name_(row.name), severity_(row.severity) {}

  static constexpr const FindingReasonRow& row_named(std::string_view name) {
    std::size_t index = 0;
    while (kFindingReasons[index].name != name) ++index;
    return kFindingReasons[index];
  }

  std::string_view name_;
  Severity severity_;
};

// For a reason that arrives as text from another part of mk. One that the table lacks is cited beside
// `fallback`. A tenant's text must not choose a row, so it belongs in Finding::cited_reason instead.
Finding finding_with_reported_reason(std::string subject, std::string_view reported,
                                     const FindingReason& fallback, std::string text, Advice advice = {});

}  // namespace mk
