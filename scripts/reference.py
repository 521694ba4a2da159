#!/usr/bin/env python3
"""Generates docs/reference/labels-and-metrics.md: mk's own labels, annotations, metrics, images and exit codes, and
docs/reference/reasons.md: the reasons of findings. docs/development/keys.md has the keys that users do not set.

  scripts/reference.py            writes the pages
  scripts/reference.py --check    exits with 1 if a page is out of date

Names, metric types and values come from the C++ source, and descriptions from the tables below. A name that has no
description, or a description whose name has left the source, is an error.
"""

import argparse
import re
import sys
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PAGES = ROOT / "docs"

# Each key has its place and its meaning.
USER_KEYS = {
    "manifests.mk.io/run-": ("finalizer of a Job or a Pod", "mk has not yet recorded that this text of a manifest has run"),
    "mk.io/adopted": ("HelmChart annotation", "k3s installed it, and [no Job runs](k3s.md#helmcharts) until it changes"),
    "mk.io/aliases": ("Service annotation", "up to 32 further DNS names in its namespace, separated by commas"),
    "mk.io/as-docker": ("pod annotation", "[settings of Docker](compose.md#the-annotation-mkioas-docker) that a pod cannot have"),
    "mk.io/awaits-adoption": ("claim annotation", "a directory; the claim gets no volume until `mk volume adopt`"),
    "mk.io/backup": ("annotation of a claim, a PersistentVolume, a class, a workload or a namespace",
                     "`false` or `except PATH` [opts out](backup.md#which-places-are-saved) of backups, and `true` includes"),
    "mk.io/backup-node": ("PersistentVolume label", "the node that backs up this `local` or `hostPath` volume"),
    "mk.io/default-time-zone": ("CronJob annotation", "`Local` or `UTC`: the [default time zone](workloads.md#cronjobs)"),
    "mk.io/source": ("Secret type", "which revision of the [source](workloads.md#sources) is in force"),
    "mk.io/source-revision": ("Secret type", "the files of one revision of the source"),
    "mk.io/skip-runs-until": ("CronJob annotation", "the time of a restore, until which it does not catch up on runs"),
    "mk.io/suspended-by-restore": ("Job annotation, and scheduling gate of a pod",
                                   "its work [may have been done](recovery.md#work-that-may-have-been-done)"),
    "mk.io/ignore-annotations": ("Ingress annotation", "annotations that the [ingress controller](../ingress.md) may ignore"),
    "mk.io/local-name": ("annotation of a LoadBalancer Service", "its [names on the local network](../ingress.md#local-names)"),
    "mk.io/offline-secrets": ("annotation of the Namespace `kube-system`",
                              "`true` lets nodes [save Secrets](nodes.md#a-node-starts-without-a-server)"),
    "mk.io/unreadable": ("annotation of a placeholder",
                         "why [a stored object cannot be read](findings.md#an-object-cannot-be-read)"),
    "mk.io/replace-pods-after": ("Node label",
                                 "a duration or `never`: when an [unreachable node](nodes.md#unreachable-nodes) "
                                 "loses pods"),
}
MANAGED_KEYS = {
    "compose.mk.io/docker": ("claim annotation", "the state of Docker's data when it was copied or left behind"),
    "compose.mk.io/origin": ("workload annotation", "the machine and the directory of the last `mk compose up`"),
    "compose.mk.io/project": ("label", "the Compose project"),
    "compose.mk.io/revision": ("pod annotation", "a digest that changes when the service must restart"),
    "compose.mk.io/service": ("label", "the Compose service"),
    "compose.mk.io/source": ("claim annotation", "its Docker volume or its bind mount"),
    "mk.io/create-directory": ("PersistentVolume annotation", "the node creates the directory before a pod needs it"),
    "mk.io/image-healthcheck": ("command of a readiness probe", "the image's `HEALTHCHECK`"),
    "mk.io/readiness-command": ("runtime annotation of a container", "the expanded command of its readiness probe"),
    "mk.io/acme": ("Secret label", "`certificate`: the gateway serves and renews this [certificate](gateway.md#lets-encrypt)"),
    "mk.io/acme-server": ("Secret annotation", "the ACME server that issued the certificate"),
    "mk.io/backup-record": ("ConfigMap label",
                            "the [record of a backup destination](../../src/backup/README.md#what-the-cluster-records)"),
    "mk.io/backup-request": ("Lease annotation", "another server asks the holder to interrupt its backup, or to cancel it"),
    "mk.io/certificate-expiry": ("`extra` of a SubjectAccessReview", "identifies a certificate, to detect a removed node"),
    "mk.io/exclusive-cpus": ("runtime annotation of a container", "its exclusive CPUs"),
    "mk.io/former-pod-networks": ("Node annotation", "the pod ranges that the machine had before; it gets those that are free"),
    "mk.io/kubeconfig": ("label of a Secret, a service account and a binding", "their [credential](../remote-access.md)"),
    "mk.io/local-names": ("annotation of the gateway's EndpointSlices", "each host that ends in `.local`, with its Service"),
    "mk.io/mdns": ("annotation of the Service `kubernetes`", "`true`: nodes with `--mdns auto` announce local names"),
    "mk.io/holds-backups": ("PersistentVolume annotation", "a backup has found its destination in the volume's directory"),
    "mk.io/ephemeral": ("PersistentVolume annotation", "the uid of its ephemeral claim, whose data the trash does not keep"),
    "mk.io/holds-server-files": ("PersistentVolume annotation", "a directory of its node's server that lies in the volume"),
    "mk.io/last-backup": ("PersistentVolume annotation", "the time of its newest backup"),
    "mk.io/offered-backup": ("PersistentVolume annotation",
                             "the time of a backup that the restore of its node or site has not put in its place"),
    "mk.io/not-saved": ("PersistentVolume annotation", "why the newest backup has not saved it"),
    "mk.io/former-node": ("PersistentVolume annotation", "the source of its last move, which may read it"),
    "mk.io/move-from": ("PersistentVolume annotation",
                        "the node that it is [moving](../storage.md#moving-a-volume) from, or was on before a restore"),
    "mk.io/move-to": ("PersistentVolume annotation", "the node that it is moving to"),
    "mk.io/restored-from": ("Namespace annotation", "the uid of the namespace from whose backup it was created"),
    "mk.io/restoring-backup": ("Namespace annotation", "a restore or an undelete has created it, and it has no workload yet"),
    "mk.io/inert-copy": ("annotation of a Namespace, a Service or a workload",
                         "it is part of an [inert copy](restoring-objects.md#copies)"),
    "mk.io/former-addresses": ("Service annotation", "the addresses of the pool that it had before its restore"),
    "mk.io/awaits-owners": ("annotation of any object",
                            "its former uid, until a [restore](restoring-objects.md) has given it its owners"),
    "mk.io/undeleted": ("PersistentVolume annotation", "the claim and the time of the data that an undelete gave it"),
    "mk.io/operation": ("PersistentVolume annotation",
                        "the [VolumeOperation](storage.md#volume-operations) that holds it; also the finalizer of that object"),
    "mk.io/requested-in-cluster": ("PersistentVolume annotation", "the cluster id of an operation that v1.37.3+mk.3 has begun"),
    "mk.io/restore": ("PersistentVolume annotation",
                      "`replace`, `if-missing` or `move`: pods wait for its data, and its node and path may change"),
    "mk.io/restore-from": ("PersistentVolume annotation", "the snapshot of an operation that v1.37.3+mk.3 has begun"),
    "mk.io/local-path": ("PersistentVolume finalizer", "the node has not removed the volume's directory yet"),
    "mk.io/local-path-folder": ("Node annotation", "the base directory of local-path volumes"),
    "mk.io/local-path-data": ("PersistentVolume annotation",
                              "`present` or `missing`, as the node has found the directory; set `start-empty` to accept a loss"),
    "mk.io/adopted": ("PersistentVolume annotation", "the directory that `mk volume adopt` has made it of"),
    "mk.io/awaited-mounts": ("PersistentVolume annotation",
                             "the file systems inside it that a restore could not bring back; remove it to start without them"),
    "mk.io/namespace-uid": ("PersistentVolume annotation", "the namespace whose claims may get its retained directory"),
    "host-path.mk.io/": ("Node annotation", "followed by a digest: a machine's id, and a `hostPath` that a pod has written to, "
                         "or with `-read` has only read. `-target` has the path that its links lead to"),
    "withheld.mk.io/": ("PersistentVolume annotation",
                        "followed by a node's name: another machine has taken that name; remove it to hand the volume over"),
    "mk.io/trash-retention": ("PersistentVolume annotation", "how long its data stays in the trash, such as `12h` or `0`"),
    "mk.io/local-path-keep": ("PersistentVolume annotation", "the node sets the directory aside instead of deleting it"),
    "mk.io/local-path-leftovers": ("Node annotation", "directories of the node that belong to no PersistentVolume"),
    "mk.io/local-path-node": ("PersistentVolume label", "the node that has the volume's directory"),
    "mk.io/local-path-quota": ("PersistentVolume annotation", "a project quota holds the volume to its capacity"),
    "mk.io/mirror": ("PersistentVolume annotation and finalizer",
                     "the [record](../../src/mirror/README.md#the-record) "
                     "of a mirrored volume; its nodes have not removed it yet"),
    "mk.io/mirror-keep": ("PersistentVolume annotation", "the choice of `mk volume verify --keep`, for one difference"),
    "mk.io/mirror-lineage": ("PersistentVolume annotation",
                             "changes with each [restore or reset](../../src/mirror/README.md#after-a-restored-snapshot) "
                             "of the store"),
    "mk.io/mirror-node-0": ("PersistentVolume label", "the node of a mirrored volume's first replica"),
    "mk.io/mirror-node-1": ("PersistentVolume label", "the node of its second replica"),
    "mk.io/mirror-fence": ("PersistentVolume annotation", "a primary that is not Ready, from which its peer is to take over"),
    "mk.io/mirror-size": ("PersistentVolume annotation", "a requested size in bytes, until both nodes have room for it"),
    "mk.io/mirror-verify": ("PersistentVolume annotation",
                            "a new value starts [a comparison](../../src/mirror/README.md#rates-and-saved-blocks) "
                            "of the replicas"),
    "mk.io/mirrored": ("StorageClass provisioner", "creates [mirrored volumes](../mirrored-volumes.md)"),
    "mk.io/mirrored-volumes": ("Node label", "`true`: the node has DRBD and its tools"),
    "mk.io/node": ("audit annotation", "the node name in a join request"),
    "mk.io/node-password": ("Secret type", "binds a node name to its machine"),
    "mk.io/bridge-address": ("annotation of the gateway's EndpointSlices", "the gateway's address in the pod network"),
    "mk.io/proxy-protocol": ("annotation of the gateway's EndpointSlices", "the setting `proxy-protocol`, for relays"),
    "mk.io/closed-ports": ("annotation of the gateway's EndpointSlices", "the ports that only the cluster may use, for relays"),
    "mk.io/wanted-ports": ("annotation of the gateway's EndpointSlices", "the ports that spare ones replace, for relays"),
    "mk.io/entry-points": ("annotation of the Service `mk-gateway`", "the ports that the gateway has added for entry points"),
    "mk.io/web-port-owners": ("annotation of the gateway's EndpointSlices",
                              "while hosts are reserved, the namespaces whose load balancers may take ports 80 and 443"),
    "mk.io/other-addresses": ("Node annotation", "the machine's further addresses, which a LoadBalancer Service may request"),
    "mk.io/pool-only": ("Service annotation", "a LoadBalancer gets an address of the pool or none, never those of the nodes"),
    "mk.io/gateway-findings": ("annotation of the gateway's EndpointSlices", "the routes with problems, for `mk doctor`"),
    "mk.io/job-spec-hash": ("annotation of a HelmChart's Job", "shows whether an unfinished Job is the one that mk would make"),
    "mk.io/namespace-isolation": ("annotation of the IngressClass `mk`", "the default of the setting `namespace-isolation`"),
    "mk.io/peer-ports": ("annotation of the EndpointSlice `kubernetes`", "the servers' peer ports"),
    "mk.io/pod-network": ("Node annotation; label of the EndpointSlice `kubernetes`", "the backend of the pod network"),
    "mk.io/pod-priority": ("runtime annotation", "the pod's priority, for the order of a shutdown"),
    "mk.io/pre-stop": ("runtime annotation", "what a shutdown needs to run the `preStop` hook"),
    "mk.io/sidecar-position": ("runtime annotation", "a sidecar's position, for the order of a shutdown"),
    "mk.io/built-in": ("RuntimeClass label", "mk created it, and you can [replace it](devices.md#runtimes)"),
    "mk.io/devices": ("runtime annotation of a container", "the [devices](devices.md#unplugging) that it was created with"),
    "mk.io/always-pull-images": ("label of the EndpointSlice `kubernetes`", "the admission plugin AlwaysPullImages is enabled"),
    "mk.io/runs-as-copy": ("label of the EndpointSlice `kubernetes`", "the cluster is a trial, so agents confine their pods"),
    "mk.io/embedded-registry": ("label of the EndpointSlice `kubernetes`", "the nodes share their images"),
    "mk.io/disable-kube-proxy": ("label of the EndpointSlice `kubernetes`", "another program implements Services"),
    "mk.io/flannel-external-ip": ("Node annotation; label of the EndpointSlice `kubernetes`",
                                  "tunnels use external addresses; a server with it can relay"),
    "mk.io/simulated": ("Node label", "a [simulated node](installation.md#simulated-nodes) of `mk run`"),
    "mk.io/check-network": ("Node annotation", "any new value makes the node repeat its network check; the node then removes it"),
    "mk.io/unapplied-protections": ("Node annotation", "security settings of the node that are not in force"),
    "mk.io/vtep-mac": ("Node annotation", "the MAC address of the node's VXLAN device"),
    "mk.io/wireguard-public-key": ("Node annotation", "the node's WireGuard public key"),
    "upgrade.mk.io/cordoned": ("Node annotation", "the Plan that has cordoned the node, and when"),
    "upgrade.mk.io/download": ("Node annotation", "the Plan whose release the node must download before it is cordoned"),
    "upgrade.mk.io/downloaded": ("Node annotation", "the node has downloaded and verified that release"),
    "upgrade.mk.io/failed": ("Node annotation", "the Plan whose drain or upgrade of the node has failed, and the cause"),
    "upgrade.mk.io/plan": ("Node annotation", "the Plan that the node must apply now"),
}
METRICS = {
    "mk_allocations_total": "allocations of memory; only development builds have it, for the test of growth",
    "mk_contained_faults_total": "[internal errors](findings.md#internal-errors) by `component`",
    "mk_gateway_request_duration_seconds": "duration of requests by `route`, at the [gateway's port](gateway.md#settings)",
    "mk_gateway_requests_total": "requests by `route` and `code`, at the same port",
    "mk_problems": "[lasting problems](findings.md) "
                   "of this process by `reason`",
    "mk_memory_limit_bytes": "the server's [memory limit](bounds.md#the-memory-limit)",
    "mk_memory_refused_requests_total": "requests rejected for lack of memory",
    "mk_memory_reserved_bytes": "memory reserved by large requests in progress",
    "mk_memory_used_bytes": "memory that counts towards the limit",
    "mk_mirror_copy_current": "1 if the node's replica of a mirrored `persistentvolume` is current; the kubelet's port has it",
    "mk_mirror_in_sync": "1 if every write to that volume reaches both replicas, and no difference between them is known",
    "mk_mirror_out_of_sync_bytes": "what a resynchronization of that volume has yet to copy",
    "mk_process_written_bytes_total": "bytes that the process wrote to disk",
    "mk_raft_applied_index": "the last log entry that this server applied",
    "mk_raft_committed_index": "the last log entry that a quorum stored",
    "mk_raft_is_leader": "1 if this server is the leader",
    "mk_raft_leader_changes_total": "leader changes that this server observed",
    "mk_raft_peer_differs": "1 for each `server` that exited because its state diverged",
    "mk_raft_peer_lag_entries": "log entries that each `server` has not stored yet; only the leader reports it",
    "mk_raft_proposals_total": "log entries that this server proposed; one entry can hold many commits",
    "mk_backup_failing": "1 if the last [backup](backup.md), its pruning or the last check has failed",
    "mk_backup_timestamp_seconds": "the time of the newest backup",
    "mk_backup_volume_consistent": "1 if the newest backup of a volume is of one instant",
    "mk_backup_volume_timestamp_seconds": "the time of the newest backup of a volume; 0 if it has none",
    "mk_raft_term": "the current Raft term",
    "mk_snapshot_s3_failing": "1 while snapshots [do not reach the bucket](backup.md#snapshots-in-s3); "
                              "only with `--s3`",
    "mk_storage_fsync_total": "syncs of the datastore's files, by `class`",
    "mk_storage_written_bytes_total": "bytes that the datastore wrote to its log, state and snapshots, by `class`",
    "mk_store_commits_total": "commits, by `durability`; `lazy` ones (heartbeats, Events) are acknowledged before the sync",
}

