"""Mistakes that the API accepts and only the kubelet can notice. Each names its cause, and the pod can be deleted."""

from lab import fixture
from lab.fixture import pod
from lab.wait import eventually


def with_sub_path(name, expression):
    return pod(name, env=[{"name": "UP", "value": "../.."}], spec={"volumes": [{"name": "v", "emptyDir": {}}]},
               volumeMounts=[{"name": "v", "mountPath": "/v", "subPathExpr": expression}])


class PodMistakes(fixture.PodsOnSharedCluster):
    def expect_event(self, body, text):
        name = self.create(body)["metadata"]["name"]
        eventually(lambda: self.assertIn(text, "\n".join(self.events(name).values())) is None, 30, "an event with the cause")
        self.assertFalse(any(each["ready"] for each in self.read(name)["status"].get("containerStatuses", [])))
        self.remove(name)

    def test_a_volume_names_a_missing_key(self):
        self.api.create(self.core + "/configmaps", {"metadata": {"name": "settings"}, "data": {"present": "1"}})
        volume = {"name": "v", "configMap": {"name": "settings", "items": [{"key": "absent", "path": "file"}]}}
        self.expect_event(pod("key", spec={"volumes": [volume]}, volumeMounts=[{"name": "v", "mountPath": "/v"}]),
                          "references non-existent config key: absent")

    def test_a_sub_path_uses_a_missing_variable(self):
        self.expect_event(with_sub_path("missing", "$(ABSENT)"), "missing value for")

    def test_a_sub_path_expands_to_the_parent_directory(self):
        self.expect_event(with_sub_path("parent", "$(UP)/etc"), 'subPath "../../etc"')

    def test_a_probe_names_a_missing_port(self):
        for action in ("httpGet", "tcpSocket"):
            self.expect_event(pod(action.lower(), readinessProbe={action: {"port": "absent"}, "periodSeconds": 1}),
                              "invalid port")
