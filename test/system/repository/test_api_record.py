"""The generators of the API data, with small releases of our own, and the record of adopted fields and feature gates."""

import json
import pathlib
import sys
import tempfile
import textwrap
import unittest

from lab import fixture

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "scripts"))
import api_record  # noqa: E402
import gateway_api  # noqa: E402
import kubernetes_api  # noqa: E402

META = """
    type APIGroup struct{}
    type APIGroupList struct{}
    type APIResourceList struct{}
    type APIVersions struct{}
    type Status struct{}
    type Patch struct{}
"""
TYPES = """
    type Lamp struct {
    \tSpec LampSpec `json:"spec"`
    }
    type LampSpec struct {
    \t// +optional
    \tWatts *int32 `json:"watts,omitempty"`
    \t// +featureGate=LampColors
    \tColor *Color `json:"color,omitempty"`
    }
    type Color struct {
    \tHue Hue `json:"hue"`
    }
    type Hue string
    const HueRed Hue = "Red"
"""
ALPHA = '{Version: version.MustParse("1.7"), Default: false, PreRelease: featuregate.Alpha},'
BETA = '{Version: version.MustParse("1.10"), Default: true, PreRelease: featuregate.Beta}, // Default: false before'
LAMP = "io.k8s.api.core.v1.LampSpec"