TEMPLATE = """\
# Labels, metrics and exit codes

<!-- Generated by scripts/reference.py; do not edit. -->

[Configuration](configuration.md) lists the flags, and [Commands](commands.md) the commands.
`kubectl explain` describes mk's own kinds:
Plan, VolumeOperation, NamespaceRestore and PushedImage.
A page for contributors lists [the keys that mk manages](../development/keys.md).

## Labels and annotations that you can set

{user_keys}

## Metrics

These metrics supplement [those with Kubernetes' names](../alerts.md#prometheus).

{metrics}

## Images

The only image that mk itself chooses is `{helm_image}`, for
[HelmChart objects](../workloads.md#charts-as-objects).

## Exit codes

| code | meaning | systemd restarts the service |
|---|---|---|
| 0 | success | yes |
| {failed} | the command failed, or `mk check`, `mk doctor` or `mk certificate check` found a problem | yes |
| 2 | the command line or the configuration is invalid | no |
| {bad_setting} | an invalid setting prevented the start; without systemd the code is {failed} | no |

`mk kubectl` uses the exit codes of kubectl.
"""

REASONS_HEAD = """\
# Reasons of findings

<!-- Generated by scripts/reference.py from include/mk/base/finding_reasons.h; do not edit. -->

Each [finding](findings.md) has one of these reasons. If an object's status or event has a reason of its own, such as
`ErrImagePull`, `mk doctor` shows that one, and `-o json` has the one from this page as `generalReason`.
"""


