"""What a seed decides: the cluster, and rounds of two or three overlapping faults and operator actions."""

import random
from typing import NamedTuple

from history.faults import FAULTS
from history.operations import OPERATIONS

ACTIONS = {**FAULTS, **OPERATIONS}
ROUNDS = 6


class Layout(NamedTuple):
    servers: int
    agents: int
    previous: int = 0  # servers that begin with the previous release
    witnesses: int = 0


class Step(NamedTuple):
    action: str
    variant: str
    target: int  # 0 is the leader of the moment, then come the healthy servers, and then the others
    other: int  # chooses a second machine, or a place in a file
    seconds: float  # until the next step

    def __str__(self):
        return f"{self.action} {self.variant}".strip() + f" @{self.target} {self.seconds}s"


class Schedule(NamedTuple):
    seed: int
    layout: Layout
    rounds: list[list[Step]]

    def __str__(self):
        rounds = (f"  round {number}: " + ", ".join(map(str, steps)) for number, steps in enumerate(self.rounds, 1))
        return "\n".join([f"seed {self.seed}: {self.layout}", *rounds])


def generate(seed, rounds=ROUNDS, mixed=False):
    """`mixed` says that the previous release is at hand. Every third seed then uses it."""
    chance = random.Random(seed)
    servers = chance.choice((3, 3, 5))
    mixed = mixed and seed % 3 == 0
    layout = Layout(servers, 2, servers // 2 if mixed else 0)
    if servers == 3 and not mixed and seed % 2 == 1:
        layout = Layout(2, 2, witnesses=1)
    operations = [each for each in OPERATIONS if mixed or each != "switch release"]

    def step(action):
        # Most steps follow each other within an election or a failover; some outlast the liveness bound.
        seconds = chance.choice((0, 0.3, 1, 2, 5, 12))
        target = chance.choice((0, chance.randrange(servers)))
        return Step(action, chance.choice(ACTIONS[action].variants), target, chance.randrange(1000), seconds)

    def one_round():
        actions = chance.choices(list(FAULTS), [each.weight for each in FAULTS.values()], k=chance.choice((2, 3)))
        if chance.random() < 0.6:
            actions[chance.randrange(len(actions))] = chance.choice(operations)
        *steps, last = (step(each) for each in actions)
        return [*steps, last._replace(seconds=last.seconds + 5)]  # long enough for the servers' health to change

    return Schedule(seed, layout, [one_round() for _ in range(rounds)])
