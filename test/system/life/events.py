"""What happens to a site in its life. Each function gets the site and the seed's random numbers."""

import json
import shutil
import time

from lab.client import Credentials
from lab.wait import eventually
from life.machine import Machine
from life.site import CORE

EVENTS = {}
SERVER_SETTINGS = ({"virtual-ip": "10.99.0.243"}, {"load-balancer-pool": "10.99.0.244"}, {"disable": ["servicelb"]},
                   {"disable": ["local-storage", "coredns"]}, {"service-node-port-range": "30000-30999"},
                   {"token": "another-token-from-a-script"}, {"secrets-encryption": True}, {"disable-scheduler": True})
NODE_SETTINGS = ({"flannel-backend": "host-gw"}, {"disable-network-policy": True}, {"gateway": "off"},
                 {"offline-state": "none"}, {"default-local-storage-path": "/run/elsewhere"})


def event(weight=1, needs=lambda layout: True):
    def register(function):
        EVENTS[function.__name__] = (function, weight, needs)
        return function

    return register


def has_agent(layout):
    return "agent" in layout


def has_peers(layout):
    return layout.count("server") > 1


def pick(site, random, role=None):
    chosen = random.choice([each for each in site.machines if role in (None, each.role)])
    site.note(f"  {chosen} is the {chosen.role}")
    return chosen


def kubectl(site, *words):
    """The answer can be lost, as when a server deletes its own Node and exits."""
    words += ("--ignore-not-found",) * (words[0] == "delete")
    eventually(lambda: site.working_server().mk("kubectl", *words), 30, " ".join(words))


def wait_not_ready(site, node):
    def is_unknown():
        conditions = site.request("GET", f"/api/v1/nodes/{node}").json["status"]["conditions"]
        return any(each["type"] == "Ready" and each["status"] != "True" for each in conditions)

    eventually(is_unknown, 60, f"{node} to be not Ready")


def reinstall(machine):
    machine.power_off()
    machine.replace_disk()
    machine.power_on()


@event()
def power_cut(site, random):
    machines = random.sample(site.machines, random.randint(1, len(site.machines)))
    site.note(f"  of {machines}")
    for each in machines:
        each.power_off()
    for each in machines:
        time.sleep(random.choice((0, 0, 6)))
        each.power_on()


@event(weight=3)
def new_disk(site, random):
    """The machine is installed again with its name and its settings."""
    machine = pick(site, random)
    site.is_cluster_lost = site.servers == [machine]
    machine.power_off()
    if not site.is_cluster_lost and machine.role != "witness" and random.random() < 0.5:
        kubectl(site, "delete", "node", machine.name)
    machine.replace_disk()
    machine.power_on()
    if site.is_cluster_lost:
        eventually(machine.has_started, 60, "the empty cluster")


@event(weight=2)
def node_deleted(site, random):
    machine = random.choice(site.nodes)
    variant = random.choice(("runs", "restarts", "is off"))
    site.note(f"  {machine} is the {machine.role}, and {variant}")
    is_off = variant == "is off" and site.servers != [machine]
    if is_off:
        machine.power_off()
    kubectl(site, "delete", "node", machine.name)
    if is_off:
        time.sleep(random.choice((1, 8)))
        machine.power_on()
    elif variant == "restarts":
        machine.restart()


@event(needs=has_agent)
def range_taken(site, random):
    """While a machine is away, its Node is deleted, and its pod range goes to a Node that stays for a while."""
    machine = pick(site, random, "agent")
    taken = site.request("GET", f"/api/v1/nodes/{machine}").json["spec"]["podCIDR"]
    machine.stop()
    kubectl(site, "delete", "node", machine.name)
    assert site.request("POST", "/api/v1/nodes", {"metadata": {"name": "other"}, "spec": {"podCIDR": taken}}).status == 201
    machine.start()
    eventually(lambda: site.request("GET", f"/api/v1/nodes/{machine}").json["spec"]["podCIDR"], 60, "another range")
    kubectl(site, "delete", "node", "other")


@event(needs=has_agent)
def runs_alone(site, random):
    """An agent is started as a server by mistake, and so is in another cluster for a while."""
    machine = pick(site, random, "agent")
    machine.stop()
    settings, machine.settings, machine.role = machine.settings, {}, "server"
    machine.start()
    eventually(lambda: machine.mk("kubectl", "wait", "--for=condition=Ready", f"node/{machine}", "--timeout=2s"), 60)
    machine.stop()
    machine.settings, machine.role = settings, "agent"
    if random.random() < 0.5:
        machine.mk("leave")
        site.set_join(machine)
    else:
        shutil.move(machine.data / "server", machine.folder / f"server-{time.monotonic_ns()}")
    machine.kubeconfig.unlink()
    machine.start()


