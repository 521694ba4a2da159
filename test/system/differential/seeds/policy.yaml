# Valid objects of the groups for access, admission, scaling and scheduling.
shared:
  - &rule {apiGroups: [a.test], apiVersions: [v1], operations: [CREATE], resources: [as]}
  - &webhooks
    - {name: a.b.test, sideEffects: None, admissionReviewVersions: [v1], rules: [*rule], clientConfig: {service: {name: a, namespace: a}}}
  - &role {kind: ClusterRole, name: a}
  - &scaled {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}}
seeds:
  - {apiVersion: autoscaling/v1, kind: HorizontalPodAutoscaler, spec: *scaled}
  - {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, spec: *scaled}
  - apiVersion: autoscaling/v2
    kind: HorizontalPodAutoscaler
    spec:
      <<: *scaled
      behavior: {scaleUp: {policies: [{type: Pods, value: 1, periodSeconds: 60}]}}
      metrics: [{type: Object, object: {describedObject: {kind: A, name: a}, metric: {name: a}, target: {type: Value, value: "1"}}}]
  - apiVersion: autoscaling/v2
    kind: HorizontalPodAutoscaler
    spec:
      <<: *scaled
      metrics:
        - {type: ContainerResource, containerResource: {name: cpu, container: a, target: &average {type: AverageValue, averageValue: "1"}}}
        - {type: External, external: {metric: {name: a}, target: *average}}
        - {type: Pods, pods: {metric: {name: a}, target: *average}}
  - {apiVersion: policy/v1, kind: PodDisruptionBudget, spec: {minAvailable: 1, selector: {matchLabels: {a: b}}}}
  - {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, value: 5}
  - {apiVersion: node.k8s.io/v1, kind: RuntimeClass, handler: a}
  - {apiVersion: coordination.k8s.io/v1, kind: Lease, spec: {holderIdentity: a}}

  - {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, rules: [{nonResourceURLs: [/a], verbs: [get]}]}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, roleRef: *role, subjects: [{kind: ServiceAccount, name: a}]}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, roleRef: *role, subjects: [{kind: User, name: a}]}
  - {apiVersion: authorization.k8s.io/v1, kind: SubjectAccessReview, spec: {user: a, resourceAttributes: {verb: get}}}
  - {apiVersion: authorization.k8s.io/v1, kind: LocalSubjectAccessReview, spec: {user: a, resourceAttributes: {namespace: "n"}}}
  - {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectAccessReview, spec: {resourceAttributes: {}}}
  - {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectRulesReview, spec: {namespace: "n"}}
  - {apiVersion: authentication.k8s.io/v1, kind: TokenReview, spec: {token: a}}
  - {apiVersion: authentication.k8s.io/v1, kind: SelfSubjectReview}
  - apiVersion: certificates.k8s.io/v1
    kind: CertificateSigningRequest
    spec: {request: <certificate request>, signerName: a.test/b, usages: [any]}

  - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, webhooks: *webhooks}
  - apiVersion: admissionregistration.k8s.io/v1
    kind: MutatingWebhookConfiguration
    webhooks: [{name: a.b.test, sideEffects: None, admissionReviewVersions: [v1], rules: [*rule], clientConfig: {url: "https://127.0.0.1:1/a"}}]
  - apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicy
    spec: {matchConstraints: {resourceRules: [*rule]}, validations: [{expression: "true"}]}
  - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, spec: {policyName: a, validationActions: [Deny]}}

  - apiVersion: flowcontrol.apiserver.k8s.io/v1
    kind: FlowSchema
    spec:
      priorityLevelConfiguration: {name: a}
      rules:
        - subjects: [{kind: User, user: {name: a}}]
          resourceRules: [{apiGroups: [a], resources: [pods], verbs: [get], clusterScope: true}]
  - apiVersion: flowcontrol.apiserver.k8s.io/v1
    kind: PriorityLevelConfiguration
    spec: {type: Limited, limited: {limitResponse: {type: Queue, queuing: {}}}}
  - apiVersion: apiregistration.k8s.io/v1
    kind: APIService
    metadata: {name: v1.c.test}
    spec: {group: c.test, version: v1, groupPriorityMinimum: 1, versionPriority: 1}
