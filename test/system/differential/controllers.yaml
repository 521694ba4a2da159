# The steps of controllers.py. A step applies its objects, or deletes them if its name begins with "delete".
shared:
  - &pod {containers: [{name: main, image: "app:1", ports: [{name: http, containerPort: 80}]}]}
  - &new {containers: [{name: main, image: "app:2", ports: [{name: http, containerPort: 80}]}]}
  - &once {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}
  - &claims [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], storageClassName: "", resources: {requests: {storage: 1Gi}}}}]

steps:
  create:
    - &deployment
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web, annotations: {note: kept}}
      spec: {selector: &web {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: *pod}}
    - &stateful
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: store}
      spec: {replicas: 2, serviceName: store, selector: &store {matchLabels: {app: store}}, volumeClaimTemplates: *claims,
             template: {metadata: {labels: {app: store}}, spec: *pod}}
    - &daemon
      apiVersion: apps/v1
      kind: DaemonSet
      metadata: {name: agent}
      spec: {selector: &agent {matchLabels: {app: agent}}, template: {metadata: {labels: {app: agent}}, spec: *pod}}
    - {apiVersion: v1, kind: ReplicationController, metadata: {name: old}, spec: {template: {metadata: {labels: {app: old}}, spec: *pod}}}
    - &job {apiVersion: batch/v1, kind: Job, metadata: {name: once}, spec: {template: {spec: *once}}}
    - apiVersion: batch/v1
      kind: Job
      metadata: {name: indexed}
      spec: {completionMode: Indexed, completions: 2, parallelism: 2, template: {spec: *once}}
    - {apiVersion: batch/v1, kind: Job, metadata: {name: paused}, spec: {suspend: true, template: {spec: *once}}}
    - apiVersion: batch/v1
      kind: CronJob
      metadata: {name: nightly}
      spec: {schedule: "0 3 * * *", suspend: true, jobTemplate: {spec: {template: {spec: *once}}}}
    - &service
      apiVersion: v1
      kind: Service
      metadata: {name: web, labels: {tier: front}}
      spec: {selector: {app: web}, ports: [{name: http, port: 80, targetPort: http}]}
    - {apiVersion: v1, kind: Service, metadata: {name: idle}, spec: {clusterIP: None, selector: {app: none}}}
    - {apiVersion: v1, kind: Service, metadata: {name: manual}, spec: {ports: [{port: 80}]}}
    - {apiVersion: v1, kind: Endpoints, metadata: {name: manual}, subsets: [{addresses: [{ip: 192.0.2.1}], ports: [{port: 80}]}]}
    - {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: store}, spec: {maxUnavailable: 1, selector: *store}}
    - {apiVersion: v1, kind: ResourceQuota, metadata: {name: all}, spec: {hard: {services: "9"}}}
  roll out:
    - {<<: *deployment, spec: {selector: *web, template: {metadata: {labels: {app: web}}, spec: *new}}}
    - {<<: *daemon, spec: {selector: *agent, template: {metadata: {labels: {app: agent}}, spec: *new}}}
    - <<: *stateful
      spec: {replicas: 1, serviceName: store, selector: *store, volumeClaimTemplates: *claims,
             template: {metadata: {labels: {app: store}}, spec: *new}}
  delete: [*deployment, *stateful, *daemon, *job, *service]
