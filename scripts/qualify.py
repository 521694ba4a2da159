#!/usr/bin/env python3
"""Runs everything that a release needs and .ci/run does not, and prints one table. docs/development/building.md describes it.

Logs and results stay in build/qualify/COMMIT, so another run continues with the steps that have no result yet.
The exit code is 0 if all selected steps have passed, and 130 after an interrupt.
"""

import argparse
import contextlib
import ctypes
import dataclasses
import fcntl
import fnmatch
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent / "lib"))
import qualify_steps  # noqa: E402
from qualify_steps import ROOT, Step  # noqa: E402

LAST_UNTAGGED_RELEASE = "21b0cd34"
PASSED, FAILED, TIMED_OUT, CANNOT_RUN, NOT_RUN = "passed", "FAILED", "TIMED OUT", "CANNOT RUN", "not run"
CLEANUP_SECONDS = 60
HOST_LOGS = ROOT / "build" / "system-test-logs"  # of failed system tests; the next failure would replace them
PR_SET_CHILD_SUBREAPER = 36
INTERRUPTS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


@dataclasses.dataclass
class Result:
    outcome: str
    detail: str = ""
    seconds: float = 0
    command: str = ""
    attempts: int = 0


def git(*words: str) -> str:
    """Empty if git fails."""
    return subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True, check=False).stdout.strip()


def clean_commit() -> str:
    return "" if git("status", "--porcelain") else git("rev-parse", "HEAD")


def descendants(pid: int) -> list[int]:
    children = []
    for file in Path(f"/proc/{pid}/task").glob("*/children"):
        with contextlib.suppress(OSError):
            children += [int(word) for word in file.read_text(encoding="ascii").split()]
    return children + [each for child in children for each in descendants(child)]


def reap_children() -> None:
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


def end_descendants() -> None:
    """This process is a subreaper, so these include daemons. SIGTERM lets the test runners remove what they have made."""
    def send(number: int) -> None:
        for pid in descendants(os.getpid()):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    signal.pthread_sigmask(signal.SIG_BLOCK, INTERRUPTS)
    send(signal.SIGTERM)
    deadline = time.monotonic() + CLEANUP_SECONDS
    while descendants(os.getpid()):
        if time.monotonic() > deadline:
            send(signal.SIGKILL)
        time.sleep(0.05)
        reap_children()
    signal.pthread_sigmask(signal.SIG_UNBLOCK, INTERRUPTS)


def execute(step: Step, log: Path) -> int | None:
    """The exit code, or None at the time limit."""
    try:
        with log.open("w", encoding="utf-8") as out:
            print("$ " + step.command, file=out, flush=True)
            # In its own process group, the step gets only the one signal from end_descendants(). CI=true fails skipped tests.
            shell = subprocess.Popen(["bash", "-ec", step.command], cwd=ROOT, stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                                     env={**os.environ, "CI": "true", "PYTHONUNBUFFERED": "1"}, process_group=0)
        deadline = time.monotonic() + step.limit_seconds
        while time.monotonic() < deadline:
            pid, status = os.waitpid(-1, os.WNOHANG)  # also reaps the orphans of the step
            if pid == shell.pid:
                shell.returncode = os.waitstatus_to_exitcode(status)
                return shell.returncode
            time.sleep(0 if pid else 0.1)
        return None
    finally:
        end_descendants()


def judge(code: int | None, log: str) -> Result:
    counts = re.findall(r"^ *((\d+) passed, \d+ failed(, \d+ skipped)?)\s*$", log, re.MULTILINE)
    summary, passed, skipped = counts[-1] if counts else ("", "", "")
    if code is None:
        return Result(TIMED_OUT)
    if code != 0:
        return Result(FAILED, summary or f"exit code {code}")
    return Result(CANNOT_RUN if skipped or passed == "0" else PASSED, summary)


