"""Runs combinations of settings and host traits. README.md states the rule that each must satisfy."""

import itertools
import os
import random
import shutil
from collections.abc import Callable, Iterator, Sequence

from lab.cluster import tail
from lab.cgroups import remove_cgroups
from lab.host import Host
from lab.laboratory import Laboratory
from lab.site import Site
from lab.wait import eventually
from pairs.catalog import CHOICES, SECOND, Choice

COMMANDS = ("token create", "token create --ttl 1h", "snapshot save", "snapshot list", "members", "certificate check",
            "secrets-encrypt status", "images list")
PACKED = 6  # choices in one combination

Combination = Sequence[Choice]


def check(site: Site) -> None:
    site.deploy()
    site.expect_service()
    own = site.host.run("ip", "-o", "address", "show").stdout.splitlines()
    address = site.node_address()
    assert any(f" {address}/" in line and line.split()[1].startswith(("eth", "peer")) for line in own), \
        f"the node's address {address} is on no card"
    assert site.kubectl("logs", "web") == "serving\n"
    for command in COMMANDS:
        site.mk(*command.split())
    if site.settings.get("console"):
        token = site.kubectl("create", "token", "default").strip()
        site.kubectl("--token", token, "get", "--raw", "/console/findings")  # the console asks the API for them
    eventually(lambda: site.mk("doctor"), 20, "a healthy cluster")


def run(lab: Laboratory, host: Host, combination: Combination) -> str:
    """Returns "", or mk's refusal. Raises AssertionError if the combination breaks the rule. Erases the host afterwards."""
    site = Site(lab, host)
    try:
        site.host.run("sh", "-c", "ip link add eth1 type veth peer name peer1 && ip link set peer1 up && "
                                  f"ip addr add {SECOND}/24 dev eth1 && ip link set eth1 up")
        for choice in combination:
            choice.apply(site)
        if refusal := site.try_start():
            assert any(f"--{flag} " in refusal for choice in combination for flag in choice.blames), \
                f"the refusal names none of the settings: {refusal}"
        else:
            check(site)
        return refusal
    except (AssertionError, RuntimeError) as failure:
        raise AssertionError(f"{names(combination)}: {failure}\n{tail(site.log, 10)}") from None
    finally:
        host.reboot(lab)
        remove_cgroups(host.cgroup.lstrip("/"))
        shutil.rmtree(host.folder)
        os.mkdir(host.folder)


def names(combination: Combination) -> str:
    return " ".join(choice.name for choice in combination)


def cover(size: int, seed: int, attempt: Callable[[Combination], str]) -> Iterator[tuple[Combination, str]]:
    """Attempts combinations until every set of `size` choices has worked in one, or has been refused on its own."""
    order = random.Random(seed).sample(CHOICES, len(CHOICES))
    left = [frozenset(each) for each in itertools.combinations(order, size) if len({one.factor for one in each}) == size]
    while left:
        first, open_sets = left[0], set(left)
        chosen = [each for each in order if each in first]

        def gain(choice: Choice) -> int:
            return sum(frozenset((choice, *others)) in open_sets for others in itertools.combinations(chosen, size - 1))

        while len(chosen) < PACKED:
            best = max((each for each in order if all(each.factor != one.factor for one in chosen)), key=gain)
            if gain(best) == 0:
                break
            chosen.append(best)
        # A refusal says nothing about the other choices, so it is repeated without the blamed one, or with the first set alone.
        while (refusal := attempt(chosen)) and len(chosen) > size:
            blamed = [each for each in chosen[size:] if any(f"--{flag} " in refusal for flag in each.blames)]
            chosen = [each for each in chosen if each != blamed[-1]] if blamed else chosen[:size]
        yield chosen, refusal
        left = [each for each in left if not each <= set(chosen)]
