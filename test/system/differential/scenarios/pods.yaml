# Rules of pods that relate several fields or annotations, and the subresources of pods.
shared:
  - &c {name: c, image: a}
  - &spec {containers: [*c]}
  - &claim {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - &term {topologyKey: a, labelSelector: {}}
  - &sized {name: c, image: a, resources: {requests: {cpu: "1", memory: 1Gi}, limits: {cpu: "2", a.test/b: "1"}}}
  - &ended {name: c, image: a, imageID: a, ready: false, restartCount: 0, state: {terminated: {exitCode: 0}}}
  - &waiting {name: c, image: a, imageID: a, ready: false, restartCount: 0, state: {waiting: {}}}
  - &pods POST /api/v1/namespaces/n/pods?dryRun=All
steps:
  - request: *pods
    bodies:
      - {metadata: {name: p, annotations: {kubernetes.io/config.mirror: a}}, spec: *spec}
      - {metadata: {name: p, annotations: {controller.kubernetes.io/pod-deletion-cost: "+1"}}, spec: *spec}
      - {metadata: {name: p, annotations: {controller.kubernetes.io/pod-deletion-cost: "-7"}}, spec: *spec}
      - {metadata: {name: p, annotations: {scheduler.alpha.kubernetes.io/tolerations: "[{}]"}}, spec: *spec}
      - {metadata: {name: p, annotations: {scheduler.alpha.kubernetes.io/tolerations: "{"}}, spec: *spec}
      - {metadata: {name: p, annotations: {seccomp.security.alpha.kubernetes.io/pod: a}}, spec: *spec}
      - {metadata: {name: p, annotations: {container.seccomp.security.alpha.kubernetes.io/c: localhost/../a}}, spec: *spec}
      - metadata: {name: p, annotations: {seccomp.security.alpha.kubernetes.io/pod: unconfined}}
        spec: {<<: *spec, securityContext: {seccompProfile: {type: RuntimeDefault}}}
      - {metadata: {name: p, annotations: {container.apparmor.security.beta.kubernetes.io/c: localhost/a}}, spec: *spec}
      - {metadata: {name: p, annotations: {container.apparmor.security.beta.kubernetes.io/c: ""}}, spec: *spec}
      - {metadata: {name: p, annotations: {container.apparmor.security.beta.kubernetes.io/d: a}}, spec: *spec}
      - metadata: {name: p, annotations: {container.apparmor.security.beta.kubernetes.io/c: unconfined}}
        spec: {containers: [{<<: *c, securityContext: {appArmorProfile: {type: RuntimeDefault}}}]}
      - metadata: {name: p, annotations: {kubernetes.io/config.mirror: a}}
        spec: {<<: *spec, nodeName: a, resourceClaims: [{name: a, resourceClaimName: a}]}
      - metadata: {name: p, labels: {a: b, c: d}}
        spec:
          <<: *spec
          topologySpreadConstraints: [{<<: *term, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, matchLabelKeys: [a, e]}]
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution: [{<<: *term, matchLabelKeys: [a], mismatchLabelKeys: [c]}]
      - metadata: {name: p, labels: {a: b}}
        spec:
          <<: *spec
          affinity:
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - {topologyKey: a, labelSelector: {matchLabels: {a: b}}, matchLabelKeys: [a], mismatchLabelKeys: [a]}
      - {metadata: {name: p}, spec: {<<: *spec, hostUsers: false, hostPID: true, hostIPC: true, hostNetwork: true}}
      - {metadata: {name: p}, spec: {hostUsers: false, containers: [{<<: *c, securityContext: {procMount: Unmasked}}]}}
      - {metadata: {name: p}, spec: {<<: *spec, hostNetwork: true, securityContext: {sysctls: [{name: net/a, value: a}]}}}
      - {metadata: {name: p}, spec: {<<: *spec, hostIPC: true, securityContext: {sysctls: [{name: kernel.sem, value: a}]}}}
      - {metadata: {name: p}, spec: {containers: [{<<: *c, resources: {limits: {cpu: "1", hugepages-2Mi: 3Mi}}}]}}
      - {metadata: {name: p}, spec: {containers: [*sized], resources: {limits: {cpu: 1500m}}}}
      - metadata: {name: p}
        spec: {restartPolicy: Never, containers: [{<<: *c, resizePolicy: [{resourceName: cpu, restartPolicy: RestartContainer}]}]}
      - metadata: {name: p}
        spec:
          containers: [{<<: *c, volumeMounts: [{name: a, mountPath: /a}], volumeDevices: [{name: a, devicePath: /a}]}]
          volumes:
            - {name: a, ephemeral: {volumeClaimTemplate: {spec: *claim}}}
            - {name: b, persistentVolumeClaim: {claimName: p-a}}
      - metadata: {name: p}
        spec:
          <<: *spec
          volumes: [{name: a, iscsi: {targetPortal: a, lun: 0, iqn: "iqn.2001-04.a.test:b", initiatorName: eui.0123456789abcdef}}]
      - metadata: {name: p}
        spec:
          <<: *spec
          volumes:
            - {name: a, projected: {sources: [{serviceAccountToken: {path: a}}, {secret: {name: a, items: [{key: a, path: a}]}}]}}

  - request: POST /api/v1/namespaces/n/pods
    body:
      metadata: {name: changed}
      spec: {containers: [*sized], initContainers: [{<<: *sized, name: i}], restartPolicy: OnFailure}
  - request: PATCH /api/v1/namespaces/n/pods/changed/resize?dryRun=All
    patch: json
    bodies:
      - [{op: replace, path: /spec/containers/0/resources/requests/cpu, value: "2"}]
      - [{op: replace, path: /spec/containers/0/name, value: d}]
      - [{op: add, path: /spec/containers/-, value: {name: d, image: a}}]
      - [{op: remove, path: /spec/initContainers}]
      - [{op: remove, path: /spec/containers/0/resources/limits/cpu}]
      - [{op: add, path: /spec/containers/0/resources/limits/ephemeral-storage, value: 1Gi}]
      - [{op: add, path: /spec/containers/0/resizePolicy, value: [{resourceName: cpu, restartPolicy: RestartContainer}]}]
      - [{op: replace, path: /spec/containers/0/image, value: b}]
  - request: PATCH /api/v1/namespaces/n/pods/changed/ephemeralcontainers?dryRun=All
    patch: merge
    bodies:
      - {spec: {ephemeralContainers: [{name: e, image: a}]}}
      - {spec: {ephemeralContainers: [{name: e, image: a, restartPolicy: Always}]}}
      - {spec: {ephemeralContainers: [{name: c, image: " a", targetContainerName: d}]}}
  - request: PATCH /api/v1/namespaces/n/pods/changed?dryRun=All
    patch: strategic
    bodies:
      - {spec: {containers: [{name: c, resources: {requests: {memory: "1073741824"}}}]}}
      - {metadata: {annotations: {container.apparmor.security.beta.kubernetes.io/c: unconfined}}}
      - {metadata: {annotations: {kubernetes.io/config.mirror: a}}}
  - request: PATCH /api/v1/namespaces/n/pods/changed/status
    patch: merge
    bodies:
      - {status: {podIP: 10.0.0.7}}
      - {status: {podIPs: [{ip: 10.0.0.7}, {ip: 10.0.0.8}]}}
      - {status: {podIPs: [{ip: 10.0.0.7}, {ip: "FD00::7"}]}}
      - {status: {hostIP: 10.0.0.1, hostIPs: [{ip: 10.0.0.2}]}}
      - {status: {observedGeneration: 1, containerStatuses: [*ended], initContainerStatuses: [{<<: *ended, name: i}]}}
      - {status: {observedGeneration: null}}
      - {status: {containerStatuses: [*waiting], initContainerStatuses: [{<<: *waiting, name: i}]}}
  - request: POST /api/v1/namespaces/n/pods/changed/binding
    bodies:
      - {apiVersion: v1, kind: Binding, metadata: {name: changed}, target: {kind: Pod, name: a}}
      - {apiVersion: v1, kind: Binding, metadata: {name: changed, resourceVersion: "1"}, target: {name: a}}

  - {request: POST /api/v1/namespaces/n/pods, body: {metadata: {name: evicted}, spec: {containers: [{name: c, image: a}]}}}
  - request: POST /api/v1/namespaces/n/pods/evicted/eviction
    bodies: [{apiVersion: policy/v2, kind: Eviction, metadata: {name: evicted}},
             {apiVersion: policy/v1, kind: Eviction, metadata: {name: evicted}}]
  - {request: POST /api/v1/namespaces/n/serviceaccounts/default/token, body: {spec: {audiences: [a]}}}
