"""Compares the two responses to each request, and counts and groups the differences."""

import collections
import dataclasses
import enum
import json
import os
import re
import zlib

import yaml

from differential.facts import WORDING, differences, facts_of
from differential.servers import Request, Response

FOLDER = os.path.dirname(__file__)
DECISIONS_GOAL, RESULTS_GOAL = 0.999, 0.99


class Verdict(enum.Enum):
    SAME = "same response"
    WORDING = "only the wording differs"
    ACCEPTED = "accepted difference"
    RESULT = "another result"
    TOO_LENIENT = "mk accepts what kube-apiserver refuses"
    TOO_STRICT = "mk refuses what kube-apiserver accepts"


FAULTS = (Verdict.TOO_STRICT, Verdict.TOO_LENIENT, Verdict.RESULT)


def load(*path):
    with open(os.path.join(FOLDER, *path), encoding="utf-8") as opened:
        return yaml.load(opened, yaml.CSafeLoader)


def chance(*words):
    """A number in [0, 1) that depends on the words alone, so a case is chosen whatever else runs."""
    return zlib.crc32(repr(words).encode()) * 2654435761 % 2**32 / 2**32


@dataclasses.dataclass
class Accepted:
    """An entry of accepted.yaml. Each field but the reason is a regular expression."""

    reason: str
    case: str = ""
    place: str = ""
    upstream: str = ""
    mk: str = ""

    def covers(self, case, place, facts):
        values = [json.dumps(side.get(place if place.startswith(".") else "warning texts" if place == "warnings" else "message"))
                  for side in facts]
        return all(re.search(pattern, text)
                   for pattern, text in zip((self.case, self.place, self.upstream, self.mk), (case, place, *values)))


@dataclasses.dataclass
class Difference:
    verdict: Verdict
    case: str
    places: dict
    messages: list
    sent: object

    def cause(self):
        """A key that differences with the same root are likely to share."""
        if self.verdict is Verdict.RESULT:
            place, (theirs, ours) = min(self.places.items(), key=lambda item: (item[0].startswith("."), item[0]))
            if place == "causes":
                theirs, ours = sorted(set(theirs) - set(ours))[:2], sorted(set(ours) - set(theirs))[:2]
            text = place if place.startswith(".") else f"{place}: {theirs} / {ours}"
        else:
            text = (self.messages[0] or self.messages[1])[0]
        return re.sub(r"\d+", "0", re.sub(r'(?<=value: )"[^"]*"', '""', text)) if not text.startswith("code") else text


class Comparison:
    def __init__(self, pair, share=1.0, only=None):
        """`share`: the part of the generated cases that is sent. `only`: a set of the cases to send instead."""
        self.pair, self.share, self.only = pair, share, only
        self.counts = collections.Counter()
        self.differences = []
        self.accepted = [Accepted(**entry) for entries in load("accepted.yaml").values() for entry in entries]
        self.accepted_counts = collections.Counter()

    def samples(self, case):
        return case in self.only if self.only is not None else chance(case) < self.share

    def compare(self, case, requests, code_only=False):
        """Sends a request to both servers, or one to each, and returns the two responses."""
        responses = self.pair.ask(requests)
        assert responses[1].code != 599, f"mk dropped the connection at {case}"
        self.judge(case, requests[1] if isinstance(requests, list) else requests, responses, code_only)
        return responses

    def judge(self, case, request, responses, code_only=False):
        facts = [facts_of(response) for response in responses]
        places = differences(*facts)
        decisions_differ = responses[0].refused != responses[1].refused
        if decisions_differ or code_only:
            places = {place: pair for place, pair in places.items() if place == "code"}
        substantial = {place: pair for place, pair in places.items() if place not in WORDING}
        reasons = {place: self._reason(case, place, facts) for place in substantial}
        unexplained = {place: pair for place, pair in substantial.items() if reasons[place] is None}
        if not unexplained:
            self.counts[Verdict.ACCEPTED if substantial else Verdict.WORDING if places else Verdict.SAME] += 1
            self.accepted_counts.update(set(reasons.values()))
            return
        verdict = Verdict.RESULT if not decisions_differ else Verdict.TOO_STRICT if responses[1].refused else Verdict.TOO_LENIENT
        self.counts[verdict] += 1
        messages = [side.get("message", []) + side["warning texts"] for side in facts]
        self.differences.append(Difference(verdict, case, unexplained, messages, dataclasses.asdict(request)))

    def judge_by_name(self, prefix: str, sides: list[dict]) -> None:
        """Compares the values that have the same name on both sides. A missing name counts as the status 404."""
        for name in sorted(sides[0].keys() | sides[1].keys()):
            responses = [Response(200, [], side[name]) if name in side else Response(404, [], name + " is absent")
                         for side in sides]
            self.judge(prefix + name, Request("GET", name), responses)

    def _reason(self, case, place, facts):
        return next((entry.reason for entry in self.accepted if entry.covers(case, place, facts)), None)

    def agreement(self):
        """The shares of requests with the same decision, and with the same result apart from wording."""
        total = self.counts.total()
        decisions = self.counts[Verdict.TOO_STRICT] + self.counts[Verdict.TOO_LENIENT]
        return 1 - decisions / total, 1 - (decisions + self.counts[Verdict.RESULT]) / total

    def meets_goals(self):
        decisions, results = self.agreement()
        return not self.counts[Verdict.TOO_STRICT] and decisions >= DECISIONS_GOAL and results >= RESULTS_GOAL

    def report(self, groups=40, width=260):
        """The largest groups of differences with one example each, then the totals."""
        lines = []
        for verdict in FAULTS:
            causes = collections.defaultdict(list)
            for difference in self.differences:
                if difference.verdict is verdict:
                    causes[difference.cause()].append(difference)
            lines += [f"== {verdict.value}: {len(causes)} groups"] * bool(causes)
            for group in sorted(causes.values(), key=len, reverse=True)[:groups]:
                example = min(group, key=lambda difference: len(difference.case))
                lines.append(f"{len(group):5} {example.case}")
                lines += [f"      {place}: {json.dumps(theirs)} / {json.dumps(ours)}"
                          for place, (theirs, ours) in list(example.places.items())[:4] if verdict is Verdict.RESULT]
                lines += [f"      {side}: {' | '.join(texts)}"
                          for side, texts in zip(("upstream", "mk"), example.messages) if texts]
        lines += [f"{self.counts[verdict]:7} {verdict.value}" for verdict in Verdict]
        lines.append("{} requests; the decision agrees in {:.2%}, the result in {:.2%}".format(
            self.counts.total(), *self.agreement()))
        return "\n".join(line[:width] for line in lines)
