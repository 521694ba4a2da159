"""The areas of the system tests, and their choice for a change."""

import pathlib
import subprocess
import unittest

from lab import fixture

ROOT = pathlib.Path(__file__).resolve().parents[3]
FILES = list(ROOT.glob("test/system/*/test_*.py"))
AREAS = {file.parent.name for file in FILES}


def areas_of(*paths):
    command = ["bash", "-euo", "pipefail", "-c", "source scripts/lib/areas.sh; areas_of"]
    return set(subprocess.check_output(command, cwd=ROOT, input="".join(path + "\n" for path in paths), text=True).split())


@fixture.unprivileged
class Areas(unittest.TestCase):
    def test_each_module_has_an_area_and_each_area_a_module(self):
        chosen = {file.parent.name: areas_of(str(file.relative_to(ROOT))) for file in ROOT.glob("src/*/CMakeLists.txt")}
        self.assertEqual([module for module in chosen if not chosen[module]], [], "add them to test/system/areas.txt")
        self.assertEqual(set().union(*chosen.values()), AREAS)

    def test_headers_tests_and_their_libraries_choose_areas(self):
        self.assertEqual(areas_of("include/mk/dns/a.h", "src/gateway/a_test.cc", "LICENSE"), {"network"})
        self.assertEqual(areas_of("test/system/pods/test_cri.py", "src/dns/README.md"), {"pods", "repository"})
        self.assertEqual(areas_of("test/system/routing/stage.py"), {"ingress"})
        self.assertEqual(areas_of("test/system/lab/host.py"), AREAS)

    def test_the_runner_reaches_every_file(self):
        self.assertEqual(sorted(ROOT.glob("test/system/**/test_*.py")), sorted(FILES), "a test belongs in an area's directory")
        self.assertEqual(sorted(file.name for file in FILES), sorted({file.name for file in FILES}), "names must be unique")
