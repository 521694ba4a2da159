# Valid objects that work together in a running cluster, by theme. They refer to each other by the names a, b and c.
# The seeds of the differential test add the other kinds. player.py replaces the words in angle brackets.
shared:
  - &container
    name: c
    image: <tools>
    ports: [{name: web, containerPort: 8080}]
    env: [{name: A, value: a}]
    resources: {requests: {cpu: 1m}}
    volumeMounts: [{name: v, mountPath: /v}]
  - &pod {terminationGracePeriodSeconds: 1, containers: [*container], volumes: [{name: v, emptyDir: {}}]}
  - &labels {labels: {app: a}}
  - &set {replicas: 1, selector: {matchLabels: {app: a}}, template: {metadata: *labels, spec: *pod}}
  - &job {backoffLimit: 1, template: {spec: {<<: *pod, restartPolicy: Never}}}
  - &claim {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
  - &backend {service: {name: a, port: {number: 80}}}
  - &rules [{host: a.test, http: {paths: [{path: /, pathType: Prefix, backend: *backend}]}}]
  - &route {parentRefs: [{name: a}], hostnames: [a.test]}
  - &to [{name: a, port: 80, weight: 1}]
  - &listeners
    - {name: a, port: 8080, protocol: HTTP, hostname: a.test}
    - {name: b, port: 8443, protocol: HTTPS, hostname: a.test, tls: {certificateRefs: [{name: a}]}}
  - &configmaps {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [configmaps, secrets, pods]}
  - &webhooks
    - {name: a.b.test, sideEffects: None, admissionReviewVersions: [v1], timeoutSeconds: 1, rules: [*configmaps], clientConfig: <webhook>}
  - &peer {apiVersion: v1, kind: Service, spec: {ports: [{name: a, port: 80}]}}
  - &slice
    apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {labels: {kubernetes.io/service-name: a}}
    addressType: IPv4
    endpoints: [{addresses: [10.99.0.1], hostname: a, conditions: {ready: true}}]
    ports: [{name: a, port: 18080}]
  - &tls {apiVersion: v1, kind: Secret, stringData: {tls.crt: <certificate>, tls.key: <key>, ca.crt: <certificate>, auth: "a:{SHA}a"}}
  - &config {apiVersion: v1, kind: ConfigMap, data: {a: b}, binaryData: {b: YQ==}}

pods:
  - {apiVersion: v1, kind: Pod, metadata: *labels, spec: *pod}
  - {apiVersion: v1, kind: Pod, spec: {<<: *pod, restartPolicy: Never}}
  - {apiVersion: v1, kind: Pod, spec: {<<: *pod, restartPolicy: OnFailure, activeDeadlineSeconds: 600, hostname: a, subdomain: a}}
  - apiVersion: v1
    kind: Pod
    spec:
      <<: *pod
      initContainers: [{name: i, image: <tools>, restartPolicy: Always}]
      securityContext: {runAsUser: 1, runAsGroup: 1, fsGroup: 1, supplementalGroups: [1]}
      dnsConfig: {nameservers: [10.99.0.1], searches: [a.test], options: [{name: a, value: a}]}
      hostAliases: [{ip: 10.99.0.1, hostnames: [a.test]}]
      tolerations: [{key: a, operator: Exists, effect: NoExecute, tolerationSeconds: 1}]
  - apiVersion: v1
    kind: Pod
    spec:
      <<: *pod
      containers:
        - <<: *container
          envFrom: [{configMapRef: {name: a, optional: true}}, {prefix: a, secretRef: {name: a, optional: true}}]
          env:
            - {name: A, valueFrom: {fieldRef: {fieldPath: "metadata.annotations['a']"}}}
            - {name: B, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: "1"}}}
          resources: {limits: {cpu: "1", memory: 64Mi, ephemeral-storage: 64Mi}, requests: {cpu: 1m}}
      volumes:
        - name: v
          projected:
            defaultMode: 420
            sources:
              - configMap: {name: a, optional: true}
              - secret: {name: a, optional: true, items: [{key: a, path: s}]}
              - downwardAPI: {items: [{path: d, fieldRef: {fieldPath: metadata.annotations}}]}
              - serviceAccountToken: {path: t, expirationSeconds: 600}
  - apiVersion: v1
    kind: Pod
    metadata: *labels
    spec:
      <<: *pod
      topologySpreadConstraints: [{maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {}}]
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 1, podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: a}}}}
  - *config
  - {apiVersion: v1, kind: Secret, data: {a: YQ==}}
  - {apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token, metadata: {annotations: {kubernetes.io/service-account.name: default}}}

