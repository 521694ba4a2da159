"""Operating the store: most servers lost for good, Secrets encrypted on disk, a server that moves."""

import os
import unittest

from lab import fixture
from lab.cluster import Cluster, tail
from lab.servers import MAPS, join, roles, servers, three
from lab.wait import eventually
from test_snapshots import SECRETS, maps, run

HIDDEN = "correct horse battery staple"


class MostServersLost(unittest.TestCase):
    def test_one_goes_on_alone_and_the_others_are_strangers(self):
        first, second, third = three(fixture.lab, self.addCleanup, "q")
        first.api.create(MAPS, {"metadata": {"name": "before"}})
        self.assertEqual(maps(third.api), {"before"})  # two of three suffice for an answer
        for server in (first, second, third):
            server.kill()
        done = run(third, "server", "--cluster-reset", "--advertise-address", third.host.address)
        self.assertIn("only one of its cluster", done.stdout)
        third.start()
        self.assertEqual(roles(third), ["leader"])
        self.assertEqual(maps(third.api), {"before"})
        third.api.create(MAPS, {"metadata": {"name": "alone"}})

        again = join(third, "again").start()
        self.addCleanup(again.host.end)
        eventually(lambda: roles(third) == ["leader", "voter"], 30, "a second server")
        self.assertEqual(maps(again.api), {"before", "alone"})

        # One of the lost ones comes back as it was: it changes nothing, and stops.
        second.server = second.host.start(second.log, *second.server_words())
        self.assertEqual(second.server.wait(30), 1)
        self.assertIn("by a reset or a restore", tail(second.log))
        second.wait_diagnosis("by a reset or a restore")
        self.assertEqual(roles(third), ["leader", "voter"])


@fixture.unprivileged
class HalfReset(unittest.TestCase):
    def test_a_server_whose_reset_was_interrupted_says_so_and_is_reset_again(self):
        cluster = Cluster(fixture.lab, "half", agent=False).start()
        self.addCleanup(cluster.host.end)
        cluster.api.create(MAPS, {"metadata": {"name": "before"}})
        cluster.kill()
        with open(os.path.join(cluster.data, "server", "reset"), "w", encoding="ascii") as mark:
            mark.write("nothing\n")
        cluster.server = cluster.host.start(cluster.log, *cluster.server_words())
        self.assertEqual(cluster.server.wait(20), 1)
        self.assertIn("run `mk server --cluster-reset` again", tail(cluster.log))
        run(cluster, "server", "--cluster-reset")
        cluster.start()
        self.assertEqual(maps(cluster.api), {"before"})