@event(needs=lambda layout: layout.count("server") == 3)
def roles_swapped(site, random):
    server, agent = pick(site, random, "server"), pick(site, random, "agent")
    agent.stop()
    agent.role, agent.settings = "server", site.server_settings()
    site.set_join(agent)
    agent.start()
    eventually(lambda: sum(each["role"] != "learner" for each in site.items("/mk/v1/servers")) == 4, 60, "four voters")
    server.stop()
    server.role, server.settings = "agent", {}
    eventually(lambda: site.working_server().mk("members", "remove", server.read("server-id")), 30, "the removal")
    server.mk("leave")
    server.kubeconfig.unlink()
    site.set_join(server)
    server.start()


@event(weight=2)
def setting_changed_and_changed_back(site, random):
    change = random.choice(SERVER_SETTINGS + NODE_SETTINGS)
    machines = site.servers if change in SERVER_SETTINGS else site.nodes
    site.note(f"  {change}")
    before = {each: each.settings for each in machines}
    for changed in (True, False):
        for each in machines:
            each.settings = before[each] | change if changed else before[each]
            if changed and "token" in change:
                each.settings.pop("token-file", None)
            each.restart()
            eventually(each.has_started, 60, f"mk on {each}")
        time.sleep(3)


@event()
def tokens_rotated(site, _):
    server = site.working_server()
    tokens = [server.read("token"), server.read("agent-token")]
    server.mk("token", "rotate")
    time.sleep(1)  # for the other servers
    site.revoked_tokens += tokens


@event(needs=has_agent)
def agent_stolen(site, random):
    machine = pick(site, random, "agent")
    machine.power_off()
    membership = json.loads((machine.data / "agent" / "membership.json").read_text())
    server = site.working_server()
    token = server.read("agent-token")
    server.mk("node", "remove", machine.name, "--lost")
    time.sleep(1)
    site.revoked_tokens.append(token)
    site.revoked_certificates.append(Credentials(site.credentials.ca, membership["clientCertificate"], membership["clientKey"]))
    reinstall(machine)


def restore(machine, snapshot):
    machine.configure()
    machine.mk("snapshot", "restore", "--token-file", machine.private_file("kept-token", snapshot.token), snapshot.name)


@event(weight=2)
def restored_in_place(site, random):
    machine, snapshot = pick(site, random, "server"), random.choice(site.own_snapshots())
    site.note(f"  {snapshot.name}")
    for each in site.servers:
        each.stop()
    site.accept_restore(snapshot)
    restore(machine, snapshot)
    for each in [machine, *site.servers]:
        each.start()


@event()
def trial_restore(site, random):
    """On a spare machine with a server's settings and name. The real servers then restart."""
    original = pick(site, random, "server")
    spare = Machine(site.lab, "server", site.image)
    spare.settings = site.server_settings() | {"node-name": original.name}
    site.guests.append(spare)
    restore(spare, random.choice(site.own_snapshots()))
    spare.start()
    eventually(spare.has_started, 60, "the trial")
    for each in site.servers:
        each.stop()
        time.sleep(3)
        each.start()
        eventually(each.has_started, 60, f"mk on {each}")


@event()
def claim_deleted_while_its_node_is_off(site, random):
    machine = random.choice([each for each in site.nodes if site.servers != [each]])
    site.note(f"  {machine} is the {machine.role}")
    machine.power_off()
    wait_not_ready(site, machine)
    name = site.volume_name(machine)
    kubectl(site, "delete", "pvc", f"d-db-{machine}-0", "--wait=false")
    kubectl(site, "taint", "node", machine.name, "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute")

    def is_released():
        site.request("DELETE", f"{CORE}/pods/db-{machine}-0?gracePeriodSeconds=0")
        return "deletionTimestamp" in site.request("GET", f"/api/v1/persistentvolumes/{name}").json["metadata"]

    eventually(is_released, 60, "the deletion of the volume")
    machine.power_on()


@event()
def claim_deleted_by_mistake_and_undeleted(site, random):
    """The StatefulSet has started on a new, empty claim before the owner notices."""
    machine = random.choice(site.nodes)
    site.add_record(machine)
    claim, deleted = f"d-db-{machine}-0", site.volume_name(machine)
    kubectl(site, "scale", f"statefulset/db-{machine}", "--replicas=0")
    kubectl(site, "delete", "pvc", claim)
    kubectl(site, "scale", f"statefulset/db-{machine}", "--replicas=1")
    eventually(lambda: site.volume_name(machine), 60, "the new claim")
    site.working_server().mk("volume", "undelete", claim, "--in-place", timeout=200)
    site.volumes[site.volume_name(machine)] = site.volumes.pop(deleted)


@event(needs=has_peers)
def quorum_lost(site, random):
    """One server is left. With a witness, that server loses its store too."""
    survivor = pick(site, random, "server")
    with site.without_writes():
        time.sleep(2)  # every member has every write
        site.lost_servers = [each for each in site.servers if each is not survivor]
        for each in site.lost_servers + [survivor]:
            each.power_off()
    for each in site.lost_servers:
        each.replace_disk()
    if "witness" in site.layout:
        shutil.rmtree(survivor.data / "server" / "db")
    survivor.power_on()
