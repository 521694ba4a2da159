"""The faults. Each is a generator: it begins the fault, yields a description, and ends the fault when it is resumed.

A fault that returns without yielding was not possible in the cluster's present state.
"""

import contextlib
import os
import random
import shutil

from history.machines import PEER_PORT

FAULTS = {}


def action(table, name, *variants, weight=1):
    def register(function):
        function.variants, function.weight = variants or ("",), weight
        table[name] = function
        return function

    return register


@contextlib.contextmanager
def impaired(machine, why):
    machine.faults.append(why)
    yield
    machine.faults.remove(why)


@contextlib.contextmanager
def dropping(pairs, match=""):
    """For each (receiver, sender), the packets vanish."""
    for change in (list.append, list.remove):
        for receiver, sender in pairs:
            change(receiver.dropped, (sender, match))
        for receiver in {each for each, _ in pairs}:
            receiver.filter_packets()
        if change is list.append:
            yield


def between(some, others):
    return [pair for one in some for other in others if other not in some for pair in ((one, other), (other, one))]


def another(fleet, server, step):
    others = [each for each in fleet.members if each is not server] or [each for each in fleet.servers if each is not server]
    return others[step.other % len(others)]


def stop(machine, variant):
    """A machine has at most one of these faults at a time."""
    if machine.holds or "silent" in machine.faults or not machine.server.running():
        return
    if variant == "kill":
        machine.hold("killed")
        yield f"mk on {machine} is killed"
        machine.release("killed")
    elif variant == "crash":
        machine.hold("killed")
        machine.release("killed")
        yield f"mk on {machine} is killed and starts again"
    elif variant == "power":
        machine.power_off("power")
        yield f"{machine} loses power"
        machine.power_on("power")
    elif variant == "pause":
        with impaired(machine, "silent"):
            process = machine.server
            process.pause()
            yield f"mk on {machine} is paused"
            process.resume()
    else:
        with impaired(machine, "silent"):
            machine.host.unplug()
            machine.lost_link = True
            yield f"{machine} is unplugged"
            machine.host.plug()


@action(FAULTS, "stop", "kill", "crash", "power", "pause", "unplug", weight=6)
def stop_server(trial, server, step):
    yield from stop(server, step.variant)


@action(FAULTS, "stop agent", "crash", "power", "pause", "unplug")
def stop_agent(trial, _, step):
    yield from stop(trial.fleet.agents[step.other % len(trial.fleet.agents)], step.variant)


@action(FAULTS, "crash all")
def crash_all(trial, _, step):
    running = [each for each in trial.fleet.servers if not each.holds]
    for each in running:
        each.hold("all killed")
    for each in running:
        each.release("all killed")
    yield "mk is killed on all servers, and starts again"


@action(FAULTS, "partition", "server", "link", "inbound", "outbound", "site", "agent", weight=5)
def partition(trial, server, step):
    fleet, match = trial.fleet, ""
    other, agent = another(fleet, server, step), fleet.agents[step.other % len(fleet.agents)]
    if step.variant == "server":
        pairs, text = between([server], fleet.servers), f"{server} is cut off from the other servers"
    elif step.variant == "link":
        pairs, text = between([server], [other]), f"{server} is cut off from {other}"
    elif step.variant == "agent":
        pairs, text = between([server], [agent]), f"{server} is cut off from {agent}"
    elif step.variant == "site":
        site = [server, agent] + [other] * (len(fleet.members) > 4)
        pairs, text = between(site, fleet.machines), f"{site} are cut off from the other machines"
    else:
        pairs = [(server, each) if step.variant == "inbound" else (each, server) for each in fleet.servers if each is not server]
        match, text = f"-p tcp --dport {PEER_PORT}", f"the {step.variant} peer connections of {server} fail"
    agent.lost_link |= step.variant in ("agent", "site")
    with dropping(pairs, match):
        yield text


@action(FAULTS, "disk", "slow", "very slow", "failing", "almost full", "full", weight=4)
def bad_disk(trial, server, step):
    if "disk" in server.faults:
        return
    with impaired(server, "disk"):
        if step.variant.endswith("full"):
            server.fill_disk(0 if step.variant == "full" else 10 << 20)
        else:
            server.disk_fault.write_text({"slow": "300", "very slow": "3000", "failing": "-1"}[step.variant])
        yield f"the disk of {server} is {step.variant}"
        server.fill_disk(None)
        server.disk_fault.write_text("0")
        if step.variant == "failing":  # mk may be about to exit
            server.hold("repair")
            server.release("repair")


def flip_bit(path, chance):
    """In the part of the file that was written."""
    with open(path, "r+b") as opened:
        if size := len(opened.read().rstrip(b"\0")):
            at = chance.randrange(size)
            os.pwrite(opened.fileno(), bytes([os.pread(opened.fileno(), 1, at)[0] ^ 4]), at)


def damage_files(store, variant, chance):
    segments = [each for each in sorted(store.glob("log/*.log")) if each.read_bytes().strip(b"\0")]
    if variant in ("lose store", "lose log"):
        shutil.rmtree(store if variant == "lose store" else store / "log", ignore_errors=True)
    elif variant == "lose state":
        (store / "state.db").unlink(missing_ok=True)
    elif variant == "flip state" and (store / "state.db").exists():
        flip_bit(store / "state.db", chance)
    elif variant == "flip log" and segments:
        flip_bit(chance.choice(segments), chance)
    elif variant == "shorten log" and segments:
        os.truncate(segments[-1], len(segments[-1].read_bytes().rstrip(b"\0")) // 2)


def restart_damaged(server, variant, seed):
    server.hold("damage")
    damage_files(server.files / "db", variant, random.Random(seed))
    server.release("damage")


@action(FAULTS, "damage", "lose store", "lose log", "lose state", "flip state", "flip log", "shorten log", weight=3)
def damage(trial, server, step):
    """Only a minority is damaged at a time, as otherwise no server may have an acknowledged write."""
    members = trial.fleet.members
    if server not in members or 2 * (1 + sum(each.damaged for each in members)) >= len(members):
        return
    server.damaged = True
    restart_damaged(server, step.variant, step.other)
    yield f"{server} restarts after this damage: {step.variant}"


@action(FAULTS, "clock", "-86400", "-60", "+60", "+86400", weight=2)
def clock_jump(trial, server, step):
    machine = trial.fleet.agents[0] if step.other % 4 == 0 else server
    machine.clock.set(int(step.variant))
    yield f"the clock of {machine} jumps by {step.variant} s"
    machine.clock.set(0)