@fixture.unprivileged
class EncryptedSecrets(unittest.TestCase):
    def shows(self, cluster):
        """Files below the server's directory that have the secret in plain."""
        found = []
        for folder, _, files in os.walk(os.path.join(cluster.data, "server")):
            for name in files:
                with open(os.path.join(folder, name), "rb") as opened:
                    if HIDDEN.encode() in opened.read():
                        found.append(name)
        return found

    def status(self, cluster):
        return run(cluster, "secrets-encrypt", "status").stdout

    @fixture.privileged
    def test_they_are_on_no_disk_and_readable_on_every_server(self):
        first = Cluster(fixture.lab, "e1", agent=False, flags=["--secrets-encryption"]).start()
        self.addCleanup(first.host.end)
        # stringData becomes base64 in the store: a label value is what stands there as it is.
        secret = {"metadata": {"name": "s", "annotations": {"hidden": HIDDEN}}, "stringData": {"k": "v"}}
        first.api.create(SECRETS, secret)
        second = join(first, "e2").start()
        self.addCleanup(second.host.end)
        read = lambda api: api.get(SECRETS + "/s")["metadata"]["annotations"]["hidden"]  # noqa: E731
        self.assertEqual(read(second.api), HIDDEN)
        second.api.create(SECRETS, {**secret, "metadata": {**secret["metadata"], "name": "t"}})
        run(first, "snapshot", "save")
        self.assertIn("Encryption: enabled", self.status(second))
        run(second, "secrets-encrypt", "rotate-keys")
        eventually(lambda: "all as this says" in self.status(first), 40, "all rewritten")
        self.assertIn("Key:        2", self.status(first))
        for server in (first, second):
            self.assertEqual(read(server.api), HIDDEN)
        for server in (second, first):
            server.stop()
            self.assertEqual(self.shows(server), [])
        for server in (first, second):
            server.server = server.host.start(server.log, *server.server_words())
        eventually(lambda: first._ready(), 30, "the first server")  # noqa: SLF001
        self.assertEqual(read(first.api), HIDDEN)

    def test_they_are_encrypted_and_decrypted_while_the_cluster_runs(self):
        cluster = Cluster(fixture.lab, "later", agent=False).start()
        self.addCleanup(cluster.host.end)
        cluster.api.create(SECRETS, {"metadata": {"name": "s", "annotations": {"hidden": HIDDEN}}})
        before = int(cluster.api.get(SECRETS + "/s")["metadata"]["resourceVersion"])
        run(cluster, "secrets-encrypt", "enable")
        eventually(lambda: "all as this says" in self.status(cluster), 20, "all encrypted")
        self.assertGreater(int(cluster.api.get(SECRETS + "/s")["metadata"]["resourceVersion"]), before)
        cluster.kill()
        cluster.start()
        self.assertEqual(cluster.api.get(SECRETS + "/s")["metadata"]["annotations"]["hidden"], HIDDEN)
        run(cluster, "secrets-encrypt", "disable")
        eventually(lambda: "all as this says" in self.status(cluster), 20, "all decrypted")
        self.assertEqual(cluster.api.get(SECRETS + "/s")["metadata"]["annotations"]["hidden"], HIDDEN)

    @fixture.privileged
    def test_servers_that_joined_before_read_and_write_them_at_once_and_after_a_restart(self):
        clusters = three(fixture.lab, self.addCleanup, "b")
        clusters[0].api.create(SECRETS, {"metadata": {"name": "s", "annotations": {"hidden": HIDDEN}}})
        run(clusters[1], "secrets-encrypt", "enable")
        eventually(lambda: "all as this says" in self.status(clusters[2]), 40, "all encrypted")
        read = lambda each, name: each.api.get(f"{SECRETS}/{name}")["metadata"]["annotations"]["hidden"]  # noqa: E731
        for number, server in enumerate(clusters):
            server.api.create(SECRETS, {"metadata": {"name": f"s{number}", "annotations": {"hidden": HIDDEN}}})
        for server in clusters:
            server.kill()
            server.start()
            self.assertEqual({read(server, name) for name in ("s", "s0", "s1", "s2")}, {HIDDEN})
        # As one that joined when mk had no such key yet.
        clusters[1].kill()
        os.remove(os.path.join(clusters[1].data, "server", "tls", "encryption.key"))
        clusters[1].start()
        self.assertEqual(read(clusters[1], "s0"), HIDDEN)

    def test_new_keys_reach_every_object_though_mk_is_killed_on_the_way(self):
        cluster = Cluster(fixture.lab, "keys", agent=False, flags=["--secrets-encryption"]).start()
        self.addCleanup(cluster.host.end)
        for number in range(300):
            cluster.api.create(SECRETS, {"metadata": {"name": f"s{number}"}, "data": {"k": "djE="}})
        run(cluster, "secrets-encrypt", "rotate-keys")
        cluster.kill()
        cluster.start()
        eventually(lambda: "all as this says" in self.status(cluster), 40, "all rewritten")
        self.assertIn("Key:        2", self.status(cluster))
        self.assertEqual({each["data"]["k"] for each in cluster.api.get(SECRETS)["items"]}, {"djE="})
        log = tail(cluster.log, 1000)
        self.assertRegex(log, r'stored as the encryption settings say rewritten="[1-9]')


def move(cluster, last):
    """A stopped server's host gets another address."""
    host, old = cluster.host, cluster.host.address
    host.address = old.rpartition(".")[0] + "." + last
    host.run("ip", "addr", "del", old + "/24", "dev", "eth0")
    host.run("ip", "addr", "add", host.address + "/24", "dev", "eth0")
    host.run("ip", "route", "replace", "default", "via", fixture.lab.NETWORK + ".1")


class AnotherAddress(unittest.TestCase):
    def test_a_server_alone_goes_on_under_it_and_can_be_joined_there(self):
        cluster = Cluster(fixture.lab, "moves", agent=False).start()
        self.addCleanup(cluster.host.end)
        cluster.api.create(MAPS, {"metadata": {"name": "before"}})
        cluster.stop()
        move(cluster, "201")
        cluster.start()
        second = join(cluster, "joins").start()
        self.addCleanup(second.host.end)
        eventually(lambda: roles(cluster) == ["leader", "voter"], 30, "two servers")
        self.assertEqual(maps(second.api), {"before"})

    def test_a_server_that_comes_back_under_another_address_is_found(self):
        first, second, third = three(fixture.lab, self.addCleanup, "m")
        third.stop()
        move(third, "200")
        third.start()
        moved = lambda: any(each["apiAddress"].startswith(third.host.address + ":") for each in servers(first))  # noqa: E731
        eventually(moved, 20, "its new address")
        self.assertEqual(roles(first), ["leader", "voter", "voter"])
        second.kill()  # so that the one that moved is needed
        create = lambda: first.client().request("POST", MAPS, {"metadata": {"name": "x"}}, timeout=5).status in (201, 409)  # noqa: E731
        eventually(create, 30, "a write")
        # A stall of either server starts an election, which fails a read. The first answer must have the write.
        self.assertEqual(eventually(lambda: [maps(third.api)], 30, "a read"), [{"x"}])
        version = third.api.get("/version")["gitVersion"]
        # `mk members` waits only two seconds for each version.
        eventually(lambda: run(first, "members").stdout.count(version) == 2, 30, "the versions of the two running servers")