workloads:
  - {apiVersion: apps/v1, kind: Deployment, spec: {<<: *set, minReadySeconds: 0, progressDeadlineSeconds: 600, revisionHistoryLimit: 1,
                                                   strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 25%}}}}
  - {apiVersion: apps/v1, kind: ReplicaSet, spec: {<<: *set, minReadySeconds: 0}}
  - {apiVersion: apps/v1, kind: DaemonSet, spec: {selector: {matchLabels: {app: a}}, template: {metadata: *labels, spec: *pod}, minReadySeconds: 0}}
  - {apiVersion: apps/v1, kind: StatefulSet, spec: {<<: *set, serviceName: a, ordinals: {start: 0}, minReadySeconds: 0, podManagementPolicy: Parallel,
                                                    updateStrategy: {rollingUpdate: {partition: 0}}}}
  - {apiVersion: v1, kind: ReplicationController, spec: {replicas: 1, template: {metadata: *labels, spec: *pod}}}
  - {apiVersion: batch/v1, kind: Job, spec: {<<: *job, parallelism: 1, completions: 1, activeDeadlineSeconds: 600, ttlSecondsAfterFinished: 600}}
  - apiVersion: batch/v1
    kind: Job
    spec:
      <<: *job
      completionMode: Indexed
      completions: 2
      parallelism: 2
      backoffLimitPerIndex: 1
      successPolicy: {rules: [{succeededIndexes: "0", succeededCount: 1}]}
      podFailurePolicy: {rules: [{action: FailIndex, onExitCodes: {operator: In, values: [1]}}]}
  - {apiVersion: batch/v1, kind: CronJob, spec: {schedule: 0 0 1 1 *, startingDeadlineSeconds: 600, successfulJobsHistoryLimit: 1, jobTemplate: {spec: *job}}}
  - apiVersion: autoscaling/v2
    kind: HorizontalPodAutoscaler
    spec:
      minReplicas: 1
      maxReplicas: 2
      scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}
      metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}]
      behavior: {scaleUp: {stabilizationWindowSeconds: 0, policies: [{type: Percent, value: 100, periodSeconds: 15}]}}
  - {apiVersion: policy/v1, kind: PodDisruptionBudget, spec: {maxUnavailable: 1, selector: {matchLabels: {app: a}}}}
  - {apiVersion: helm.cattle.io/v1, kind: HelmChart, spec: {chart: a, repo: "http://10.99.0.1:18080/", valuesContent: "a: b", set: {a: b}, timeout: 1s}}
  - {apiVersion: helm.cattle.io/v1, kind: HelmChartConfig, spec: {valuesContent: "a: b"}}

ingress:
  - {apiVersion: networking.k8s.io/v1, kind: Ingress, spec: {rules: *rules}}
  - {apiVersion: networking.k8s.io/v1, kind: Ingress, spec: {rules: *rules, tls: [{hosts: [a.test], secretName: a}]}}
  - {apiVersion: networking.k8s.io/v1, kind: Ingress, spec: {rules: *rules, ingressClassName: traefik}}
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {annotations: {nginx.ingress.kubernetes.io/auth-type: basic, nginx.ingress.kubernetes.io/auth-secret: a}}
    spec: {rules: *rules, defaultBackend: *backend}
  - *peer
  - *slice
  - *tls
  - *config
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: mk-gateway, namespace: kube-system}
    data: {default-certificate: n/a, trusted-proxies: 10.99.0.0/24, nginx-class: "true", access-log: "true", metrics-port: "9100"}

