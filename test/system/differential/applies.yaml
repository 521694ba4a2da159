# What the managers of applies.py choose from. A configuration has at most one alternative of each entry of "choices".
# The first manager always applies "required" too.
definitions:
  - metadata: {name: widgets.c.test}
    spec:
      group: c.test
      scope: Namespaced
      names: {plural: widgets, kind: Widget}
      versions:
        - &version
          name: v1
          served: true
          storage: true
          subresources: {scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}}
          schema:
            openAPIV3Schema:
              type: object
              properties:
                spec:
                  type: object
                  properties:
                    replicas: {type: integer, default: 1}
                    probe: {type: object, properties: {path: {type: string}, period: {type: integer, default: 10}}}
                    atomic: {type: object, x-kubernetes-map-type: atomic, additionalProperties: {type: string}}
                    free: {type: object, x-kubernetes-preserve-unknown-fields: true}
                    note: {type: string, nullable: true}
                    set: {type: array, x-kubernetes-list-type: set, items: {type: string}}
                    list:
                      type: array
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [name]
                      items: {type: object, required: [name], properties: {name: {type: string}, port: {type: integer, default: 80}}}
        - {<<: *version, name: v2, storage: false}
  - metadata: {name: backends.c.test}
    spec:
      group: c.test
      scope: Namespaced
      names: {plural: backends, kind: Backend}
      conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1]}}  # applies.py is the webhook
      versions:
        - name: v1
          served: true
          storage: true
          schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {hostPort: &text {type: string}, note: *text}}}}}
        - name: v2
          served: true
          storage: false
          schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {host: *text, port: *text, note: *text}}}}}

subjects:
  backend:
    kind: Backend
    versions:
      c.test/v1:
        path: /apis/c.test/v1/namespaces/n/backends
        choices:
          - [{spec: {hostPort: "a:1"}}, {spec: {hostPort: "b:1"}}, {spec: {hostPort: "b:2"}}]
          - &notes [{spec: {note: a}}, {spec: {note: b}}]
          - &labels [{metadata: {labels: {a: b}}}]
      c.test/v2:
        path: /apis/c.test/v2/namespaces/n/backends
        choices:
          - [{spec: {host: a, port: "1"}}, {spec: {host: b}}, {spec: {port: "2"}}]
          - *notes
          - *labels

  autoscaler:
    kind: HorizontalPodAutoscaler
    versions:
      autoscaling/v1:
        path: /apis/autoscaling/v1/namespaces/n/horizontalpodautoscalers
        required: &scaled {spec: {maxReplicas: 5, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}}}
        choices:
          - [{spec: {targetCPUUtilizationPercentage: 50}}, {spec: {targetCPUUtilizationPercentage: 60}}]
          - &minimums [{spec: {minReplicas: 1}}, {spec: {minReplicas: 2}}]
          - *labels
      autoscaling/v2:
        path: /apis/autoscaling/v2/namespaces/n/horizontalpodautoscalers
        required: *scaled
        choices:
          - - {spec: {metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}]}}
            - {spec: {metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 70}}}]}}
          - *minimums
          - *labels

  deployment:
    kind: Deployment
    scale: [apply, force, merge]
    versions:
      apps/v1:
        path: /apis/apps/v1/namespaces/n/deployments
        required:
          spec:
            selector: {matchLabels: {app: a}}
            template: {metadata: {labels: {app: a}}, spec: {containers: [{name: c, image: "a:1"}]}}
        choices:
          - [{spec: {replicas: 1}}, {spec: {replicas: 2}}, {spec: {replicas: null}}]
          - [{spec: {paused: true}}, {spec: {paused: false}}]
          - [{metadata: {labels: {a: b}}}, {metadata: {labels: {a: c, d: e}}}, {metadata: {labels: {}}}]
          - [{spec: {strategy: {type: Recreate}}}, {spec: {strategy: {rollingUpdate: {maxSurge: 2}}}}]
          - - {spec: {template: {spec: {containers: [{name: c, livenessProbe: {httpGet: {port: 80}}}]}}}}
            - {spec: {template: {spec: {containers: [{name: c, livenessProbe: {exec: {command: [a]}}}]}}}}
            - {spec: {template: {spec: {containers: [{name: c, livenessProbe: {tcpSocket: {port: 80}, periodSeconds: 5}}]}}}}
          - - {spec: {template: {spec: {containers: [{name: c, env: [{name: A, value: a}, {name: B}]}]}}}}
            - {spec: {template: {spec: {containers: [{name: c, env: [{name: C}, {name: B}, {name: A, value: b}]}]}}}}
          - - {spec: {template: {spec: {containers: [{name: c, resources: {limits: {cpu: "1"}}}]}}}}
            - {spec: {template: {spec: {containers: [{name: c, resources: {limits: {cpu: 1000m, memory: 1Gi}}}]}}}}
            - {spec: {template: {spec: {containers: [{name: c, resources: {}}]}}}}
          - - {spec: {template: {spec: {containers: [{name: d, image: "a:1", ports: [{containerPort: 53}]}]}}}}
            - {spec: {template: {spec: {containers: [{name: d, image: "a:2", ports: [{containerPort: 53, protocol: UDP}]}]}}}}
          - - {spec: {template: {spec: {volumes: [{name: v, emptyDir: {}}]}}}}
            - {spec: {template: {spec: {volumes: [{name: v, configMap: {name: a}}]}}}}

  widget:
    kind: Widget
    scale: [merge]  # kube-apiserver fails to apply to the Scale of a custom resource
    versions:
      c.test/v1: &widget
        path: /apis/c.test/v1/namespaces/n/widgets
        required: {spec: {}}
        choices:
          - [{spec: {replicas: 1}}, {spec: {replicas: 2}}]
          - [{spec: {probe: {path: a}}}, {spec: {probe: {period: 5}}}, {spec: {probe: {}}}]
          - [{spec: {atomic: {a: b}}}, {spec: {atomic: {c: d}}}]
          - [{spec: {free: {a: {b: 1}}}}, {spec: {free: {a: {c: [1]}}}}, {spec: {free: {a: 1}}}]
          - [{spec: {note: a}}, {spec: {note: null}}]
          - [{spec: {set: [a, b]}}, {spec: {set: [c, b, a]}}, {spec: {set: []}}]
          - [{spec: {list: [{name: a}]}}, {spec: {list: [{name: b}, {name: a, port: 1}]}}]
      c.test/v2: {<<: *widget, path: /apis/c.test/v2/namespaces/n/widgets}
