"""The steps of scripts/qualify.py: everything that a release needs and .ci/run does not do."""

import dataclasses
import os
import platform
import shlex
import shutil
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ARCHITECTURES = ("amd64", "arm64", "arm")
RELEASE_URL = "http://10.0.2.100/release"  # where the virtual machines find it
DEV = "scripts/build.sh dev mk"
UPGRADE_TESTS = "test_previous_release test_rolling_upgrade UpgradedStorage UpgradedNode TrashAcrossReleases"
SYSTEM = "/usr/bin/python3 test/system/run.py"
# Tests that the local kernel may leave out.
KERNEL_TESTS = {"wireguard": "test_encryption test_external_ip", "apparmor": "test_app_armor", "nfs": "test_nfs.",
                "cgroup-v2": "test_node_resources", "quotas": "test_volume_quotas"}


def needs_nothing() -> str:
    return ""


def needs_root() -> str:
    return "" if os.geteuid() == 0 else "it needs root"


def needs_build_host() -> str:
    is_debian = platform.freedesktop_os_release().get("VERSION_CODENAME") in ("bookworm", "trixie")
    return needs_root() if is_debian and platform.machine() == "x86_64" else "it needs Debian 12 or 13 on x86-64"


def needs_micromamba() -> str:
    return needs_root() if shutil.which("micromamba") else "it needs micromamba"


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    minutes: int  # expected on two processors with an empty compiler cache, but with the dev build in it
    command: str  # for bash -e, in the repository's root
    after: tuple[str, ...] = ()  # the steps whose files it uses
    obstacle: Callable[[], str] = needs_root  # why this machine cannot run it

    @property
    def limit_seconds(self) -> float:
        return 60 * (3 * self.minutes + 15)


def steps(folder: Path, previous: str, minutes: int) -> list[Step]:
    """`folder` is the commit's own, `previous` is the previous release's commit, and `minutes` bounds each open-ended step."""
    return [*tests(folder, previous, minutes), *releases(folder), *machines(folder)]


def unit_tests(build: str) -> str:
    """The command that runs the test programs in that folder of build/."""
    return (f"source scripts/lib/unit_tests.sh; run_unit_tests {build}; "
            'echo "$UNIT_PASSED passed, $UNIT_FAILED failed"; [ "$UNIT_FAILED" -eq 0 ]')


