"""The body of a request to a subresource names the object of its URL."""

import unittest

from lab import fixture
from lab.cluster import Cluster
from lab.wait import eventually


@fixture.unprivileged
class SubresourceBodies(unittest.TestCase):
    def test_another_name_or_namespace_is_refused(self):
        cluster = Cluster(fixture.lab, "bodies", agent=False)
        self.addCleanup(cluster.host.end)
        api, core, apps = cluster.start().api, "/api/v1/namespaces/default", "/apis/apps/v1/namespaces/default"
        eventually(lambda: api.create(core + "/pods", fixture.pod("p")))
        api.create(core + "/serviceaccounts", {"metadata": {"name": "p"}})
        api.create(apps + "/deployments", fixture.deployment("p", 0))
        for method, path, body in (("POST", core + "/pods/p/binding", {"target": {"name": "n"}}),
                                   ("POST", core + "/pods/p/eviction", {}),
                                   ("POST", core + "/serviceaccounts/p/token", {"spec": {}}),
                                   ("PUT", apps + "/deployments/p/scale", {"spec": {"replicas": 0}})):
            statuses = [api.request(method, path, body | {"metadata": {"name": name, "namespace": namespace}}).status
                        for name, namespace in (("other", "default"), ("p", "kube-system"), ("p", "default"))]
            self.assertEqual(statuses, [400, 400, 201 if method == "POST" else 200], path)