def read_sources() -> str:
    paths = [path for folder in ("src", "include") for suffix in ("cc", "h") for path in (ROOT / folder).rglob("*." + suffix)]
    product = [path for path in sorted(paths) if not re.search(r"_(test|fuzz)$|^test_", path.stem)]
    return "\n".join(path.read_text(encoding="utf-8") for path in product)


def find_metric_types(source: str) -> dict[str, str]:
    kind = r'",\s*"(counter|gauge|histogram)"'
    types = dict(re.findall(r'"(mk_\w+)' + kind, source))
    # The memory budget adds the prefix when it prints its metrics.
    budget = (ROOT / "src/apiserver/budget/memory_budget.cc").read_text(encoding="utf-8")
    return types | {"mk_memory_" + name: value for name, value in re.findall(r'add\("(\w+)' + kind, budget)}


def find_value(source: str, pattern: str) -> str:
    values: set[str] = set(re.findall(pattern, source))
    if len(values) != 1:
        raise SystemExit(f"reference: expected one value for {pattern} in the source, found {sorted(values)}")
    return values.pop()


def require_descriptions(found: set[str], described: set[str]) -> None:
    problems = [f"reference: describe {name} in scripts/reference.py" for name in sorted(found - described)]
    problems += [f"reference: {name} is no longer in the source; remove its description" for name in sorted(described - found)]
    if problems:
        raise SystemExit("\n".join(problems))