def tests(folder: Path, previous: str, minutes: int) -> list[Step]:
    clone = shlex.quote(str(folder / "previous"))
    other = f"MK_OTHER_RELEASE={clone}/build/dev/mk"
    asan = "scripts/build.sh asan mk"
    fuzz_seconds = max(1, 2 * 60 * minutes // len(list(ROOT.glob("src/**/*_fuzz.cc"))))  # two targets run at a time
    return [
        Step("previous", 6, f"rm -rf {clone}; git clone --quiet --no-checkout . {clone}; cd {clone}; "
                            f"git checkout --quiet --detach {previous}; {DEV}", obstacle=needs_nothing),
        Step("upgrade", 4, f"{DEV}; {other} {SYSTEM} {UPGRADE_TESTS}", ("previous",)),
        Step("lint", 12, f"scripts/install_packages.sh unit lint; {DEV} mk_test_pch; MK_LINT=all scripts/lint.sh"),
        Step("long-unit", 16, f"{DEV} unit_tests; export MK_SEEDS=200 UNIT_LONG=1 UNIT_SECONDS=3600; {unit_tests('dev')}"),
        Step("long-system", 25, f"{DEV}; {other} {SYSTEM} --only-long --skip differential.Whole --skip test_pairs "
                                "--skip test_ingress_generated --skip test_generated --skip test_growth", ("previous",)),
        Step("unprivileged", 5, f"{DEV}; {SYSTEM} --unprivileged"),
        Step("growth", 50, "scripts/build.sh release mk; bench/run.py --only growth"),
        Step("differential", 8, f"{DEV}; test/system/generate.py differential"),
        Step("node-differential", 15, f"{DEV}; test/system/generate.py node_differential"),
        Step("pairs", 6, f"{DEV}; test/system/generate.py pairs"),
        Step("generated", minutes + 12,
             f"{asan}; test/system/generate.py generated --mk build/asan/mk --minutes {minutes} 1000"),
        Step("history", minutes + 4, f"{DEV}; {other} test/system/generate.py history --minutes {minutes} 1000",
             ("previous",)),
        Step("life", minutes + 6, f"{DEV}; test/system/generate.py life --minutes {minutes} 1000"),
        Step("exposure", minutes + 2, f"{DEV}; test/system/generate.py exposure --minutes {minutes} 1000"),
        Step("routing", minutes + 1, f"{DEV}; test/system/generate.py routing --minutes {minutes}"),
        Step("slow-start-asan", 5, f"{asan}; {SYSTEM} --long --mk build/asan/mk test_slow_start"),
        Step("threads", 16, "scripts/test_threads.sh"),
        Step("fuzz", minutes + 25, f"FUZZ_JOBS=2 scripts/fuzz.sh {fuzz_seconds}", obstacle=needs_nothing),
        Step("unjoined", 30, "scripts/install_packages.sh build unit; cmake --preset dev -B build/unjoined -DMK_JOIN=OFF; "
                             "cmake --build build/unjoined --target mk unit_tests linktests -- -k 0",
             obstacle=needs_nothing),
        Step("newest", 15, f"scripts/build_newest.sh api_test net_test pki_test rt_test; {unit_tests('newest')}; "
                           f"{SYSTEM} --mk build/newest/mk test_guestbook test_wire test_ingress.", obstacle=needs_micromamba),
        Step("coverage", 35, "scripts/coverage.sh"),
    ]


def releases(folder: Path) -> list[Step]:
    dist, root = (shlex.quote(str(folder / name)) for name in ("dist", "root"))
    return [
        *(Step(f"release-{each}", 15, f"packaging/build.sh {RELEASE_URL} {dist} {each}", obstacle=needs_build_host)
          for each in ARCHITECTURES),
        Step("bundled-runtime", 3, f"rm -rf {root}; INSTALL_MK_URL={dist} INSTALL_MK_ROOT={root} sh {dist}/install.sh; "
                                   f"MK_PREFER_BUNDLED_BIN=true {SYSTEM} --mk {root}/usr/local/bin/mk test_pod_ test_workloads",
             ("release-amd64",)),
        *(Step(f"reproducible-{each}", 16, f"packaging/compare_builds.sh {dist} {each}", (f"release-{each}",))
          for each in ARCHITECTURES),
        *(Step(f"board-{each}", 3, f"test/machines/boards.py --release {dist} {each}", (f"release-{each}",))
          for each in ARCHITECTURES),
    ]


def machines(folder: Path) -> list[Step]:
    def with_release(name: str, minutes: int, script: str, words: str = "") -> Step:
        command = f"test/machines/{script} --release {shlex.quote(str(folder / 'dist'))} {words}"
        return Step(name, minutes, command.strip(), ("release-amd64",))

    previous = shlex.quote(str(folder / "previous"))
    traits = sorted(each.stem for each in ROOT.glob("test/machines/traits/*.sh") if each.stem not in ("laptop", "drbd"))
    return [
        *(with_release(f"vm-{system}", 21 if system in ("apparmor", "reduced-kernel", "selinux") else 12, "first_hour.py",
                       f"--system {system}") for system in ("debian-11", "debian-12", "openrc", *traits)),
        with_release("vm-debian-13-package", 12, "first_hour.py", "--system debian-13 --package"),
        with_release("vm-clone", 8, "first_hour.py", "--clone"),
        with_release("vm-laptop", 20, "laptop.py"),
        with_release("vm-stories", 41, "stories.py"),
        with_release("vm-damage", 5, "damage.py"),
        Step("release-previous", 15, f"cd {previous}; packaging/build.sh {RELEASE_URL} dist amd64", ("previous",),
             needs_build_host),
        dataclasses.replace(with_release("vm-mirrored", 75, "mirrored.py", f"--earlier {previous}/dist/mk-linux-amd64"),
                            after=("release-amd64", "release-previous")),
        with_release("vm-mirrored-servers", 15, "mirrored.py", "--servers --hardware ext4-512-two power_cut power_cut_of_both "
                     "shutdown_of_both isolation lost_quorum lost_peer_and_quorum"),
        Step("vm-devices", 5, f"{DEV}; test/machines/devices.py", obstacle=needs_build_host),
        *(Step(f"kernel-{name}", 25 if name == "wireguard" else 5, f"{DEV}; test/machines/kernel.py {words}",
               obstacle=needs_build_host) for name, words in KERNEL_TESTS.items()),
        Step("kernel-unit", 5, "scripts/build.sh dev podnetwork_test; test/machines/kernel.py --unit "
                               "build/dev/src/podnetwork/podnetwork_test -- '-#' '[#wireguard_test],[#relay_test]'",
             obstacle=needs_build_host),
    ]
