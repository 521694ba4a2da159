# Cases for every flag in the help of `mk kubectl`. Both clients run each case from the same state, and the test compares the exit
# code, the output, the first line of the errors, the stored objects and the written files.
#
# A command has:
#   objects     what exists before each case (objects.yaml); `before` lists further commands that prepare the state
#   typical     arguments to which the test adds the shared flags: --dry-run, --output, --field-manager and so on
#   with_files  arguments to which the test adds --filename, --recursive and --kustomize for `file` or the first object
#   cases       arguments, or a mapping with `run` and any of: objects, before, stdin, fails (kubectl is expected to fail),
#               lines (read so many lines, then stop the client), unordered (kubectl's order of lines is random), differs,
#               reference (equivalent arguments for kubectl, where it has a bug)
#   differs     parts of the outcome that are not compared, each with the reason; shared_differs does this for a shared flag
#   shared_fails  the shared flags that both clients refuse
#   running     the cases need the running pods of test_kubectl_flags.py; objects are not compared
#   elsewhere   flags that need a terminal or a second client, each with the test that covers it

options:
  objects: cm
  elsewhere: {as-user-extra: test_mk_kubectl_commands.Cluster.test_flags_impersonate_extra_fields}
  cases:
  - get cm a --namespace=t --request-timeout=30s --context=x --cluster=c --user=u --v=0 -o name
  - get cm a -n t --kubeconfig=/dev/null --server=$server --certificate-authority=ca.pem --client-certificate=admin.pem
    --client-key=admin.key --tls-server-name=kubernetes -o name
  - get cm a -n t --kubeconfig=/dev/null -s $server --insecure-skip-tls-verify --client-certificate=admin.pem
    --client-key=admin.key -o name
  - {run: get cm a --as=jane --as-group=g --as-uid=7, fails: true}
  - {run: get --raw=/api --kubeconfig=/dev/null -s $server --certificate-authority=ca.pem --token=wrong, fails: true}
  - {run: create -f cm-misspelled.yaml --validate=warn --warnings-as-errors, objects: "", fails: true}

get:
  objects: cm cm-b
  typical: cm a
  with_files: -o name
  cases:
  - cm --all-namespaces --field-selector=metadata.name=a --show-kind --show-labels --label-columns=app
  - cm --selector=app --chunk-size=1 --no-headers --sort-by=.data.k
  - cm -l app --chunk-size=1 -o json
  - cm -l app --server-print=false
  - cm none --ignore-not-found
  - {run: cm a --watch --request-timeout=2s -o name, differs: {errors: kubectl logs the end of the watch}}
  - cm a -o jsonpath={.data}
  - cm a --template={{.data.k}}
  - --raw=/api/v1/namespaces/t/configmaps/a
  - {run: cm a -l app, fails: true}
  - {run: -f cm.yaml -f secret.yaml --watch, objects: cm secret, fails: true, differs: {errors: mk counts the objects}}
  - {run: deployment web --subresource=scale -o json, objects: deployment}
  - {run: events --no-headers, objects: event event-normal}
  - {run: priorityclasses --no-headers, objects: ""}
  - {run: ev -o name, objects: event}
  - hpa.autoscal -o name
  - {run: cm a --watch --output-watch-events, lines: 2}
  - {run: "cm a -w --output-watch-events -o 'jsonpath={.type} {.object.data.k}{\"\\n\"}'", lines: 1}
  elsewhere: {watch-only: test_kubectl_flags.Streams.test_watch_only_prints_changes}
describe:
  objects: ingress service slice
  with_files: ""
  cases:
  - ingress --all-namespaces --chunk-size=1 --show-events=false
  - ingress --selector=app=none
  - {run: namespace t, objects: quota limits}
  - {run: "quota,limitrange", objects: quota limits}
  - {run: pvc c, objects: claim}
  - {run: ingress web, objects: service, before: ["create ingress web --class=c --default-backend=web:80"]}