def table(header: tuple[str, ...], rows: Iterable[tuple[str, ...]]) -> str:
    lines = [f"| `{name}` | {' | '.join(cells)} |" for name, *cells in sorted(rows)]
    return "\n".join([f"| {' | '.join(header)} |", "|" + "---|" * len(header), *lines])


def key_table(keys: dict[str, tuple[str, str]]) -> str:
    return table(("key", "place", "meaning"), ((name, *cells) for name, cells in keys.items()))


def render(source: str) -> str:
    keys = set(re.findall(r'"((?:[a-z]+\.)?mk\.io/(?!v\d)[a-z0-9-]+|(?:withheld|host-path)\.mk\.io/)"', source))
    types = find_metric_types(source)
    require_descriptions(keys | set(types), {*USER_KEYS, *MANAGED_KEYS, *METRICS})
    return TEMPLATE.format(
        user_keys=key_table(USER_KEYS),
        metrics=table(("name", "type", "meaning"), ((name, types[name], text) for name, text in METRICS.items())),
        helm_image=find_value(source, r'"(rancher/klipper-helm:[^"]+)"'),
        failed=find_value(source, r"constexpr int kFailed = (\d+);"),
        bad_setting=find_value(source, r"constexpr int kBadSetting = (\d+);"))


def render_managed_keys() -> str:
    keys = re.sub(r"\]\((?!\.\./)", "](../reference/", key_table(MANAGED_KEYS))
    return f"# Keys that mk manages\n\n<!-- Generated by scripts/reference.py; do not edit. -->\n\n{keys}\n"


