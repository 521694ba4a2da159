"""The mistakes. README.md names their sources. BusyBox stands in for the applications."""

from lab.fixture import container, deployment, pod
from lab.laboratory import TOOLS
from mistakes.objects import (FOREIGN, FULL_DISK, IMPORTED, PORTS, REGISTRY, RESERVED, SERVE, Mistake, autoscaler, beside, claim,
                              config_map, ingress, job, node_terms, policy, probe, secret, service, shell, thing, volume, web,
                              webhook, widget, with_claim, with_variable, with_volume)

ROLLED_OUT = "rollout status deployment/web"
PULLED = {"imagePullPolicy": "IfNotPresent"}
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
REFUSAL = 'pods is forbidden: User "system:serviceaccount:no-role:default" cannot list resource "pods"'

IMAGES = [
    Mistake("image-name", [web(image=TOOLS.replace("tools", "tolos")), service(), ingress("image-name")],
            f"cannot pull image .*tolos.*its node has {TOOLS}", affects=["Deployment", "Service", "Ingress"]),
    Mistake("image-tag", [web(image=REGISTRY + "/app:v9", replicas=2, **PULLED)],
            r"^cannot pull image \S+:v9: (?!.*pull).*found"),
    Mistake("image-capitals", [web(image="Shop:v1")], "Shop:v1.*lower case"),
    Mistake("imported-latest", [web(image=IMPORTED, imagePullPolicy=None)], "imagePullPolicy is Always", decision=True),
    Mistake("private-image", [web(image=REGISTRY + "/private/app:v1", **PULLED)], "has no imagePullSecrets"),
    Mistake("pull-secret", [web(image=REGISTRY + "/private/db:v1", spec={"imagePullSecrets": [{"name": "login"}]}, **PULLED)],
            "the Secret login does not exist"),
    Mistake("architecture", [web(image=FOREIGN, command=["/shop"])], "riscv64.*(amd64|arm)"),
    Mistake("bad-rollout", [web(), service()], "cannot pull image .*:v2", decision=True,
            then=[ROLLED_OUT, f"set image deployment/web main={TOOLS[:-1]}2"]),
    Mistake("corrected-set", [web(image="missing:v1", kind="StatefulSet")], "StatefulSet has a newer template", repair=True,
            then=["wait --for create pod/web-0", f"set image statefulset/web main={TOOLS}"]),
]

PROGRAMS = [
    Mistake("no-bash", [web(command=["/bin/bash"])], "the image .* has no program /bin/bash"),
    Mistake("one-string", [web(command=["httpd -f -p 8080 -h /etc"]), service()], "whole command.* is taken", decision=True),
    Mistake("only-args", [deployment("web", args=["-port=80"])], "args replace the image's command"),
    Mistake("service-link", [service(), web("httpd -f -p $WEB_PORT")], "Service web .*enableServiceLinks"),
    Mistake("background", [web("httpd -p 8080")], "exit code 0.*foreground"),
    Mistake("no-variable", [web(": ${DATABASE_URL?}")], "exit code 2.*DATABASE_URL"),
    Mistake("memory-limit", [web("dd if=/dev/zero of=/dev/null bs=45M count=1 || exit; " + SERVE,
                                 resources={"limits": {"memory": "32Mi"}})], "memory limit of 32Mi", decision=True),
    Mistake("memory-unit", [web(resources={"limits": {"memory": "128m"}})], "128m is 0.128 bytes", repair=True),
    Mistake("init-fails", [web(spec={"initContainers": [beside("cat /schema.sql")]})], "container other .*schema.sql"),
    Mistake("init-waits", [web(spec={"initContainers": [beside("echo waiting for db; sleep 9999")]})],
            "init container other has run .*waiting for db"),
    Mistake("sidecar-fails", [web(spec={"containers": [container(), beside("tail /var/log/app.log")]})], "other .*app.log"),
    Mistake("same-port", [web(spec={"containers": [container(shell("httpd -f -p 80")), beside("httpd -f -p 80")]})],
            "share their ports.*already in use"),
    Mistake("script-mode", [config_map(run="#!/bin/sh\n" + SERVE), service(),
                            with_volume({"configMap": {"name": "settings"}}, command=["/data/run"])], "mode 0644", repair=True),
    Mistake("script-crlf", [config_map(run="#!/bin/sh\r\nserve\r\n"),
                            with_volume({"configMap": {"name": "settings", "defaultMode": 0o755}}, command=["/data/run"])],
            "Windows line endings"),
    Mistake("read-only-root", [web("touch /tmp/pid", securityContext={"readOnlyRootFilesystem": True})],
            "readOnlyRootFilesystem.*/tmp/pid"),
    Mistake("volume-owner", [with_volume({"hostPath": {"path": "/run/of-root", "type": "DirectoryOrCreate"}},
                                         script="touch /data/db", securityContext={"runAsUser": 1000})], "user 1000.*denied"),
    Mistake("root-image", [web(securityContext={"runAsNonRoot": True})], "runAsNonRoot and image will run as root"),
    Mistake("no-role", [web(f"echo '{REFUSAL}'; exit 1")], "no role gives the ServiceAccount default.*cannot list"),
    Mistake("post-start", [web(lifecycle={"postStart": {"exec": {"command": ["cat", "/seed"]}}})], "PostStartHook"),
    Mistake("short-name", [web("wget http://kube-dns")], "kube-dns.kube-system"),
    Mistake("hidden-program", [with_volume({"emptyDir": {}}, "/bin", command=["/bin/serve"])], "volume data hides"),
    Mistake("host-dns", [web("wget http://kubernetes.default", spec={"hostNetwork": True})], "ClusterFirstWithHostNet"),
    Mistake("no-token", [web("cat /run/secrets/kubernetes.io/serviceaccount/token",
                             spec={"automountServiceAccountToken": False})],
            "automountServiceAccountToken"),
    Mistake("capability", [web("chown 5 /tmp", securityContext={"capabilities": {"drop": ["ALL"]}})], "capabilities ALL"),
    Mistake("bare-pod", [pod("once", ["ls", "/reports"], spec={"restartPolicy": "Never"})], "exit code 1.*/reports"),
]