traefik:
  - apiVersion: traefik.io/v1alpha1
    kind: IngressRoute
    spec:
      routes: [{kind: Rule, match: "Host(`a.test`) && PathPrefix(`/`)", middlewares: [{name: a}, {name: b}],
                services: [{name: a, port: 80, weight: 1, sticky: {cookie: {name: a, maxAge: 1}}, serversTransport: a}]}]
  - apiVersion: traefik.io/v1alpha1
    kind: IngressRoute
    spec: {routes: [{match: "Host(`a.test`)", priority: 1, middlewares: [{name: a}], services: *to}], tls: {secretName: a, options: {name: a}}}
  - &middleware {apiVersion: traefik.io/v1alpha1, kind: Middleware, spec: {chain: {middlewares: [{name: a}, {name: b}]}}}
  - {<<: *middleware, spec: {headers: {customRequestHeaders: {a: b}, customResponseHeaders: {a: b}, stsSeconds: 1, accessControlAllowOriginList: [a]}}}
  - {<<: *middleware, spec: {rateLimit: {average: 1, burst: 1, period: 1s, sourceCriterion: {ipStrategy: {depth: 1, ipv6Subnet: 64}}}}}
  - {<<: *middleware, spec: {redirectRegex: {regex: "^(.*)$", replacement: "${1}/a"}}}
  - {<<: *middleware, spec: {replacePathRegex: {regex: "^(.*)$", replacement: "$1$1"}}}
  - {<<: *middleware, spec: {stripPrefix: {prefixes: [/a]}}}
  - {<<: *middleware, spec: {basicAuth: {secret: a, realm: a, headerField: a}}}
  - {<<: *middleware, spec: {forwardAuth: {address: <answer>, authResponseHeaders: [a], authResponseHeadersRegex: a}}}
  - {<<: *middleware, spec: {ipAllowList: {sourceRange: [10.99.0.0/24], rejectStatusCode: 404}}}
  - {<<: *middleware, spec: {compress: {minResponseBodyBytes: 1, excludedContentTypes: [a/b]}}}
  - {<<: *middleware, spec: {retry: {attempts: 2}}}
  - {<<: *middleware, spec: {buffering: {maxRequestBodyBytes: 1}}}
  - {apiVersion: traefik.io/v1alpha1, kind: ServersTransport, spec: {serverName: a.test, rootCAsSecrets: [a], forwardingTimeouts: {responseHeaderTimeout: 1s}}}
  - {apiVersion: traefik.io/v1alpha1, kind: TLSOption, spec: {minVersion: VersionTLS12, cipherSuites: [TLS_AES_128_GCM_SHA256], clientAuth: {secretNames: [a]}}}
  - {apiVersion: traefik.io/v1alpha1, kind: TLSStore, spec: {defaultCertificate: {secretName: a}}}
  - {apiVersion: traefik.io/v1alpha1, kind: IngressRouteTCP, spec: {entryPoints: [websecure], tls: {secretName: a}, routes: [{match: "HostSNI(`b.a.test`)", middlewares: [{name: a}], services: *to}]}}
  - {apiVersion: traefik.io/v1alpha1, kind: IngressRouteUDP, spec: {entryPoints: [a], routes: [{services: *to}]}}
  - {apiVersion: traefik.io/v1alpha1, kind: MiddlewareTCP, spec: {ipAllowList: {sourceRange: [10.99.0.0/24]}}}
  - *peer
  - *slice
  - *tls

