"""The server token authenticates a snapshot's state."""

import glob
import hashlib
import json
import os
import subprocess
import unittest

from lab import fixture
from lab.cluster import Cluster
from test_released_data import RELEASED
from test_snapshots import run, saved_name


def change_state(source, target):
    """Writes a copy of a snapshot with another state and valid checksums."""
    with open(source, "rb") as opened:
        whole = opened.read()
    length = int.from_bytes(whole[-16:-8], "little")
    state, facts = whole[:-48 - length], json.loads(whole[-48 - length:-48])
    state = bytes([state[0] ^ 1]) + state[1:]
    text = json.dumps({**facts, "sha256": hashlib.sha256(state).hexdigest()}).encode()
    with open(target, "wb") as opened:
        opened.write(state + text + hashlib.sha256(text).digest() + len(text).to_bytes(8, "little") + whole[-8:])


@fixture.unprivileged
class SnapshotAuthentication(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(fixture.lab, "signed", agent=False)
        self.addCleanup(self.cluster.host.end)

    def test_a_modified_state_is_refused(self):
        cluster = self.cluster.start()
        cluster.api.create("/api/v1/namespaces/default/configmaps", {"metadata": {"name": "original-name"}})
        saved = os.path.join(cluster.data, "server", "snapshots", saved_name(run(cluster, "snapshot", "save")))
        cluster.stop()
        modified = os.path.join(cluster.host.folder, "modified")
        change_state(saved, modified)
        self.assertIn("was modified after it was saved", run(cluster, "snapshot", "restore", modified, check=False).stderr)
        self.assertNotIn("not authenticated", run(cluster, "snapshot", "restore", saved).stderr)
        cluster.start().api.get("/api/v1/namespaces/default/configmaps/original-name")

    @fixture.privileged
    def test_a_snapshot_of_an_earlier_release_is_restored_with_a_warning(self):
        folder = self.cluster.host.folder
        subprocess.run(["tar", "-xJf", RELEASED + "/format-1.tar.xz", "-C", folder], check=True)
        [snapshot] = glob.glob(folder + "/server/server/snapshots/*")
        with open(folder + "/server/server/token", encoding="ascii") as known:
            restored = run(self.cluster, "snapshot", "restore", snapshot, "--token", known.read().strip())
        self.assertIn("is not authenticated", restored.stderr)
