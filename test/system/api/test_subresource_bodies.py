"""The body of a request to a subresource names the object of its URL."""

from lab import fixture


@fixture.unprivileged
class SubresourceBodies(fixture.OnSharedCluster):
    def test_another_name_or_namespace_is_refused(self):
        api, core, apps = self.api, self.core, self.apps
        api.create(core + "/pods", fixture.pod("p", spec={"schedulerName": "none", "terminationGracePeriodSeconds": 0}))
        api.create(core + "/serviceaccounts", {"metadata": {"name": "p"}})
        api.create(apps + "/deployments", fixture.deployment("p", 0))
        for method, path, body in (("POST", core + "/pods/p/binding", {"target": {"name": "n"}}),
                                   ("POST", core + "/pods/p/eviction", {}),
                                   ("POST", core + "/serviceaccounts/p/token", {"spec": {}}),
                                   ("PUT", apps + "/deployments/p/scale", {"spec": {"replicas": 0}})):
            statuses = [api.request(method, path, body | {"metadata": {"name": name, "namespace": namespace}}).status
                        for name, namespace in (("other", self.namespace), ("p", "kube-system"), ("p", self.namespace))]
            self.assertEqual(statuses, [400, 400, 201 if method == "POST" else 200], path)