events:
  objects: event event-normal
  typical: --for=pod/p
  shared_differs: &drops-error
    --allow-missing-template-keys: {exit code: &dropped kubectl ignores the error of the template, errors: *dropped}
  cases: [--all-namespaces --for=pod/p, --types=Warning --no-headers --chunk-size=1, {run: --watch --for=pod/p, lines: 2}]
explain:
  cases: [hpa.spec --api-version=autoscaling/v1 --recursive --output=plaintext]
  elsewhere: {max-depth: test_kubectl_flags.Streams.test_explain_stops_at_a_depth}

create:
  file: cm
  typical: -f cm.yaml
  with_files: ""
  cases:
  - -f cm.yaml -f cm-b.yaml --selector=app=b
  - -f cm.yaml --raw=/api/v1/namespaces/t/configmaps
  - -f cm-misspelled.yaml --validate=ignore
  - {run: -f cm.yaml --dry-run, differs: &deprecated {errors: kubectl warns that the form is deprecated}}
  - {run: -f cm.yaml -o none, fails: true, differs: &formats {errors: the clients list different formats}}
create namespace: {typical: a}
create serviceaccount: {typical: a}
create configmap:
  typical: a --from-literal=k=v
  cases: [a --from-file=text --from-file=k=cert.pem --append-hash, a --from-env-file=variables]
create secret generic:
  typical: a --from-literal=k=v
  cases: [a --from-file=text --type=example.com/a --append-hash, a --from-env-file=variables --append-hash]
create secret tls: {typical: a --cert=cert.pem --key=key.pem, cases: [a --cert=cert.pem --key=key.pem --append-hash]}
create secret docker-registry:
  typical: a --docker-username=u --docker-password=p --docker-email=e --docker-server=r.example
  cases: [a --from-file=.dockerconfigjson=login.json --append-hash]
create deployment: {typical: a --image=r/x:1 --port=80 --replicas=2}
create job: {typical: a --image=x, cases: [{run: a --from=cronjob/c, objects: cronjob}]}
create cronjob: {typical: a --image=x --schedule=@daily --restart=Never}
create service clusterip:
  typical: a --tcp=80:8080 --clusterip=10.43.0.77
  shared_differs: &unsaved {--field-manager: {objects: kubectl ignores --save-config for a Service}}
  cases: [a --tcp=80 --field-manager=me]
create service nodeport: {typical: a --tcp=80 --node-port=30080, shared_differs: *unsaved}
create service loadbalancer: {typical: "a --tcp=80:web", shared_differs: *unsaved}
create service externalname: {typical: a --external-name=a.example --tcp=80, shared_differs: *unsaved}
create ingress: {typical: "a --rule=a.example/x*=web:80,tls=s --class=c --annotation=k=v --default-backend=web:http"}
create role: {typical: "a --verb=get,list --resource=pods --resource-name=p"}
create clusterrole:
  typical: a --verb=get --resource=pods --resource-name=p
  cases: [a --verb=get --non-resource-url=/a, a --aggregation-rule=k=v]
create rolebinding: {typical: "a --role=r --user=u --group=g --serviceaccount=t:s", cases: [a --clusterrole=view]}
create clusterrolebinding: {typical: "a --clusterrole=view --user=u --group=g --serviceaccount=t:s"}
create quota: {typical: a --hard=pods=1 --scopes=BestEffort}
create poddisruptionbudget:
  typical: a --selector=a=b --min-available=1
  cases: [a --selector=a=b --max-unavailable=50%, "a --selector='a=b,c in (d,e),!f' --min-available=1"]
create priorityclass: {typical: a --value=7 --global-default --description=d --preemption-policy=Never}
create token:
  objects: secret
  cases:
  - default --audience=a --duration=20m --bound-object-kind=Secret --bound-object-name=s
  - default --output=go-template --template={{.spec.expirationSeconds}} --show-managed-fields --allow-missing-template-keys
  - {run: default --bound-object-name=s, fails: true}
  - {run: default --bound-object-kind=Secret --bound-object-name=s --bound-object-uid=1, fails: true, differs: &wording
      {errors: mk words the message differently}}
