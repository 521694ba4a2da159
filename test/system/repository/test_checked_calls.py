"""The linter refuses each way in which an unchecked string could reach C."""

import os
import runpy
import unittest

from lab import fixture

offences = runpy.run_path(os.path.join(os.path.dirname(__file__), "../../../scripts/lint/checked_calls.py"))["offences"]


@fixture.unprivileged
class CheckedCalls(unittest.TestCase):
    def test_raw_calls_and_conversions_are_refused(self):
        for line in ("::unlink(path.data());", "mkdirat(fd.get(), name.data(), 0);", "std::fopen(name, mode);",
                     "SSL_set1_host(ssl, host.c_str());", "std::filesystem::remove_all(path);", "std::ofstream file(path);",
                     'fs::remove("/var/" + name);'):
            with self.subTest(line):
                self.assertEqual([number for number, _ in offences("src/a/b.cc", "std::puts(text);\n" + line)], [2])

    def test_checked_calls_and_output_are_accepted(self):
        source = 'sys::unlink(a);  // not ::unlink(path.c_str())\nstd::printf("%s;",\n text.c_str());\nfs::remove(c_string(a));'
        self.assertEqual(list(offences("src/a/b.cc", source)), [])