gateway:
  - {apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, spec: {gatewayClassName: mk, listeners: *listeners, allowedListeners: {namespaces: {from: Same}}}}
  - apiVersion: gateway.networking.k8s.io/v1
    kind: Gateway
    spec:
      gatewayClassName: mk
      listeners:
        - {name: a, port: 80, protocol: HTTP, hostname: a.test}
        - {name: b, port: 8081, protocol: TCP}
        - {name: c, port: 8444, protocol: TLS, tls: {mode: Passthrough}}
  - {apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, spec: {controllerName: a.test/b}}
  - {apiVersion: gateway.networking.k8s.io/v1, kind: ListenerSet, spec: {parentRef: {name: a}, listeners: *listeners}}
  - apiVersion: gateway.networking.k8s.io/v1
    kind: HTTPRoute
    spec:
      <<: *route
      rules:
        - matches: [{path: {type: PathPrefix, value: /}}, {headers: [{name: a, value: a}], queryParams: [{name: a, value: a}]}]
          filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: a, value: a}], remove: [b]}}]
          backendRefs: *to
  - {apiVersion: gateway.networking.k8s.io/v1, kind: GRPCRoute, spec: {<<: *route, rules: [{matches: [{method: {service: a}}], backendRefs: *to}]}}
  - {apiVersion: gateway.networking.k8s.io/v1, kind: TLSRoute, spec: {<<: *route, rules: [{backendRefs: *to}]}}
  - {apiVersion: gateway.networking.k8s.io/v1, kind: TCPRoute, spec: {parentRefs: [{name: a}], rules: [{backendRefs: *to}]}}
  - {apiVersion: gateway.networking.k8s.io/v1, kind: ReferenceGrant, spec: {from: [{group: "", kind: Gateway, namespace: "n"}], to: [{group: "", kind: Secret}]}}
  - apiVersion: gateway.networking.k8s.io/v1
    kind: BackendTLSPolicy
    spec: {targetRefs: [{group: "", kind: Service, name: a}], validation: {hostname: a.test, caCertificateRefs: [{group: "", kind: ConfigMap, name: a}]}}
  - *peer
  - *slice
  - *tls

network:
  - {apiVersion: v1, kind: Service, spec: {type: LoadBalancer, selector: {app: a}, ports: [{name: a, port: 81, targetPort: web}],
                                           sessionAffinity: ClientIP, sessionAffinityConfig: {clientIP: {timeoutSeconds: 1}}}}
  - {apiVersion: v1, kind: Service, spec: {clusterIP: None, selector: {app: a}, publishNotReadyAddresses: true, ports: [{name: a, port: 81}]}}
  - {apiVersion: v1, kind: Pod, metadata: *labels, spec: *pod}
  - apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    spec: {podSelector: {}, ingress: [{from: [{podSelector: {matchLabels: {app: a}}}, {ipBlock: {cidr: 10.99.0.0/24}}], ports: [{port: web}, {port: 81}]}]}
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: coredns-custom, namespace: kube-system}
    data:
      a.server: "a.test {\n hosts {\n  10.99.0.1 a.test\n  ttl 4294967296\n  fallthrough\n }\n template IN TXT {\n  answer \"{{ .Name }} 60 IN TXT {{ .Name }}\"\n }\n}\n"
      b.override: "rewrite name regex (.*)\\.b\\.test {1}.{1}.b.test\n"
  - *peer
  - *slice

storage:
  - {apiVersion: v1, kind: PersistentVolumeClaim, spec: *claim}
  - {apiVersion: v1, kind: Pod, spec: {<<: *pod, volumes: [{name: v, persistentVolumeClaim: {claimName: a}}]}}
  - {apiVersion: v1, kind: Pod, spec: {<<: *pod, volumes: [{name: v, ephemeral: {volumeClaimTemplate: {spec: *claim}}}]}}
  - {apiVersion: v1, kind: Pod, spec: {<<: *pod, volumes: [{name: v, csi: {driver: a.test, volumeAttributes: {a: b}}}]}}
  - {apiVersion: v1, kind: Pod, spec: {<<: *pod, resourceClaims: [{name: a, resourceClaimTemplateName: a}]}}
  - {apiVersion: v1, kind: Pod, spec: {<<: *pod, containers: [{<<: *container, resources: {limits: {a.test/unit: "1"}}}]}}
  - {apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: a.test}, spec: {attachRequired: false, volumeLifecycleModes: [Ephemeral, Persistent]}}
  - {apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: rancher.io/local-path, volumeBindingMode: WaitForFirstConsumer}
  - {apiVersion: apps/v1, kind: StatefulSet, spec: {<<: *set, volumeClaimTemplates: [{metadata: {name: d}, spec: *claim}]}}
  - {apiVersion: resource.k8s.io/v1, kind: DeviceTaintRule, spec: {deviceSelector: {driver: a.test}, taint: {key: a, effect: NoExecute}}}