run:
  typical: a --image=x
  cases:
  - a --image=x --env=A=1 --labels=k=v --annotations=n=v --port=80 --restart=Never --image-pull-policy=Never --privileged
    --command -- sleep 1
  - a --image=x --port=80 --expose
  - a --image=x --stdin --tty --leave-stdin-open --attach=false --quiet --pod-running-timeout=1s
  - "a --image=x --override-type=strategic --overrides='{\"spec\":{\"hostname\":\"h\"}}'"
  - {run: a --image=x --rm, fails: true}
  - {run: a --image=InvalidName, fails: true}
  - a --image=Registry.example:5000/x:Tag
expose:
  objects: deployment
  typical: deployment web
  with_files: ""
  cases:
  - {run: -f deployment.yaml, objects: ""}
  - deployment web --name=s --port=81 --target-port=http --protocol=UDP --selector=a=b --labels=k=v --cluster-ip=10.43.0.77
  - deployment web --type=LoadBalancer --load-balancer-ip=192.0.2.1 --external-ip=192.0.2.2 --session-affinity=ClientIP
  - "deployment web --override-type=merge --overrides='{\"spec\":{\"publishNotReadyAddresses\":true}}'"
autoscale:
  objects: deployment
  typical: deployment web --max=3 --cpu=50%
  with_files: --max=3 --cpu=50%
  shared_differs: {--allow-missing-template-keys: {errors: after any error kubectl tries again with autoscaling/v1}}
  cases: [deployment web --name=h --min=2 --max=3 --cpu=500m --memory=70%, {run: -f deployment.yaml --max=2 --cpu=1%, objects: ""}]

apply:
  file: cm-changed
  before: [apply -f cm.yaml]
  typical: -f cm-changed.yaml
  with_files: ""
  shared_differs: {--dry-run=client: {output: kubectl 1.34 prints the live object and 1.36 the patched one}}
  cases:
  - -f cm.yaml
  - {run: -f cm-changed.yaml --record, differs: *deprecated}
  - {run: -f dns.yaml, before: [apply -f dns.yaml]}
  - {run: -f deployment-reordered.yaml, before: [apply -f deployment.yaml]}
  - -f cm-b.yaml --prune --all --prune-allowlist=core/v1/ConfigMap --wait --timeout=30s --grace-period=5
  - -f cm-b.yaml --prune --selector=app --prune-allowlist=core/v1/ConfigMap --cascade=orphan
  - -f cm-b.yaml --prune -l app --prune-allowlist=core/v1/ConfigMap --dry-run=server
  - -f cm-b.yaml --prune -l app --prune-allowlist=core/v1/ConfigMap --dry-run=client
  - {run: -f cm-changed.yaml --force, before: [apply -f cm-immutable.yaml, "patch cm a -p '{\"immutable\":true}'"]}
  - -f cm.yaml --overwrite=false
  - -f cm-stale.yaml --force
  - -f cm-changed.yaml --server-side
  - {run: -f cm-changed.yaml --overwrite=false, before: [apply -f cm.yaml, patch cm a --patch-file=patch.yaml], fails: true,
     differs: *wording}
  - {run: -f cm-changed.yaml --server-side --force-conflicts, before: [], objects: cm}
  - {run: -f cm-changed.yaml --server-side, before: [], objects: cm, fails: true}
  - {run: -f cm-b.yaml --server-side --dry-run=server, before: []}
  - {run: -f cm-b.yaml --server-side --dry-run=client, fails: true}
  - {run: -f deployment-ready.yaml --server-side --subresource=status, before: [], objects: deployment}
apply view-last-applied:
  file: cm
  before: [apply -f cm.yaml]
  with_files: ""
  cases: [cm --selector=app=a --output=json, {run: deployment --all, before: [apply -f deployment.yaml]}]
apply set-last-applied:
  before: [apply -f cm.yaml]
  typical: --filename=cm-changed.yaml
  cases: [{run: -f cm.yaml --create-annotation, before: [], objects: cm}]
