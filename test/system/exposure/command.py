"""Connects to a seeded node from all sides, and compares what answers with what mk says."""

from argparse import ArgumentParser, Namespace

from exposure.firewalls import FIREWALLS
from exposure.trial import STEPS, Trial, plan
from lab.seeds import add_isolated_options, run_isolated


def add_options(parser: ArgumentParser) -> None:
    add_isolated_options(parser, STEPS)
    parser.add_argument("--firewall", choices=FIREWALLS, help="for all seeds; firewalld runs only on this request")


def run(arguments: Namespace) -> int:
    def play(lab, seed, rounds, show):
        layout, events = plan(seed, rounds)
        layout = layout._replace(firewall=arguments.firewall or layout.firewall)
        trial = Trial(lab, seed, layout, events, show)
        return trial.run(), f"{tuple(layout)}: {', '.join(events)}; {trial.probes_sent} probes"

    return run_isolated(arguments, play)