policy:
  - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, webhooks: *webhooks}
  - {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, webhooks: *webhooks}
  - apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicy
    spec:
      matchConstraints: {resourceRules: [*configmaps]}
      variables: [{name: a, expression: "true"}]
      validations: [{expression: "true", message: a}]
      auditAnnotations: [{key: a, valueExpression: "'a'"}]
  - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, spec: {policyName: a, validationActions: [Warn, Audit]}}
  - apiVersion: admissionregistration.k8s.io/v1
    kind: MutatingAdmissionPolicy
    spec:
      matchConstraints: {resourceRules: [*configmaps]}
      reinvocationPolicy: IfNeeded
      mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[]"}}]
  - {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicyBinding, spec: {policyName: a}}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, rules: [{apiGroups: [""], resources: [pods], resourceNames: [a], verbs: [get]}]}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: *labels, aggregationRule: {clusterRoleSelectors: [{matchLabels: {app: a}}]}}
  - *config

core:
  - apiVersion: v1
    kind: Node
    metadata: {labels: {mk.io/replace-pods-after: 1s, topology.kubernetes.io/zone: a}}
    spec: {taints: [{key: a, effect: NoExecute, timeAdded: "2020-01-01T00:00:00Z"}]}
    status:
      addresses: [{type: InternalIP, address: 10.99.0.200}]
      capacity: {cpu: "1", memory: 1Gi, pods: "9"}
      conditions: [{type: Ready, status: "True", lastHeartbeatTime: "2020-01-01T00:00:00Z", lastTransitionTime: "2020-01-01T00:00:00Z"}]
  - {apiVersion: coordination.k8s.io/v1, kind: Lease, spec: {leaseDurationSeconds: 1, renewTime: "2020-01-01T00:00:00.000000Z"}}
  - {apiVersion: certificates.k8s.io/v1, kind: ClusterTrustBundle, spec: {trustBundle: <certificate>}}
  - apiVersion: certificates.k8s.io/v1
    kind: CertificateSigningRequest
    spec: {request: <certificate request>, signerName: kubernetes.io/kube-apiserver-client, usages: [client auth], expirationSeconds: 600}
  - apiVersion: certificates.k8s.io/v1
    kind: PodCertificateRequest
    spec: {signerName: a.test/b, podName: a, podUID: <uid Pod a>, serviceAccountName: default, serviceAccountUID: a, nodeName: <node>, nodeUID: a,
           maxExpirationSeconds: 3600, stubPKCS10Request: <DER request>}
  - {apiVersion: storagemigration.k8s.io/v1, kind: StorageVersionMigration, spec: {resource: {resource: podtemplates}}}
  - {apiVersion: storage.mk.io/v1, kind: VolumeOperation, spec: {type: Move, namespace: default, claim: a, node: b}}
  - {apiVersion: storage.mk.io/v1, kind: NamespaceRestore, spec: {phase: Running, backup: 1, request: {namespace: a}}}
  - {apiVersion: images.mk.io/v1, kind: PushedImage, spec: {image: "docker.io/library/a:v1", time: "2027-01-01T00:00:00Z", user: a,
       manifests: ["sha256:0000000000000000000000000000000000000000000000000000000000000000"]}}
  - {apiVersion: upgrade.mk.io/v1, kind: Plan, spec: {version: v1.37.3+mk.9, url: "https://10.99.0.1:18080/", concurrency: 1}}
  - *config

custom:
  - apiVersion: b.test/v1
    kind: Thing
    spec: {word: a, url: "https://a.test/", ip: 10.99.0.1, at: "2020-01-01T00:00:00Z", ratio: 2, port: 1, raw: {a: 1}, map: {a: a}, set: [a]}
  - {apiVersion: b.test/v1, kind: Thing, spec: {word: a, one: {a: a}, inner: {apiVersion: v1, kind: A}, list: [{name: a, port: 1}]}}
