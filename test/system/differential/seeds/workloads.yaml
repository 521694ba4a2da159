# Valid objects of the groups apps and batch.
shared:
  - &pod
    containers: [{name: c, image: "a:1", ports: [{containerPort: 80}], volumeMounts: [{name: v, mountPath: /v}]}]
    volumes: [{name: v, emptyDir: {}}]
  - &set {selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: *pod}}
  - &job {template: {spec: {<<: *pod, restartPolicy: Never}}}
seeds:
  - {apiVersion: apps/v1, kind: Deployment, spec: *set}
  - {apiVersion: apps/v1, kind: ReplicaSet, spec: *set}
  - {apiVersion: apps/v1, kind: DaemonSet, spec: *set}
  - apiVersion: apps/v1
    kind: StatefulSet
    spec:
      <<: *set
      volumeClaimTemplates:
        - {metadata: {name: d}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
  - {apiVersion: apps/v1, kind: ControllerRevision, revision: 1, data: {}}  # kube-apiserver compares the bytes of the data
  - {apiVersion: batch/v1, kind: Job, spec: *job}
  - {apiVersion: batch/v1, kind: Job, spec: {<<: *job, suspend: true, completionMode: Indexed, completions: 3, backoffLimitPerIndex: 1}}
  - {apiVersion: batch/v1, kind: CronJob, spec: {schedule: 0 0 1 1 *, jobTemplate: {spec: *job}}}