apply edit-last-applied:
  file: cm
  before: [apply -f cm.yaml]
  with_files: ""
  cases:
  - cm a --field-manager=me --validate=warn --output=json --show-managed-fields
  - cm a --template={{.kind}} --allow-missing-template-keys -o yaml
edit:
  objects: cm
  with_files: ""
  cases:
  - cm a --field-manager=me --validate=warn --output=json
  - {run: cm a --save-config, differs: {objects: kubectl also copies managedFields into the annotation}}
  - cm a --template={{.kind}} --allow-missing-template-keys --show-managed-fields -o yaml
  - {run: deployment web --subresource=status, objects: deployment-ready}
diff:
  file: cm
  before: [apply -f cm.yaml]
  with_files: ""
  cases:
  - {run: -f cm-changed.yaml -f cm-b.yaml --selector=app=a, fails: true}
  - {run: -f cm-changed.yaml --server-side --force-conflicts --field-manager=me --show-managed-fields=false, fails: true}
  - {run: -f cm-changed.yaml --server-side, before: [], objects: cm, fails: true, differs: *wording}
  - {run: -f none.yaml, fails: true}
  # kubectl always shows the managed fields of an object that it would prune.
  - {run: -f cm.yaml --prune --prune-allowlist=core/v1/ConfigMap --show-managed-fields, fails: true,
     before: [apply -f cm.yaml, apply -f cm-b.yaml]}
  - {run: -f cm.yaml --prune --selector=app, differs: {errors: kubectl logs a deprecation first}}
replace:
  objects: cm
  file: cm-changed
  typical: -f cm-changed.yaml
  with_files: ""
  cases:
  - -f cm-changed.yaml --force --cascade=background --grace-period=0 --timeout=30s --wait
  - -f cm-changed.yaml --raw=/api/v1/namespaces/t/configmaps/a
  - {run: -f cm-changed.yaml --grace-period=1, fails: true}
  - {run: -f deployment-ready.yaml --subresource=status, objects: deployment}
patch:
  objects: cm
  typical: cm a --patch-file=patch.yaml
  with_files: --patch-file=patch.yaml
  cases:
  - -f cm.yaml --local --patch-file=patch.yaml -o json
  - "cm a --type=json --patch='[{\"op\":\"remove\",\"path\":\"/data/l\"}]'"
  - "cm a --type=merge -p '{\"data\":{\"k\":\"old\"}}'"
  - {run: "deployment web --subresource=scale --type=merge -p '{\"spec\":{\"replicas\":2}}'", objects: deployment}
delete:
  objects: cm cm-b
  with_files: ""
  cases:
  - cm a --dry-run=client
  - cm a --dry-run=server
  - {run: cm a --dry-run, differs: *deprecated}
  - {run: cm a --dry-run=true, differs: *deprecated}
  - {run: cm a --dry-run=sever, fails: true, differs: *wording}
  - cm --selector=app=b --output=name
  - {run: node n1 --namespace=t, objects: node}
  - -f cm.yaml -f cm-b.yaml -l app=b
  - cm --all-namespaces --field-selector=metadata.name=a
  - cm none --ignore-not-found
  - cm a --cascade=orphan --wait=false
  - --raw=/api/v1/namespaces/t/configmaps/a
  - {run: cm a --interactive, stdin: "y\n"}
  - {run: cm a --timeout=1s, objects: cm-held, fails: true}
  - {run: pods --all --grace-period=7 --wait=false, objects: pod-slow}
  - {run: pod p --now --wait=false, objects: pod-slow}
  - {run: pod p --force, objects: pod-slow}
