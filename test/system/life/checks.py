"""What the owner may expect at any time, and what must hold once the site has come to rest."""

import collections
import contextlib
import ipaddress
import re
import time

from lab.servers import MAPS
from lab.wait import BUSY
from life.site import CORE, NO_ANSWER, POOL_ADDRESS, VIRTUAL_IP, Violation, fetch

STALE_ENDPOINTS_SECONDS = 15 * BUSY  # from the beginning of a restore until the nodes have reported their pods
DEFAULT_OBJECTS = ("/apis/storage.k8s.io/v1/storageclasses", "/apis/networking.k8s.io/v1/ingressclasses",
                   "/apis/node.k8s.io/v1/runtimeclasses", "/apis/scheduling.k8s.io/v1/priorityclasses",
                   "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "/apis/networking.k8s.io/v1/servicecidrs",
                   "/api/v1/namespaces", "/api/v1/services", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings")


def check_safety(site):
    """These may be asked during a fault."""
    for name, volume in site.volumes.items():
        found = [set(path.read_text().split()) for path in volume.machine.data.glob("storage/*/records")]
        if volume.exists and not volume.is_restoring and not any(volume.records <= each for each in found):
            raise Violation("no volume is lost", f"the disk of {volume.machine} works, and has lost the records of {name}")
    if any(each.powered for each in site.servers):
        if lost := {each.name for each in site.own_snapshots()} - site.bucket_names():
            raise Violation("no snapshot is lost", f"the bucket lacks {sorted(lost)}")
    for each in site.guests:
        if shared := _shared_addresses(each):
            raise Violation("no address has two holders", f"{each}, which is no part of the site, holds {shared}")
    with contextlib.suppress(*NO_ANSWER):
        _check_substitutes(site)
        _check_revoked(site)


def _check_substitutes(site):
    for node, port in site.ports.items():
        name = site.volume_name(node)
        answer = node.powered and name in site.volumes and fetch(node.address, port, "/cgi-bin/db")
        if answer and answer[0] != f"db-{node}-0":
            if time.monotonic() < site.restored_at + STALE_ENDPOINTS_SECONDS:
                continue
            raise Violation("no address has two holders", f"the Service db-{node} answers from the pod {answer[0]}")
        # After a restore, the pod of a volume that the snapshot lacks may run a little longer.
        if answer and not any(each.records <= set(answer) for each in site.volumes.values() if each.machine is node):
            raise Violation("no pod runs on a substitute", f"{answer[0]} serves {name} without its records")


def _check_revoked(site):
    nobody = site.credentials.nobody()
    for token in site.revoked_tokens:
        answer = site.request("POST", "/v1-mk/node", {}, credentials=nobody.with_token(token))
        if answer.status not in (401, 503):
            raise Violation("no revoked credential works", f"a rotated token gets {answer}")
    for credentials in site.revoked_certificates:
        answer = site.request("GET", "/api/v1/services", credentials=credentials)
        if answer.status not in (401, 503):
            raise Violation("no revoked credential works", f"the certificate of a removed node gets {answer.status}")


def check_writes(site):
    acknowledged = set(site.writes)
    if lost := acknowledged - {each["metadata"]["name"] for each in site.items(MAPS)}:
        raise Violation("no write is lost", f"{len(lost)} of {len(acknowledged)} are missing, such as {min(lost)}")


def _shared_addresses(machine):
    return {address for _, address in machine.addresses()} & {VIRTUAL_IP + "/32", POOL_ADDRESS + "/32"}


def application_problem(site):
    """Why the owner's applications do not work, or ""."""
    for node, port in site.ports.items():
        volume = site.volumes.get(site.volume_name(node))
        for via in site.nodes:
            answer = via.powered and fetch(via.address, port, "/cgi-bin/db")
            if not answer or (volume and not volume.records <= set(answer)):
                return f"the database of {node} does not serve its records at {via}"
    if not fetch(POOL_ADDRESS, 8080, "/cgi-bin/db"):
        return "the pool address does not answer"
    return "" if site.request("GET", "/readyz", address=VIRTUAL_IP).status == 200 else "the virtual IP does not answer"


def membership_problem(site):
    voters = {each["peerAddress"].split(":")[0] for each in site.items("/mk/v1/servers")
              if each["role"] != "learner" and each["reachable"]}
    wanted = {each.address for each in site.machines if each.role != "agent"}
    nodes = {each["metadata"]["name"] for each in site.items("/api/v1/nodes") if each["spec"].get("podCIDR")}
    if voters != wanted or nodes != {each.name for each in site.nodes}:
        return f"the voters are {sorted(voters)}, and the nodes {sorted(nodes)}"
    return ""


def network_problem(site):
    """Each host's addresses and routes follow from the Nodes alone."""
    nodes = site.items("/api/v1/nodes")
    ranges = {each["metadata"]["name"]: ipaddress.ip_network(each["spec"]["podCIDR"]) for each in nodes}
    direct = {ranges[each["metadata"]["name"]] for each in nodes
              if each["metadata"]["annotations"].get("mk.io/pod-network") == "host-gw"}
    holders = collections.Counter(address for each in site.machines for address in _shared_addresses(each))
    holders.update(each["status"].get("podIP") for each in site.items(CORE + "/pods") if each["status"]["phase"] == "Running")
    if twice := [address for address, count in holders.items() if count > 1]:
        return f"{twice} have two holders"
    for node in site.nodes:
        own = ranges[node.name]
        addresses = {each for each in node.addresses() if each[0].startswith(("mk", "vethmk-"))}
        if addresses - {("mkvx.1", f"{own[0]}/32")} != {("vethmk-node", f"{own[1]}/32")}:
            return f"{node} has the range {own}, and the addresses {sorted(addresses)}"
        routes = {(each["dev"], each["dst"]) for each in node.ip("route") if each["dst"] not in ("default", "10.99.0.0/24")
                  and not (each["dev"].startswith("vethmk") and each["dst"] in map(str, own))}
        wanted = {("vethmk-node" if each == own else "eth0" if {own, each} <= direct else "mkvx.1", str(each))
                  for each in ranges.values()} | {("vethmk-node", "10.43.0.0/16")}
        if routes != wanted:
            return f"the routes of {node} differ in {sorted(routes ^ wanted)}"
    return ""


def describe_state(site):
    """The rules of each host and the cluster's default objects, without what differs between two fresh sites."""
    out = {f"{path}/{each['metadata']['name']}" for path in DEFAULT_OBJECTS for each in site.items(path)}
    ranges = {each["metadata"]["name"]: each["spec"]["podCIDR"] for each in site.items("/api/v1/nodes")}
    for node in site.nodes:
        rules = [line for line in node.host.run("iptables-save").stdout.splitlines() if line.startswith("-A")]
        rules += re.findall(r"^table \w+ mk.*", node.host.run("nft", "list", "tables").stdout, re.M)
        for rule in rules:
            rule = re.sub(r"10\.42\.\d+\.\d+(?![\d/])|10\.42\.\d+\.\d+/32", "POD", rule.replace(ranges[node.name], "OWN"))
            out.add(f"{node}: " + re.sub(r"--probability \S+|(?<=-)[A-Z0-9]{12,}", "", rule))
    return out