def render_reasons(source: str) -> str:
    header = (ROOT / "include/mk/base/finding_reasons.h").read_text(encoding="utf-8")
    rows = header.partition("kFindingReasons[] = {")[2].partition("\n};")[0]
    lines, names = [REASONS_HEAD.rstrip()], set()
    for heading, name, severity, literals in re.findall(r'// (.*)|\{"(\w+)",\s*Severity::k(\w+),((?:\s*"[^"]*")+)\}', rows):
        if heading:
            lines += ["", "## " + heading, "", "| reason | severity | meaning |", "|---|---|---|"]
        else:
            names.add(name)
            meaning = "".join(literals.split('"')[1::2])
            lines.append(f"| `{name}` | {severity.lower()} | {meaning} |")
    # The compiler checks all other reasons.
    if unknown := set(re.findall(r'RetriedWork \w+[({]"\w+",\s*"(\w+)"', source)) - names:
        raise SystemExit(f"reference: add {', '.join(sorted(unknown))} to include/mk/base/finding_reasons.h")
    return "\n".join(lines) + "\n"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--check", action="store_true", help="compare the pages instead of writing them")
    check = parser.parse_args().check
    source = read_sources()
    for name, text in (("reference/labels-and-metrics.md", render(source)), ("reference/reasons.md", render_reasons(source)),
                       ("development/keys.md", render_managed_keys())):
        page = PAGES / name
        if not check:
            page.write_text(text, encoding="utf-8")
        elif not page.exists() or page.read_text(encoding="utf-8") != text:
            print(f"reference: docs/{name} is out of date; run scripts/reference.py", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
