"""Compares a host with its earlier state. It asks the kernel, and never mk."""

import hashlib
import json
import os
import re
import stat

from lab.disposable_root import SOURCE, mounts_of
from strings.values import MARK

UID, CONTAINER = "[0-9a-f-]{36}", "[0-9a-f]{64}"
# A new entry of these names belongs to a pod or a claim of the tenant. It must go when they do.
OWN = re.compile(rf"/data/(agent/(pods/{UID}|containers/{CONTAINER}|log/pods/tenant_[\w.-]+_{UID}|run/pods/{UID}-\d+"
                 rf"|run/runc/{CONTAINER}|(local-path(-places)?|trash/claims)/pvc-{UID})"
                 rf"|storage/pvc-{UID}_tenant_[\w.-]+)(/|$)"
                 rf"|^/run/mk/agent-\w+/(pods/{UID}-\d+|runc/{CONTAINER})(/|$)")
# mk rewrites these files, so only their modes and owners count.
REWRITTEN = re.compile(r"/mk\.log$|/data/(server/db/[\w.-]+"
                       r"|agent/(offline/state|history/record|network/ipam\.json|images/index/[\w.]+))$")
# These come and go.
TRANSIENT = re.compile(r"/data/server/db/(log/([0-9a-f]+\.log|spare-\d+)|checkpoint\.db)$"
                       r"|/data/agent/history/record\.tmp-\w+$|^/run/mk/health-\w+/[a-z-]+$|^/run/mount/utab")
# The rules, links and routes that a pod, a Service, a policy or a node adds for itself.
OWN_NETWORK = re.compile(r"iptables \w+ (:|-A )MK-|nftables \w+ mk-|link vethmk|route 10\.42\.[1-9]\d*\.0/24 "
                         r"|route (local )?10\.42\.0\.\d+ dev vethmk\w")
# The proxy keeps a map and a rule for each endpoint of the largest Service so far. The maps' elements are compared.
SHARED_BY_SERVICES = re.compile(r'nftables (map|rule) mk-services .*"@?endpoint-\d+".*} $')
SYSCTLS = r"^(net\.|kernel\.(hostname|domainname|shm|msg|sem)|fs\.mqueue)"  # those of the host's namespaces


def files(host, earlier):
    out, folders = {}, [""]
    while folders:
        folder = folders.pop()
        for name in os.listdir(f"{host.root}{folder}/"):
            path = f"{folder}/{name}"
            if path in ("/proc", "/sys", "/usr", "/etc/alternatives") or TRANSIENT.search(path):
                continue
            if earlier and "file " + path not in earlier:
                out["file " + path] = ""
                continue
            info = os.lstat(host.root + path)
            out["file " + path] = f"{stat.filemode(info.st_mode)} {info.st_uid}:{info.st_gid}"
            if stat.S_ISDIR(info.st_mode):
                folders.append(path)
            elif stat.S_ISLNK(info.st_mode):
                out["file " + path] += " " + os.readlink(host.root + path)
            elif stat.S_ISREG(info.st_mode) and not REWRITTEN.search(path):
                with open(host.root + path, "rb") as opened:
                    out["file " + path] += f" {info.st_size} {hashlib.sha256(opened.read(1 << 16)).hexdigest()[:8]}"
    return out


def mounts(host):
    return {"mount " + place: (directory if source == SOURCE else "", kind, is_writable)
            for directory, place, is_writable, kind, source in mounts_of(host.first_pid)}


def rules(host):
    table = ""
    for line in host.run("sh", "-ec", "iptables-save; ip6tables-save").stdout.splitlines():
        table = line[1:] if line.startswith("*") else table
        if line.startswith((":", "-")):
            yield f"iptables {table} " + re.sub(r" \[\d+:\d+\]$", "", line)
    for entry in json.loads(host.run("nft", "--json", "--stateless", "list", "ruleset").stdout)["nftables"][1:]:
        [(kind, body)] = entry.items()
        table = body.get("table", body.get("name"))
        if table not in ("filter", "nat", "mangle", "security"):  # which iptables has shown
            del body["handle"]
            for element in ["", *body.pop("elem", [])]:
                if not SHARED_BY_SERVICES.match(line := f"nftables {kind} {table} {json.dumps(body)} {element}"):
                    yield line


def network(host):
    out = dict.fromkeys(rules(host), "")
    for link in json.loads(host.run("ip", "-json", "address").stdout):
        out["link " + link["ifname"]] = (link["mtu"], "UP" in link["flags"], link.get("master"),
                                         [each["local"] for each in link["addr_info"] if each["scope"] != "link"])
    out |= {"route " + line: "" for line in host.run("sh", "-ec", "ip -4 route show table all; ip rule").stdout.splitlines()}
    for line in host.run("sysctl", "-a", "-r", SYSCTLS).stdout.splitlines():
        name, _, value = line.partition(" = ")
        if not re.search(r"\.vethmk|nf_conntrack_count", name):
            out["sysctl " + name] = value
    return out


def is_own(name, value):
    kind, _, path = name.partition(" ")
    if kind == "mount":
        return OWN.search(path) and (not value[0] or OWN.search(value[0]))
    if kind == "file":
        return OWN.search(path)
    # Only a valid name of an object may appear in a rule.
    return OWN_NETWORK.match(name) and MARK not in re.sub(r"tenant/[a-z0-9.:-]+", "", name)


def differences(earlier, now, allow_own):
    new = [name for name in now if name not in earlier and not (allow_own and is_own(name, now[name]))]
    changed = [name for name in now if earlier.get(name, now[name]) != now[name]]
    return ([f"new: {name!r} {now[name]}" for name in new]
            + [f"changed: {name!r} from {earlier[name]} to {now[name]}" for name in changed]
            + [f"gone: {name!r}" for name in earlier if name not in now])


class Judge:
    def __init__(self, host):
        self.host = host
        self._files, self._network = files(host, {}) | mounts(host), network(host)

    def changes(self, allow_own):
        """The files come first, because the programs that show the network may be gone."""
        return (differences(self._files, files(self.host, self._files) | mounts(self.host), allow_own)
                or differences(self._network, network(self.host), allow_own))
