"""The steps of the first hour on an enforcing host. The guestbook runs already, without --selinux and under the stock policy."""

import json

from lab import IMAGE, Story, apply_pod, wait_for
from machine import Machine

CONTEXT = "cat /proc/self/attr/current"
ROOT_USER = {"runAsUser": 0}
WAITS = "trap exit TERM; until [ -e /tmp/end ]; do sleep 3 & wait; done"
CLAIM = json.dumps({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "owned"},
                    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}})
RUNC = json.dumps({"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": "runc"}, "handler": "runc"})
VOLUMES = {"empty": {"emptyDir": {}}, "memory": {"emptyDir": {"medium": "Memory"}},
           "claim": {"persistentVolumeClaim": {"claimName": "owned"}}, "config": {"configMap": {"name": "kube-root-ca.crt"}},
           "image": {"image": {"reference": IMAGE}}}
USES_ITS_FILES = ("for f in /own /empty/own /memory/own /claim/own /dev/shm/own /dev/termination-log; do echo mine > $f; done; "
                  "cat /config/ca.crt /etc/hosts /etc/resolv.conf /var/run/secrets/*/*/token > /dev/null; "
                  "cat /image/bin/sh > /dev/null; chown 1000 /own; echo started > /dev/stdout")
OWNER = {"volumes": [{"name": name, **source} for name, source in VOLUMES.items()],
         "containers": [{"name": "main", "image": IMAGE, "command": ["sh", "-ec", f"{USES_ITS_FILES}; {WAITS}"],
                         "securityContext": ROOT_USER,
                         "volumeMounts": [{"name": name, "mountPath": "/" + name} for name in VOLUMES]}]}
# The owner's files, as the host has them: in its root file system, in two emptyDirs and in its claim.
FILES = ("$(cd /var/lib/mk && ls agent/containers/*/rootfs/own agent/pods/*/volumes/*empty-dir/*/own storage/*/own "
         "| sed 's|^|/mk/|')")


def neighbour(level: str) -> dict[str, object]:
    """Its containers see mk's data directory, are root, and differ only in their labels."""
    contexts = {"other": {}, "same": {"seLinuxOptions": {"level": level}, "allowPrivilegeEscalation": False},
                "privileged": {"privileged": True}}
    return {"runtimeClassName": "runc", "volumes": [{"name": "mk", "hostPath": {"path": "/var/lib/mk"}}],
            "containers": [{"name": name, "image": IMAGE, "command": ["sh", "-c", WAITS],
                            "securityContext": {**ROOT_USER, **context},
                            "volumeMounts": [{"name": "mk", "mountPath": "/mk", "mountPropagation": "HostToContainer"}]}
                           for name, context in contexts.items()]}


def tell(machine: Machine, story: Story) -> None:
    def context_of(pod: str) -> str:
        return machine.run(f"kubectl exec {pod} -- {CONTEXT} | tr -d '\\0' | grep container_t:s0:c").strip()

    def start_neighbour() -> str:
        level = context_of("owner").split(":", 3)[3]
        machine.run(f"echo '{RUNC}' | kubectl apply -f - && " + apply_pod("neighbour", neighbour(level)))
        return f"owner: {level}, neighbour: {context_of('neighbour -c other')}"

    def restart() -> str:
        before = context_of("owner")
        machine.run("systemctl restart mk && " + wait_for("kubectl exec owner -- touch /tmp/end", 60))
        machine.run(wait_for("kubectl get pod owner | grep -E '1/1 +Running +1'", 200))
        return machine.run(f"[ {context_of('owner')} = {before} ] && echo {before}")

    story.step("without --selinux, containers are unconfined", lambda: machine.run(
        f"getenforce | grep Enforcing && kubectl exec deploy/front -- {CONTEXT} | grep -a initrc_t"))
    story.step("mk check names the missing policy module", lambda: machine.run("MK_SELINUX=true mk check | grep 'semodule -i'"))
    story.step("the policy gets the module, and mk the flag", lambda: machine.run(
        "cp /root/policy-with-mk /etc/selinux/default/policy/policy.* && load_policy && "
        "printf 'MK_SELINUX=true\\nMK_PREFER_BUNDLED_BIN=true\\n' >> /etc/mk/service.env && systemctl restart mk"))
    story.step("a pod of the bundled crun uses its volumes and its log", lambda: machine.run(
        f"echo '{CLAIM}' | kubectl apply -f - && {apply_pod('owner', OWNER)} && "
        + wait_for("kubectl logs owner | grep started", 30)))
    story.step("a pod of Debian's runc has other categories", start_neighbour)
    story.step("it cannot read the first pod's files", lambda: machine.run(
        f"kubectl exec neighbour -c other -- cat {FILES} 2>&1 | grep -c 'Permission denied' | grep -x 4"))
    story.step("the first pod's level can, and so can a privileged container", lambda: machine.run(
        f"for c in same privileged; do kubectl exec neighbour -c $c -- cat {FILES} | grep -c mine | grep -x 4 || exit; done"))
    story.step("the hostPath volume keeps its label", lambda: machine.run("ls -dZ /var/lib/mk | grep var_lib_t"))
    story.step("a container that restarts after mk keeps its categories", restart)
    story.step("the operator labels a hostPath for the next pod", lambda: machine.run(
        "kubectl delete pod owner neighbour --wait=false && mkdir /root/notes && chcon -t container_file_t /root/notes"))
