"""The real Ansible with the modules of kubernetes.core, in one play as people write them."""

import json
import os
import shutil
import subprocess
import unittest

from lab.fixture import OnSharedCluster, deployment, long

PLAY = """
- hosts: localhost
  gather_facts: false
  collections: [kubernetes.core]
  tasks:
  - k8s: {definition: "{{ web }}", namespace: "{{ space }}", wait: true, wait_timeout: 60}
    register: made
  - assert: {that: made.changed and made.result.status.readyReplicas == 1}
  - k8s: {definition: "{{ web }}", namespace: "{{ space }}", apply: true}
  - k8s: {definition: "{{ web }}", namespace: "{{ space }}", apply: true}
    register: same
  - assert: {that: not same.changed}
  - k8s_scale: {kind: Deployment, name: web, namespace: "{{ space }}", replicas: 2, wait_timeout: 60}
  - k8s_json_patch:
      {kind: Deployment, name: web, namespace: "{{ space }}", patch: [{op: add, path: /metadata/labels, value: {tier: front}}]}
  - k8s_info: {kind: Pod, namespace: "{{ space }}", label_selectors: [app=web], wait: true}
    register: pods
  - assert: {that: pods.resources | length == 2}
  - set_fact: {pod: "{{ pods.resources[0].metadata.name }}"}
  - k8s_cp: {namespace: "{{ space }}", pod: "{{ pod }}", remote_path: /tmp/big, local_path: "{{ big }}", no_preserve: true}
  - k8s_exec: {namespace: "{{ space }}", pod: "{{ pod }}", command: "wc -c /tmp/big"}
    register: counted
  - assert: {that: "counted.stdout.split()[0] == '300000' and counted.rc == 0"}
  - k8s_cp: {namespace: "{{ space }}", pod: "{{ pod }}", remote_path: /tmp/big, local_path: "{{ big }}.back", state: from_pod}
  - k8s_log: {namespace: "{{ space }}", name: "{{ pod }}"}
    register: log
  - assert: {that: "'started' in log.log"}
  - k8s_taint: {name: "{{ node }}", taints: [{key: example.com/play, effect: PreferNoSchedule}]}
  - k8s_taint: {name: "{{ node }}", taints: [{key: example.com/play, effect: PreferNoSchedule}], state: absent}
  - k8s_drain: {name: "{{ node }}", state: cordon}
  - k8s_drain: {name: "{{ node }}", state: uncordon}
  - k8s_cluster_info: {}
    register: cluster
  - assert: {that: "cluster.version.server.kubernetes.gitVersion is match('v1')"}
  - k8s: {kind: Deployment, name: web, namespace: "{{ space }}", state: absent, wait: true, wait_timeout: 60}
"""


@unittest.skipIf(shutil.which("ansible-playbook") is None, "needs the package ansible, which this machine does not have")
@long
class Ansible(OnSharedCluster):
    def test_a_play_deploys_scales_copies_runs_and_removes(self):
        folder = os.path.join(self.cluster.host.folder, "ansible")
        os.makedirs(folder)
        play, variables, big = (os.path.join(folder, name) for name in ("play.yaml", "variables.json", "big"))
        with open(big, "wb") as out:
            out.write(bytes(range(250)) * 1200)
        web = {"apiVersion": "apps/v1", "kind": "Deployment", **deployment("web", command=["/bin/serve"])}
        known = {"space": self.namespace, "node": self.cluster.host.name, "web": web,
                 "big": big, "ansible_python_interpreter": "/usr/bin/python3"}
        for path, text in ((play, PLAY), (variables, json.dumps(known))):
            with open(path, "w", encoding="utf-8") as out:
                out.write(text)
        done = subprocess.run(["ansible-playbook", "-i", "localhost,", "-c", "local", "-e", "@" + variables, play],
                              capture_output=True, text=True, timeout=300, check=False,
                              env={"PATH": os.environ["PATH"], "HOME": folder, "LC_ALL": "C.UTF-8",
                                   "K8S_AUTH_KUBECONFIG": self.cluster.kubeconfig})
        self.assertEqual(done.returncode, 0, done.stdout[-4000:] + done.stderr)
        with open(big, "rb") as sent, open(big + ".back", "rb") as came:
            self.assertEqual(sent.read(), came.read())