label:
  objects: cm cm-b
  typical: cm a k=v
  with_files: k=v
  shared_differs: {--output: {output: kubectl prints its own copy of the object instead of the server's answer}}
  cases:
  - -f cm.yaml --local k=v app- -o json
  - cm a --list
  - cm --selector=app --list
  - cm a app=new --overwrite
  - {run: cm a k=v --record -n t, differs: *deprecated}
  - cm a none-
  - cm --all-namespaces --field-selector=metadata.name=a app-
  - {run: pods --all k=v, objects: pod}
  - {run: cm a app=new, fails: true}
  - {run: cm a k=v --resource-version=1, fails: true}
annotate:
  objects: cm cm-b
  typical: cm a k=v
  with_files: k=v
  cases:
  - -f cm.yaml --local k=v note- -o json
  - cm --selector=app=a --list
  - cm a note=new none- --overwrite
  - cm --all-namespaces --field-selector=metadata.name=a note-
  - {run: pods --all k=v, objects: pod}
  - {run: cm a note=new, fails: true}
  - {run: cm a k=v --resource-version=1, fails: true}
scale:
  objects: deployment
  typical: deployment web --replicas=2
  with_files: --replicas=2
  shared_differs: {--dry-run=client: &old-replicas {output: kubectl 1.34 prints the old number of replicas and 1.36 the new one},
                   --output=yaml: *old-replicas}
  cases:
  - deployment --all --replicas=2 --current-replicas=1
  - deployment --selector=app=web --replicas=0 --timeout=30s
  - {run: deployment --replicas=0, fails: true}
  - {run: deployment web --replicas=2 --record, differs: *deprecated}
  - {run: deployment web --replicas=2 --resource-version=1, fails: true}
wait:
  objects: cm cm-b
  typical: cm a --for=jsonpath={.data.k}=old
  with_files: --for=create
  shared_differs: *drops-error
  cases:
  - cm --selector=app=b --for=jsonpath={.data.k}=first
  - {run: cm --selector=app=none --for=create --timeout=1s, fails: true}
  - cm --all-namespaces --field-selector=metadata.name=a --for=jsonpath={.data.k}
  - {run: "pods --all --for=condition=Ready", objects: pod-guarded}
  - {run: "cm a --for=jsonpath={.data.k}=new --timeout=1s", fails: true}
  - cm none --for=DELETE
  # kubectl 1.34 takes only the last condition.
  - {run: "cm a --for=jsonpath={.data.k}=new --for=jsonpath={.data.k}=old --timeout=1s",
     reference: "cm a --for=jsonpath={.data.k}=new --timeout=1s", fails: true}

set env:
  objects: deployment cm
  typical: deployment/web C=3
  cases:
  - --recursive --filename=deployment.tree C=3
  # kubectl lists --kustomize here but demands --filename.
  - {run: --kustomize=deployment.kustomized C=3, reference: -f deployment.yaml C=3}
  - deployment --all --containers=side --env=C=3 --overwrite=false
  - deployment --selector=app=web C=3
  - deployment/web --from=configmap/a --keys=k --prefix=P_
  - deployment/web --list --resolve
  - -f deployment.yaml --local A- -o json
set image:
  objects: deployment
  typical: deployment/web main=new
  with_files: main=new
  cases: [deployment --all *=new, deployment --selector=app=web side=new, -f deployment.yaml --local main=new -o json,
          {run: deployment/web main=new --record, differs: *deprecated}]
set resources:
  objects: deployment
  typical: deployment/web --limits=cpu=1
  with_files: --limits=cpu=1
  cases:
  - deployment --all --containers=side --requests=memory=1Gi
  - deployment --selector=app=web --limits=cpu=1
  - -f deployment.yaml --local --limits=cpu=1 -o json
set selector:
  objects: service
  typical: service web a=b
  with_files: a=b
  cases:
  - service --all a=b
  - -f service.yaml --local a=b -o json
  - {run: service web a=b --resource-version=1, fails: true}
set serviceaccount:
  objects: deployment
  typical: deployment web s
  with_files: s
  cases: [deployment --all s, -f deployment.yaml --local s -o json]
set subject:
  objects: binding
  typical: rolebinding r --user=u
  with_files: --user=u
  cases:
  - rolebinding --all --group=g --serviceaccount=t:s
  - rolebinding --selector=app=r --user=u
  - -f binding.yaml --local --user=u -o json

rollout status:
  objects: deployment-ready
  with_files: ""
  cases:
  - deployment --selector=app=web --revision=2
  - {run: deployment/web --watch=false, objects: deployment}
  - {run: deployment/web --timeout=1s, objects: deployment, fails: true}
rollout history:
  objects: deployment revision-1 revision-2
  typical: deployment/web
  with_files: ""
  shared_differs: *drops-error
  cases: [deployment --selector=app=web, deployment/web --revision=1, deployment/web --revision=1 -o json,
          "deployment/web --template={{.kind}}"]
rollout undo:
  objects: deployment revision-1 revision-2
  typical: deployment/web
  with_files: ""
  shared_differs:
    --dry-run=client: {output: kubectl describes the template that it would restore}
    --output: {output: kubectl prints the object as it was before the rollback}
  cases: [deployment --selector=app=web --to-revision=1, deployment/web --to-revision=2, deployment/web --to-revision=2 -o name]
rollout restart: {objects: deployment, typical: deployment/web, with_files: "", cases: [deployment --selector=app=web]}
rollout pause: {objects: deployment, typical: deployment/web, with_files: "", cases: [deployment --selector=app=web]}
rollout resume: {objects: deployment-paused, typical: deployment/web, with_files: "", cases: [deployment --selector=app=web]}

cordon: {objects: node, typical: n1, cases: [--selector=pool=a]}
uncordon: {objects: node-cordoned, typical: n1, cases: [--selector=pool=a]}
taint:
  objects: node
  typical: node n1 k=v:NoSchedule
  cases: ["node --all old=v:NoSchedule --overwrite", node --selector=pool=a old-, {run: "node k=v:NoSchedule", fails: true}]
drain:
  objects: node pod
  typical: n1 --force
  unordered: true
  cases:
  - {run: n1, fails: true, differs: {errors: kubectl 1.34 repeats the words "cannot delete"}}
  - --selector=pool=a --force --disable-eviction --chunk-size=1
  - n1 --pod-selector=app=none
  - {run: n1 --selector=app=web --force, fails: true, differs: *wording}
  - {run: n1 --force --grace-period=0, objects: node pod-slow}
  - {run: n1 --force --delete-emptydir-data, objects: node pod-with-data}
  - {run: n1 --ignore-daemonsets, objects: node daemonset pod-of-daemonset}
  - {run: n1 --force --skip-wait-for-delete-timeout=1 --grace-period=1, objects: node pod-slow}
  # The guarded pod comes first and must not keep the other pod from leaving.
  - {run: n1 --force --timeout=2s, objects: node pod-guarded budget pod, fails: true,
     differs: {output: kubectl announces one more attempt after the timeout}}
certificate approve: {objects: csr, typical: c, with_files: "", cases: [c --force]}
certificate deny: {objects: csr, typical: c, with_files: "", cases: [c --force]}
auth can-i:
  objects: role binding
  cases:
  - get pods --as=jane --quiet
  - --list --no-headers --as=jane
  - {run: get pods --as=jane --all-namespaces, fails: true}
  - {run: get pods --as=jane --subresource=log, fails: true}
auth whoami: {typical: "", cases: [""]}
auth reconcile:
  objects: role binding
  file: role-changed
  typical: -f role-changed.yaml
  shared_fails: [--dry-run=server]
  shared_differs: *drops-error
  with_files: ""
  cases: [-f role-changed.yaml -f binding-changed.yaml --remove-extra-permissions --remove-extra-subjects]
debug:
  objects: pod
  cases:
  - p --profile=general --image=x --container=d --target=main --env=A=1 --image-pull-policy=Never --custom=custom.json --quiet
  # kubectl 1.34 crashes with --filename.
  - {run: --filename=pod.yaml --profile=general --image=x -c d, reference: p --profile=general --image=x -c d}
  - p --profile=baseline --image=x -c d --stdin --tty --attach=false --arguments-only -- a
  - {run: p --profile=legacy --copy-to=q --image=x -c d --keep-labels, differs: *wording}
  - {run: p --profile=netadmin --image=x -c d, objects: pod-of-user}
  - p --profile=general --copy-to=q --set-image=main=y --same-node --share-processes=false --replace
  - p --profile=general --copy-to=q --image=x -c d --keep-labels --keep-annotations --keep-liveness --keep-readiness
    --keep-startup --keep-init-containers=false

api-resources:
  cases:
  - --api-group=apps --output=wide --sort-by=kind
  - --namespaced=false --verbs=list,patch --no-headers
  - --categories=all --sort-by=name -o name
  - --api-group= -o name
version: {cases: [{run: --client --output=json, differs: {output: the clients are different releases}}]}
cluster-info dump:
  cases: [--namespaces=t --output-directory=out, --all-namespaces --output-directory=out]
kustomize:
  cases: [cm.kustomized --output=out/a.yaml --enable-helm, outside --load-restrictor=LoadRestrictionsNone]
plugin list: {cases: [--name-only]}
config view:
  typical: --kubeconfig=config
  cases: [--kubeconfig=config --minify --raw --merge=false, --kubeconfig=config --flatten]
config get-contexts: {cases: [--kubeconfig=config --no-headers, --kubeconfig=config --output=name]}
config set:
  cases: [--kubeconfig=config users.u.client-key-data key --set-raw-bytes, "--kubeconfig=config users.u.client-key-data 'a2V5\na2V5'"]
config set-context: {cases: [--kubeconfig=config --current --cluster=d --user=v --namespace=n]}
config set-cluster:
  cases:
  - --kubeconfig=config d --server=https://a.example --certificate-authority=cert.pem --embed-certs --tls-server-name=a
  - --kubeconfig=config c --insecure-skip-tls-verify --proxy-url=http://127.0.0.1:1
config set-credentials:
  cases:
  - --kubeconfig=config w --client-certificate=cert.pem --client-key=key.pem --embed-certs --token=t
  - --kubeconfig=config u --username=a --password=b
  - --kubeconfig=config w --exec-command=login --exec-api-version=client.authentication.k8s.io/v1 --exec-arg=a,b --exec-arg=c
    --exec-env=A=1 --exec-interactive-mode=Never --exec-provide-cluster-info

logs:
  running: true
  cases:
  - p --container=main --tail=1 --timestamps --insecure-skip-tls-verify-backend
  - p --all-containers --prefix --since=1h --ignore-errors
  - p -c main --limit-bytes=3 --since-time=2020-01-01T00:00:00Z --pod-running-timeout=5s
  - --selector=app=p -c main --max-log-requests=1
  - service/p --all-pods -c main
  - {run: p -c main --follow, lines: 2}
  - {run: p -c main --previous, fails: true}
exec:
  running: true
  cases:
  - {run: p --container=side --stdin -- cat, stdin: typed}
  - {run: "service/p --quiet --pod-running-timeout=5s -- sh -c 'echo out; exit 3'", fails: true}
  - {run: --filename=- -c main -- echo out, stdin: '{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}}',
     reference: p -c main -- echo out}
  - {run: p -c main -i --tty -- cat, stdin: typed}
  - {run: service/none --pod-running-timeout=1s -- true, fails: true, differs: *wording}
attach:
  running: true
  cases: [{run: p --container=none --stdin --tty --quiet --pod-running-timeout=5s, fails: true, differs: *wording}]
cp: {running: true, cases: ["text p:/tmp/text --container=side --no-preserve", "p:etc/hostname out/name -c main"]}
port-forward: {running: true, cases: [{run: "p 32080:80 --address=127.0.0.2 --pod-running-timeout=5s", lines: 1}]}
top node:
  running: true
  cases: [--no-headers --show-capacity --sort-by=cpu --selector=kubernetes.io/hostname]
top pod:
  running: true
  cases: [--no-headers --containers --sort-by=memory --selector=app=none, --all-namespaces --field-selector=metadata.name=p --sum]
proxy:
  elsewhere:
    port: &proxy test_kubectl_flags.Streams.test_proxies_filter_alike
    address: *proxy
    api-prefix: *proxy
    accept-hosts: *proxy
    accept-paths: *proxy
    reject-paths: *proxy
    reject-methods: *proxy
    disable-filter: *proxy