class InFolder(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = pathlib.Path(folder.name)

    def write(self, name, content):
        file = self.root / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(textwrap.dedent(content) if isinstance(content, str) else json.dumps(content))
        return file


@fixture.unprivileged
class Kubernetes(InFolder):
    def generate(self, *stages, types=TYPES):
        staging = kubernetes_api.STAGING
        self.write(f"{staging}/api/core/v1/register.go", 'const GroupName = ""')
        self.write(f"{staging}/api/core/v1/types.go", types)
        self.write(f"{staging}/apimachinery/pkg/apis/meta/v1/types.go", META)
        self.write(f"{staging}/apimachinery/pkg/version/types.go", "type Info struct{}")
        self.write("api/discovery/aggregated_v2.json", {"items": []})
        self.write("api/discovery/api__v1.json", {"resources": [{"name": "lamps", "kind": "Lamp", "verbs": ["get"]}]})
        table = "\tLampColors: {\n" + "".join(f"\t\t{each}\n" for each in stages) + "\t},\n"
        dependencies = "\tLampColors: {\n\t\tLamps,\n\t},\n"
        self.write(kubernetes_api.GATES[0], f"var gates = {{\n{table}}}\nvar dependencies = {{\n{dependencies}}}\n")
        self.write(kubernetes_api.GATES[1], "package features")
        return kubernetes_api.generate(self.root)

    def changes(self, before, after):
        return list(kubernetes_api.changes(kubernetes_api.facts(before), kubernetes_api.facts(after)))

    def problems(self, data, gates, fields):
        for name, content in data.items():
            self.write(f"src/api/data/{name}.json", content)
        self.write("src/api/adopted_gates.txt", gates)
        self.write("src/api/adopted_fields.txt", "[implemented]\ncore.v1.Lamp: spec\ncore.v1.LampSpec: watts\n" + fields)
        self.write("src/gateway/data/gateway_api.json", [])
        self.write("src/gateway/adopted_fields.txt", "")
        return [each.partition(": ")[2] for each in api_record.problems(self.root)]

    def test_types_become_data(self):
        data = self.generate(ALPHA)
        self.assertEqual(data["schema"][LAMP]["properties"]["watts"], {"type": "integer", "format": "int32"})
        self.assertEqual(data["presence"], {LAMP: ["watts"]})
        self.assertEqual(data["switched_off"], {LAMP: ["color"]})
        self.assertEqual(data["gates"], {"LampColors": {"default": False, "stage": "Alpha"}})

    def test_every_change_is_listed(self):
        before = self.generate(ALPHA)
        after = self.generate(ALPHA, BETA, types=TYPES.replace("*int32", "*int64") + '    const HueBlue Hue = "Blue"\n')
        color = '{"$ref": "io.k8s.api.core.v1.Color"}'
        self.assertEqual(self.changes(before, after), [
            "constant io.k8s.api.core.v1.Hue Blue: absent -> defined",
            f"field {LAMP}.color: {color}, dropped -> {color}",
            f'field {LAMP}.watts: {{"format": "int32", "type": "integer"}} -> {{"format": "int64", "type": "integer"}}',
            "gate LampColors: Alpha, off -> Beta, on"])

    def test_a_stage_that_rules_out_the_previous_release_does_not_apply(self):
        stage = BETA.replace("Beta}", 'Beta, MinCompatibilityVersion: version.MustParse("1.10")}')
        self.assertFalse(self.generate(ALPHA, stage)["gates"]["LampColors"]["default"])

    def test_an_unknown_format_of_gates_is_refused(self):
        with self.assertRaisesRegex(SystemExit, "LampColors: its stages have an unknown format"):
            self.generate(ALPHA.replace("PreRelease", "Stage"))

    def test_a_gate_that_turns_on_needs_decisions(self):
        self.assertEqual(self.problems(self.generate(ALPHA), "", ""), [])
        data = self.generate(ALPHA, BETA)
        self.assertEqual(self.problems(data, "", ""), [
            "needs a decision: LampColors", "needs a decision: core.v1.Color: hue", "needs a decision: core.v1.LampSpec: color"])
        self.assertEqual(self.problems(data, "[implemented]\nLampColors", "core.v1.LampSpec: color\ncore.v1.Color: hue"), [])

    def test_a_limit_must_be_in_the_manual(self):
        data, gates, fields = self.generate(ALPHA, BETA), "[docs/a.md]\nLampColors", "[docs/a.md]\ncore.v1.LampSpec: color"
        self.assertIn("color is below [docs/a.md], which is no decision", self.problems(data, gates, fields))
        self.write("docs/a.md", "`LampColors` is missing, so a lamp has no color.")
        self.assertEqual(self.problems(data, gates, fields), ["docs/a.md does not name the limit `color`"])
        self.write("docs/a.md", "`LampColors` is missing, so `spec.color` has no effect.")
        self.assertEqual(self.problems(data, gates, fields), [])

    def test_a_decision_for_a_gate_that_is_off_must_go(self):
        self.assertEqual(self.problems(self.generate(ALPHA), "[implemented]\nLampColors", ""),
                         ["is gone or off, so remove it: LampColors"])


@fixture.unprivileged
class GatewayApi(InFolder):
    RULE = {"rule": "self.size() < 9", "message": "their words"}

    def definitions(self, rule):
        doors = {"type": "array", "description": "Their words.", gateway_api.RULES: [rule], "items": {
            "type": "object", "properties": {"description": {"type": "string", "enum": ["Front"]}}}}
        schema = {"openAPIV3Schema": {"properties": {"spec": {"properties": {"doors": doors}}}}}
        versions = [{"name": name, "served": name == "v1", "storage": name == "v1", "schema": schema}
                    for name in ("v1", "v1alpha1")]
        self.write("config/crd/standard/doors.yaml", {
            "kind": "CustomResourceDefinition", "spec": {"names": {"kind": "House"}, "versions": versions}, "status": {}})
        return gateway_api.read_definitions(self.root)

    def test_a_definition_gets_our_rules_and_no_descriptions(self):
        definitions = self.definitions(self.RULE)
        own = {gateway_api.digest([self.RULE]): {"for": "doors", "rules": [{"rule": "self.size() <= 8", "message": "ours"}]}}
        self.assertEqual(gateway_api.replace_rules(definitions, own), [])
        text = gateway_api.formatted(definitions)
        self.assertEqual(json.loads(text), definitions)
        self.assertEqual(gateway_api.facts(json.loads(text)), gateway_api.facts(definitions))
        self.assertIn("ours", text)
        self.assertNotRegex(text, "[Tt]heir words|v1alpha1")
        self.write("gateway_api.json", text)
        self.assertEqual(list(api_record.gateway_fields(self.root, {})),
                         [("House", "doors"), ("House.doors", "description"), ("House.doors", "description=Front")])

    def test_a_changed_rule_needs_a_new_entry(self):
        own = {gateway_api.digest([self.RULE]): {"for": "doors", "rules": []}}
        self.assertEqual(gateway_api.replace_rules(self.definitions({**self.RULE, "message": "other words"}), own), [])
        missing, unused = gateway_api.replace_rules(self.definitions({"rule": "self.size() < 5"}), own)
        self.assertIn("for House.spec.doors, which checks:\n  self.size() < 5", missing)
        self.assertIn("the release has no rules like", unused)


@fixture.unprivileged
class Record(unittest.TestCase):
    def test_every_feature_gate_and_field_has_a_decision(self):
        self.assertEqual(list(api_record.problems(api_record.ROOT)), [])

    def test_the_gateways_definitions_have_the_rules_of_rules_json(self):
        own, definitions = (json.loads((gateway_api.DATA / name).read_text()) for name in ("rules.json", "gateway_api.json"))
        used = {json.dumps(schema[gateway_api.RULES], sort_keys=True)
                for _, schema in gateway_api.all_nodes(definitions) if gateway_api.RULES in schema}
        self.assertEqual(used, {json.dumps(each["rules"], sort_keys=True) for each in own.values() if each["rules"]},
                         "run scripts/gateway_api.py after a change to rules.json")
