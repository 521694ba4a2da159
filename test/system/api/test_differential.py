"""The real kube-apiserver judges mk's responses. differential/README.md describes the comparison."""

import contextlib
import unittest

from differential import applies, authorization, controllers, extensions, kinds, kubelets, messages, scenarios, servers
from differential.comparison import Comparison
from lab import fixture


class Sample(unittest.TestCase):
    SHARE = 0.1  # of the generated cases; the scenarios always run whole
    KINDS = ("Pod", "Service", "ConfigMap")  # whose generated writes are sent; None means all

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.pair = stack.enter_context(servers.start(fixture.lab.mk))

    def compare(self, suite, *names):
        comparison = Comparison(self.pair, self.SHARE)
        suite.run(comparison, *names)
        self.assertGreater(comparison.counts.total(), 100)
        return comparison

    def assert_no_difference(self, suite):
        comparison = self.compare(suite)
        self.assertEqual(len(comparison.differences), 0, comparison.report())

    def test_every_kind_that_both_serve_has_a_seed(self):
        seeded = {(seed["apiVersion"], seed["kind"]) for _, _, seed in kinds.seeds()}
        unseeded = {(version, kind) for version, kind in kinds.writable_kinds(self.pair) - seeded if ".test/" not in version}
        self.assertEqual(unseeded, set())

    def test_generated_writes(self):
        comparison = self.compare(kinds, self.KINDS)
        self.assertTrue(comparison.meets_goals(), comparison.report())

    def test_patches_options_and_schemas(self):
        self.assert_no_difference(scenarios)

    def test_sequences_of_applies(self):
        comparison = self.compare(applies)
        self.assertTrue(comparison.meets_goals(), comparison.report())

    def test_authorization(self):
        self.assert_no_difference(authorization)


class Observers(unittest.TestCase):
    """What programs other than the client see."""

    def test_admission_reviews_and_audit_events(self):
        with servers.start(fixture.lab.mk, audit=True) as pair:
            comparison = messages.run(pair)
        self.assertEqual(len(comparison.differences), 0, comparison.report())
        self.assertGreater(comparison.counts.total(), 400)

    def test_requests_to_webhooks_and_aggregated_servers(self):
        comparison = extensions.run(fixture.lab.mk)
        self.assertEqual(len(comparison.differences), 0, comparison.report())
        self.assertGreater(comparison.counts.total(), 400)

    @fixture.long
    def test_the_objects_and_events_of_controllers(self):
        with servers.start(fixture.lab.mk, controllers=True) as pair:
            for comparison in controllers.run(pair):
                self.assertEqual(len(comparison.differences), 0, comparison.report())
        self.assertGreater(comparison.counts.total(), 30)

    @fixture.long
    def test_the_statistics_and_pods_of_kubelets(self):
        comparison = kubelets.run(fixture.lab)
        self.assertEqual(len(comparison.differences), 0, comparison.report(400))
        self.assertGreater(comparison.counts.total(), 100)


@fixture.long
class Whole(Sample):
    SHARE, KINDS = 1.0, None
