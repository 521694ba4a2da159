"""What an operator does, with the commands of the manual. The functions have the form of those in faults.py.

An operation may fail while faults last. `restore_layout` completes it afterwards.
"""

import base64
import contextlib
import random
import shutil
import time
from pathlib import Path
from typing import NamedTuple

from history.clients import NO_ANSWER, ask, list_maps
from history.faults import action
from history.fleet import NODES, SERVERS, wait_for
from history.records import Period, Recovery, Violation
from history.stateful import running_containers

OPERATIONS = {}


class Snapshot(NamedTuple):
    path: Path
    after: int  # it has the changes up to this revision
    before: int  # and none after this one


def attempt(fleet, method, path, machine=None):
    """One request. `path` may contain the id of the server `machine`."""
    with contextlib.suppress(*NO_ANSWER, AssertionError):
        entry = fleet.entry(machine) if machine else {}
        answer = entry is not None and ask(fleet.any_server().api, method, path.format(**entry))
        return answer.status if answer else None
    return None


def recorded_list(trial, server):
    listed = wait_for(lambda: list_maps(server, server.api), 60, f"a list from {server}")
    trial.history.lists.append(listed)
    return listed


@action(OPERATIONS, "lead")
def lead(trial, _, step):
    server = trial.fleet.members[step.other % len(trial.fleet.members)]
    yield f"{server} is asked to lead: {attempt(trial.fleet, 'POST', SERVERS + '/{id}/lead', server)}"


@action(OPERATIONS, "write much")
def write_much(trial, _, step):
    """More than the log keeps, so that a server that is behind needs a copy of the state."""
    api, chance, written = trial.fleet.any_server().api, random.Random(step.other), 0
    path = "/api/v1/namespaces/default/configmaps"
    ask(api, "POST", path, {"metadata": {"name": "large"}})
    while written < 24:
        body = {"metadata": {"name": "large"}, "binaryData": {"k": base64.b64encode(chance.randbytes(700_000)).decode()}}
        answer = ask(api, "PUT", path + "/large", body)
        if not answer or answer.status != 200:
            break
        written += 1
    yield f"{written} large updates are written"


@action(OPERATIONS, "switch release")
def switch_release(trial, server, step):
    server.restart_with(trial.fleet.lab.mk if server.previous_release else trial.fleet.previous_release)
    yield f"{server} restarts with {'the previous' if server.previous_release else 'this'} release"


@action(OPERATIONS, "join")
def join(trial, server, step):
    spare = next((each for each in trial.fleet.servers if each.membership == "none" and not each.leaving), None)
    if spare:
        server = server if server.role == "server" else trial.fleet.any_server()
        trial.fleet.begin_join(spare, server)
        yield f"{spare} joins through {server}"


def give_up(trial, machine):
    """The cluster may now replace the pods of a machine that cannot learn of that, as Kubernetes does."""
    trial.history.unfenced.append(Period(machine.name, time.monotonic()))


@action(OPERATIONS, "remove", "member", "node", "dead member", "dead node")
def remove(trial, server, step):
    fleet = trial.fleet
    if server.membership != "member" or len(fleet.members) < 3:
        return
    if step.variant.startswith("dead"):
        server.power_off("scrapped")
    server.membership, server.leaving = "undecided", True
    if trial.may_cut_off:
        give_up(trial, server)
    if step.variant.endswith("node") and server.role == "server":
        status = attempt(fleet, "DELETE", f"{NODES}/{server}")
    else:
        status = attempt(fleet, "DELETE", SERVERS + "/{id}", server)
    yield f"{server} is removed as a {step.variant}: {status}"


@action(OPERATIONS, "replace agent")
def replace_agent(trial, _, step):
    agent = trial.fleet.agents[step.other % len(trial.fleet.agents)]
    agent.membership, agent.leaving = "undecided", True
    trial.snapshot = None  # it has the old machine's claim to the name
    if trial.may_cut_off:
        give_up(trial, agent)
    yield f"{agent} is removed: {attempt(trial.fleet, 'DELETE', f'/mk/v1/nodes/{agent}')}"


def save_snapshot(trial):
    server = trial.fleet.any_server()
    after, path = recorded_list(trial, server).revision, Path(trial.fleet.lab.folder, f"snapshot-{time.monotonic_ns()}")
    wait_for(lambda: server.command("snapshot", "save"), 30, f"a snapshot of {server}")
    shutil.move(max(server.files.glob("snapshots/on-demand-*")), path)
    return Snapshot(path, after, recorded_list(trial, server).revision)


def newest_revision_from(history, server):
    """The server had received the changes up to this revision, as its own answers prove."""
    since = history.recoveries[-1].state.revision if history.recoveries else 0
    shown = [item.revision for each in history.lists if each.server == server.name for item in each.items]
    return max([since, *shown, *(each.revision or 0 for each in history.writes if each.server == server.name)])


