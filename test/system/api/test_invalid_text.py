"""Bytes that are not UTF-8, and other values that JSON cannot carry, never reach the store."""

from lab import fixture


class InvalidText(fixture.PodsOnSharedCluster):
    def message_of(self, script, **more):
        pod = self.finish(fixture.pod("job", ["sh", "-c", script], spec={"restartPolicy": "Never"}, **more))
        return pod["status"]["containerStatuses"][0]["state"]["terminated"]["message"]

    def test_a_log_is_cut_between_characters(self):
        message = self.message_of("for i in $(seq 800); do printf 失; done; echo; exit 1",
                                  terminationMessagePolicy="FallbackToLogsOnError")
        self.assertEqual(message, "失" * 682 + "\n")

    def test_a_termination_message_in_latin_1(self):
        self.assertEqual(self.message_of(r"printf 'caf\351' > /dev/termination-log"), "caf\ufffd")

    def test_field_managers(self):
        for name, query, headers, manager in (("a", "?fieldManager=caf%E9", {}, "caf\ufffd"),
                                              ("b", "", {"User-Agent": b"caf\xe9/1.0"}, "caf\ufffd"),
                                              ("c", "", {"User-Agent": "失".encode() * 50}, "失" * 42)):
            body = {"metadata": {"name": name}, "data": {"a": "b"}}
            made = self.api.expect(201, "POST", f"{self.core}/configmaps{query}", body, headers=headers).json
            self.assertEqual(made["metadata"]["managedFields"][0]["manager"], manager)
        self.cluster.mk_kubectl("-n", self.namespace, "delete", "configmaps", "a", "b", "c")

    def test_an_object_that_could_not_be_read_back_is_refused(self):
        path = f"{self.apps}/controllerrevisions"
        body = '{"metadata": {"name": "a"}, "revision": 1, "data": {"a": %s}}'
        for value in ("[" * 995 + "]" * 995, "1e999"):
            self.api.expect(400, "POST", path, body % value)
        self.assertEqual(self.api.get(path)["items"], [])