class Qualification:
    def __init__(self, commit: str, folder: Path, steps: list[Step]) -> None:
        self.commit, self.folder = commit, folder
        self.steps = {step.name: step for step in steps}

    def select(self, patterns: list[str], skipped: list[str]) -> list[Step]:
        """With the steps that they depend on."""
        def matching(wanted: list[str]) -> set[str]:
            for pattern in wanted:
                if not fnmatch.filter(self.steps, pattern):
                    sys.exit(f"no step is called {pattern}; --list shows them")
            return {name for pattern in wanted for name in fnmatch.filter(self.steps, pattern)}

        names = matching(patterns or ["*"]) - matching(skipped)
        names |= {each for name in names for each in self.steps[name].after}
        return [step for step in self.steps.values() if step.name in names]

    def result(self, step: Step) -> Result:
        file = self.folder / f"{step.name}.json"
        return Result(**json.loads(file.read_bytes())) if file.exists() else Result(NOT_RUN)

    def record(self, step: Step, result: Result) -> None:
        new = self.folder / f"{step.name}.new"
        new.write_text(json.dumps(dataclasses.asdict(result)), encoding="utf-8")
        new.replace(new.with_suffix(".json"))

    def run(self, step: Step, retry: bool) -> None:
        before = self.result(step)
        is_final = before.outcome == PASSED or (before.outcome in (FAILED, TIMED_OUT) and not retry)
        if is_final and before.command == step.command:
            return
        missing = [name for name in step.after if self.result(self.steps[name]).outcome != PASSED]
        if why := step.obstacle() or (missing and f"it needs the step {missing[0]}"):
            return self.record(step, Result(CANNOT_RUN, why, attempts=before.attempts))
        log = self.folder / f"{step.name}.log"
        if before.outcome in (FAILED, TIMED_OUT):
            log.replace(self.folder / f"{step.name}.attempt-{before.attempts}.log")
        print(f"==> {step.name}: about {step.minutes} min, log {log}", flush=True)
        self.record(step, Result(NOT_RUN, "interrupted", attempts=before.attempts))
        shutil.rmtree(HOST_LOGS, ignore_errors=True)
        began = time.monotonic()
        result = judge(execute(step, log), log.read_text(encoding="utf-8", errors="replace"))
        if clean_commit() != self.commit:
            sys.exit(f"the checkout changed during the step {step.name}, whose result is discarded")
        result.seconds, result.command, result.attempts = time.monotonic() - began, step.command, before.attempts + 1
        if HOST_LOGS.exists():
            HOST_LOGS.replace(self.folder / f"{step.name}.attempt-{result.attempts}.hosts")
        self.record(step, result)
        print(f"    {result.outcome} {result.detail}", flush=True)

    def table(self) -> str:
        """Of all steps, so that a partial run does not look complete."""
        results = {name: self.result(step) for name, step in self.steps.items()}
        passed = sum(each.outcome == PASSED for each in results.values())
        lines = [f"Qualification of commit {self.commit}: {passed} of {len(results)} steps passed.", "",
                 "| step | result | minutes | detail |", "|---|---|---|---|"]
        for name, each in results.items():
            details = [each.detail, f"attempt {each.attempts}" if each.attempts > 1 else ""]
            minutes = f"{each.seconds / 60:.1f}" if each.command else ""
            lines.append(f"| {name} | {each.outcome} | {minutes} | {'; '.join(filter(None, details))} |")
        return "\n".join(lines) + "\n"

    def run_all(self, steps: list[Step], retry: bool) -> int:
        self.folder.mkdir(parents=True, exist_ok=True)
        with (self.folder.parent / "lock").open("w", encoding="ascii") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                sys.exit("another qualification is running in this checkout")
            ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
            for number in INTERRUPTS:
                if number == signal.SIGINT or signal.getsignal(number) != signal.SIG_IGN:  # nohup ignores SIGHUP
                    signal.signal(number, signal.default_int_handler)
            try:
                for step in steps:
                    self.run(step, retry)
            except KeyboardInterrupt:
                return 130
            finally:
                (self.folder / "table.md").write_text(self.table(), encoding="utf-8")
                print("\n" + self.table(), end="")
        return 0 if all(self.result(step).outcome == PASSED for step in steps) else 1


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("patterns", nargs="*", metavar="STEP", help="a name, or a pattern such as 'vm-*'; all by default")
    parser.add_argument("--skip", action="append", default=[], metavar="STEP", help="leave these steps out")
    parser.add_argument("--list", action="store_true", help="print the steps with their expected minutes and commands")
    parser.add_argument("--retry", action="store_true", help="run failed steps again")
    parser.add_argument("--minutes", type=int, default=30, help="of each generated test and of fuzzing; 30")
    parser.add_argument("--previous", metavar="COMMIT",
                        help=f"the previous release; by default the last release tag, or else {LAST_UNTAGGED_RELEASE}")
    return parser.parse_args()


def main() -> int:
    arguments = parse()
    commit = git("rev-parse", "HEAD")
    previous = (arguments.previous or git("describe", "--tags", "--abbrev=0", "--match=v*+mk.*", "--exclude=*-rc.*", "HEAD^")
                or LAST_UNTAGGED_RELEASE)
    previous_commit = git("rev-parse", "--verify", "--quiet", previous + "^{commit}")
    if not previous_commit:
        sys.exit(f"this clone lacks the previous release {previous}; --previous names another commit")
    folder = ROOT / "build" / "qualify" / commit
    qualification = Qualification(commit, folder, qualify_steps.steps(folder, previous_commit, arguments.minutes))
    steps = qualification.select(arguments.patterns, arguments.skip)
    if arguments.list:
        for step in steps:
            print(f"{step.name:22} {step.minutes:3} min  {qualification.result(step).outcome:10}  {step.command}")
        print(f"{len(steps)} steps, about {sum(step.minutes for step in steps) / 60:.1f} hours on two processors")
        return 0
    if not clean_commit():
        sys.exit("the checkout has changes that are in no commit, and results belong to a commit")
    return qualification.run_all(steps, arguments.retry)


if __name__ == "__main__":
    sys.exit(main())