# The repair of a port is only a decision while the container is stopped, because then nothing listens.
PROBES = [
    Mistake("liveness-port", [web(ports=PORTS, livenessProbe=probe(80)), service()],
            r"liveness probe \(.*port 80\) fails.*port 8080", repair=True, decision=True),
    Mistake("liveness-path", [web(livenessProbe=probe(path="/healthz"))], "liveness probe .*/healthz.*404"),
    Mistake("slow-start", [web("trap exit TERM; sleep 15 & wait; " + SERVE, ports=PORTS, livenessProbe=probe()), service()],
            "gives the program about 6 s", decision=True),
    Mistake("startup-port", [web(ports=PORTS, startupProbe=probe(3000))], "startup probe .*3000.*port 8080",
            repair=True, decision=True),
    Mistake("readiness-port", [web(readinessProbe=probe(80)), service()], "readiness probe .*listens on port 8080", decision=True,
            affects=["Service"]),
    Mistake("readiness-curl", [web(readinessProbe={"exec": {"command": ["curl", "localhost"]}, "timeoutSeconds": 20})],
            "readiness probe .*curl.*not found"),
    Mistake("readiness-gate", [web(spec={"readinessGates": [{"conditionType": "cloud.example/target"}]})],
            "cloud.example/target"),
]

SETTINGS = [
    Mistake("map-name", [config_map(), web(envFrom=[{"configMapRef": {"name": "setings"}}], kind="StatefulSet")],
            "ConfigMap setings does not exist, but settings does", decision=True, affects=["StatefulSet"]),
    Mistake("map-key", [config_map(), with_variable("configMapKeyRef", "settings", "color")], "no key color; it has colour",
            decision=True),
    Mistake("map-volume", [config_map(), with_volume({"configMap": {"name": "nginx"}})], "nginx does not exist.* has settings"),
    Mistake("map-item", [config_map(), with_volume({"configMap": {"name": "settings", "items": [{"key": "ini", "path": "a"}]}})],
            "no key ini; it has colour"),
    Mistake("sub-path", [config_map(), with_volume({"configMap": {"name": "settings"}}, sub_path="color", script="cat /data")],
            "subPath at /data .*no key color"),
    Mistake("mount-on-file", [config_map(), with_volume({"configMap": {"name": "settings"}}, "/extra")], "/extra .*subPath"),
    Mistake("secret-key", [secret(), with_variable("secretKeyRef", "database", "PASSWORD")], "it has password", decision=True),
    Mistake("secret-elsewhere", [secret("mail", {"namespace": "default"}), with_volume({"secret": {"secretName": "mail"}})],
            "Secret mail .*only in namespace default"),
    Mistake("secret-newline", [thing("v1", "Secret", "database", stringData={"password": "hunter2\n"}),
                               with_variable("secretKeyRef", "database", "password", script="echo wrong password; exit 1")],
            "password of the Secret database ends with a newline"),
    Mistake("host-path", [with_volume({"hostPath": {"path": "/run/media", "type": "Directory"}})],
            "/run/media is not a directory"),
]