def recover(trial, preferred, snapshot, erase=False, returning=False):
    """Stops all servers, and makes one with an intact disk the only member."""
    fleet = trial.fleet
    intact = [each for each in fleet.api_members if each.healthy]
    if not intact:
        return
    survivor = preferred if preferred in intact else intact[0]
    for each in fleet.servers:
        each.hold("recovery", orderly=True)
    with trial.clients.held():
        for each in fleet.machines:  # the cluster may forget pods, whose machines learn of that later
            give_up(trial, each)
        former = [each for each in fleet.members if each is not survivor and not each.damaged]
        trial.returning = former if returning else []
        for each in fleet.servers:
            if each is not survivor and each.membership != "none":
                each.membership, each.leaving = "none", True
                each.holds.add("former member")
        keeps = snapshot.after if snapshot else newest_revision_from(trial.history, survivor)
        survivor.mk = fleet.lab.mk
        if erase:
            survivor.erase_server_state()
        survivor.configure(token=fleet.token)
        words = ["snapshot", "restore", str(snapshot.path)] if snapshot else ["server", "--cluster-reset"]
        done = survivor.command(*words, *survivor.flags, "--node-ip", survivor.address, "--node-name", survivor.name,
                                "--write-kubeconfig", survivor.kubeconfig + ".local", check=False)
        if done.returncode != 0:
            raise Violation("the cluster recovers", f"`mk {' '.join(words)}` failed on {survivor}: {done.stderr}")
        began = time.monotonic()
        for each in fleet.servers:
            each.release("recovery")
        trial.history.recoveries.append(Recovery(began, keeps, snapshot and snapshot.before, recorded_list(trial, survivor)))
    yield f"{survivor} is {'restored' if snapshot else 'reset'}"


@action(OPERATIONS, "reset", "", "and start the former servers")
def reset(trial, server, step):
    yield from recover(trial, server, None, returning=bool(step.variant))


@action(OPERATIONS, "restore", "in place", "on an empty disk")
def restore(trial, server, step):
    yield from recover(trial, server, trial.snapshot, erase=step.variant == "on an empty disk")


def wait_pods_stopped(machine):
    wait_for(lambda: all(name != machine.name for _, _, name in running_containers()), 40,
             f"the end of the pods on {machine}, which is no longer in the cluster")


def finish_removal(fleet, server):
    def removed():
        return fleet.entry(server) is None or attempt(fleet, "DELETE", SERVERS + "/{id}", server) == 200

    wait_for(removed, 60, f"the removal of {server}")
    if not server.holds:
        wait_pods_stopped(server)


def start_former_servers(servers):
    """They must learn of the reset and stop, even if they have a quorum of their own."""
    starts = {each: each.starts for each in servers}
    for each in servers:
        each.release("former member")
    wait_for(lambda: all(each.starts > starts[each] + 1 for each in servers), 40, f"the exit of {servers}")
    for each in servers:
        wait_pods_stopped(each)


def reinstall_agent(fleet, agent):
    wait_for(lambda: attempt(fleet, "DELETE", f"/mk/v1/nodes/{agent}") in (200, 404), 30, f"the removal of {agent}")
    wait_pods_stopped(agent)
    agent.power_off("not installed")
    shutil.rmtree(agent.data)
    agent.host.plug()
    fleet.join([agent])


def retire(fleet, server):
    """The machine becomes the spare one."""
    server.power_off("retired")
    server.power_on("retired")
    wait_for(lambda: attempt(fleet, "DELETE", f"{NODES}/{server}") in (200, 404), 30, f"the deletion of the Node {server}")


def restore_layout(trial):
    """After the faults: completes joins and removals, and rejoins servers until the cluster has its size again."""
    fleet = trial.fleet
    leaving = [each for each in fleet.servers if each.leaving]
    for each in fleet.servers:
        if each.damaged and not each.leaving:
            fleet.wait_working(each)
        each.damaged = False
    for each in fleet.servers:
        if each.membership == "undecided":
            finish_removal(fleet, each) if each.leaving else fleet.finish_join(each)
    start_former_servers(trial.returning)
    trial.returning = []
    for each in leaving:
        each.hold("not installed")
        each.release("former member")
        each.power_on("scrapped")
        each.erase_server_state()
        each.membership, each.leaving = "none", False
    surplus = [each for each in leaving if each.role == "server"][max(0, fleet.layout.servers - len(fleet.api_members)):]
    for each in surplus:
        retire(fleet, each)
    fleet.join([each for each in leaving if each not in surplus])
    for each in fleet.agents:
        if each.leaving:
            reinstall_agent(fleet, each)