SCHEDULING = [
    Mistake("cpu-unit", [web(resources={"requests": {"cpu": "250"}})], "requests cpu 250, and the largest", repair=True),
    Mistake("large-request", [web(resources={"requests": {"memory": "9Ti"}})], r"memory 9Ti, .* has \d+Mi"),
    Mistake("no-gpu", [web(resources={"limits": {"nvidia.com/gpu": "1"}})], "nvidia.com/gpu 1, and no node offers"),
    Mistake("node-selector", [web(spec={"nodeSelector": {"kubernetes.io/os": "Linux"}})], "nodes have kubernetes.io/os=linux"),
    Mistake("node-affinity", [web(spec={"affinity": {"nodeAffinity": {REQUIRED: node_terms("disk", "ssd")}}})],
            r"disk In \(ssd\)"),
    Mistake("anti-affinity", [web(replicas=2, spec={"affinity": {"podAntiAffinity": {REQUIRED: [
        {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": "kubernetes.io/hostname"}]}}})], "podAntiAffinity"),
    Mistake("host-port", [web(replicas=2, ports=[{"containerPort": 8080, "hostPort": 8099}])], "hostPort 8099 .*host-port/web"),
    Mistake("own-host-port", [web(ports=[{"containerPort": 8080, "hostPort": 8098}])], "hostPort 8098 .*own-host-port/web",
            decision=True, then=[ROLLED_OUT, "set env deployment/web A=b"]),
    Mistake("taint", [web(spec={"nodeSelector": RESERVED})], "taint pool=reserved:NoSchedule", decision=True),
    Mistake("scheduler-name", [web(spec={"schedulerName": "volcano"})], "scheduler volcano", decision=True),
    Mistake("node-name", [web(spec={"nodeName": "staging"})], "node staging does not exist"),
]

ADMISSION = [
    *(Mistake("account-" + kind.lower(), [web(kind=kind, spec={"serviceAccountName": "shop"}), service()],
              "ServiceAccount shop does not exist", decision=True, affects=["Service"])
      for kind in ("Deployment", "StatefulSet", "DaemonSet")),
    Mistake("quota", [thing("v1", "ResourceQuota", "team", spec={"hard": {"pods": "1"}}), web(replicas=2)], "limited: pods=1"),
    Mistake("quota-limits", [thing("v1", "ResourceQuota", "team", spec={"hard": {"limits.cpu": "1"}}), web()],
            "must specify limits.cpu"),
    Mistake("limit-range", [thing("v1", "LimitRange", "a", spec={"limits": [{"type": "Container", "max": {"memory": "64Mi"}}]}),
                            web(resources={"limits": {"memory": "1Gi"}})], "64Mi.*1Gi.*LimitRange"),
    Mistake("pod-security", [], "PodSecurity .*allowPrivilegeEscalation",
            then=["label namespace pod-security pod-security.kubernetes.io/enforce=restricted", web()]),
    Mistake("priority-class", [web(spec={"priorityClassName": "high"})], "PriorityClass high does not exist.*system-node"),
    Mistake("runtime-class", [web(spec={"runtimeClassName": "gvisor"})], "RuntimeClass gvisor does not exist"),
    Mistake("dead-webhook", [webhook("dead-webhook")], "Service dead-webhook/reviewer does not exist", decision=True,
            then=[web()], affects=["Deployment"]),
]

STORAGE = [
    Mistake("unknown-class", [claim("gp2"), with_claim(), service()], "no StorageClass gp2; .*local-path", decision=True,
            affects=["Pod", "Deployment", "Service"]),
    Mistake("claim-name", [claim(), with_claim("date")], "date does not exist, but data does"),
    Mistake("shared-claim", [claim(mode="ReadWriteMany"), with_claim()], "ReadWrite(Once|Many)", affects=["Pod"]),
    Mistake("small-volume", [volume("small-volume"), claim("small-volume", "5Gi")], "has 1Mi, and the claim requests 5Gi"),
    Mistake("released", [volume("released"), claim("released")], "Released, and keeps the data", decision=True,
            then=["wait --for jsonpath={.status.phase}=Bound pvc/data", "delete pvc/data", claim("released"), with_claim()]),
    Mistake("full-volume", [volume("full-volume", local={"path": FULL_DISK},
                                   nodeAffinity={"required": node_terms("kubernetes.io/os", "linux")}),
                            claim("full-volume"), with_claim()], "full: 0 KiB of 1 MiB"),
    Mistake("volume-node", [volume("volume-node", nodeAffinity={"required": node_terms("kubernetes.io/hostname", "old")}),
                            claim("volume-node"), with_claim()], r"volume of its claim data is on .*\(old\)"),
    Mistake("claim-in-use", [claim(), with_claim()], r"pod web-\S+ still uses it",
            then=[ROLLED_OUT, "delete --wait=false pvc/data"]),
]

NETWORK = [
    Mistake("selector", [web(), service(selector={"app": "website"})], "app=website; the pods have app=web", decision=True),
    Mistake("other-pods", [pod("client"), service()], "the pods have app=client"),
    Mistake("service-elsewhere", [service()], "such pods run in namespace"),
    Mistake("no-selector", [thing("v1", "Service", "web", spec={"ports": [{"port": 80}]})], "neither a selector"),
    Mistake("no-gateway", [thing("gateway.networking.k8s.io/v1", "HTTPRoute", "web", spec={"parentRefs": [{"name": "public"}]})],
            "Gateway public does not exist"),
    Mistake("no-replicas", [web(replicas=0), service()], "web has 0 replicas", decision=True),
    Mistake("target-port", [web(), service(80), ingress("target-port")], "targetPort is 80, .* listens on port 8080",
            decision=True, affects=["Ingress"]),
    Mistake("port-name", [web(ports=PORTS), service("web")], "no port of that name", decision=True),
    Mistake("localhost", [web(SERVE.replace("8080", "127.0.0.1:8080")), service()], "only at 127.0.0.1"),
    Mistake("policy-port", [web(), service(), policy(ingress=[{"ports": [{"port": 80}]}])], "guard isolates .*port 8080"),
    Mistake("policy-dns", [policy(policyTypes=["Egress"]), web("echo bad address db; exit 1")], "guard restricts .*DNS"),
    Mistake("balancer-port", [web(), service(port=8090, type="LoadBalancer")], "no external address.*8090",
            then=["wait --for jsonpath={.status.loadBalancer.ingress} service/web",
                  service(name="web2", port=8090, type="LoadBalancer")]),
    Mistake("ingress-service", [web(), service(), ingress("ingress-service", "wbe")], "wbe does not exist, but web",
            decision=True),
    Mistake("ingress-port", [web(), service(), ingress("ingress-port", port=8080)], "no port 8080; it has port 80",
            decision=True),
    Mistake("ingress-class", [web(), service(), ingress("ingress-class", ingressClassName="alb")],
            "IngressClass alb", decision=True),
    Mistake("ingress-tls", [web(), service(), ingress("ingress-tls", tls=[{"secretName": "site"}])], "TLS Secret site"),
]

OTHERS = [
    Mistake("autoscaler-request", [web(), autoscaler()], "cpu request, and container main .* has none"),
    Mistake("autoscaler-target", [web(), autoscaler("frontend")], "Deployment frontend does not exist; .* has web"),
    Mistake("budget", [web(), thing("policy/v1", "PodDisruptionBudget", "web", spec={"minAvailable": 3, "selector": {}})],
            "requires 3 available pods of 1", decision=True),
    Mistake("job-fails", [job("cat /orders.csv")], "exit code 1.*orders.csv"),
    Mistake("job-deadline", [job("exec serve", activeDeadlineSeconds=1, backoffLimit=6)], "activeDeadlineSeconds of 1"),
    Mistake("cron-job", [thing("batch/v1", "CronJob", "nightly", spec={"schedule": "0 0 29 2 *",
                                                                       "jobTemplate": {"spec": job("pg_dump")["spec"]}})],
            "pg_dump: not found", then=["create job first --from cronjob/nightly"], affects=["CronJob"]),
    Mistake("paused", [web()], "is paused", decision=True,
            then=[ROLLED_OUT, "rollout pause deployment/web", "set env deployment/web A=b"]),
    Mistake("finalizer", [widget({"finalizers": ["shop.example/cleanup"]})], "finalizer shop.example/cleanup", decision=True,
            then=["delete --wait=false namespace finalizer"], affects=["Namespace"]),
    Mistake("condition", [widget(status={"conditions": [{"type": "Ready", "status": "False", "message": "no such issuer"}]})],
            "Ready has been False.*no such issuer"),
]

MISTAKES = IMAGES + PROGRAMS + PROBES + SETTINGS + SCHEDULING + ADMISSION + STORAGE + NETWORK + OTHERS
