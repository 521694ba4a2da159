# The RBAC policy that every cluster starts with, as Kubernetes documents it. policy.cc makes the objects:
#   clusterRoles    name -> rules, or aggregate (a label: rules come from the roles that carry it); labels
#   controllers     name -> rules of ClusterRole system:controller:<name>, bound to ServiceAccount kube-system/<name>
#   clusterBindings name -> role and its subjects: users, groups, serviceAccounts (namespace/name)
#   roles, bindings the same inside a namespace

clusterRoles:
  cluster-admin:
    rules:
      - {apiGroups: ["*"], resources: ["*"], verbs: ["*"]}
      - {nonResourceURLs: ["*"], verbs: ["*"]}

  # What people get inside a namespace. Add-ons extend these by labelling ClusterRoles of their own.
  admin:
    aggregate: rbac.authorization.k8s.io/aggregate-to-admin
  edit:
    labels: {rbac.authorization.k8s.io/aggregate-to-admin: "true"}
    aggregate: rbac.authorization.k8s.io/aggregate-to-edit
  view:
    labels: {rbac.authorization.k8s.io/aggregate-to-edit: "true"}
    aggregate: rbac.authorization.k8s.io/aggregate-to-view
  system:aggregate-to-admin:
    labels: {rbac.authorization.k8s.io/aggregate-to-admin: "true"}
    rules:
      - {apiGroups: [authorization.k8s.io], resources: [localsubjectaccessreviews], verbs: [create]}
      - apiGroups: [rbac.authorization.k8s.io]
        resources: [roles, rolebindings]
        verbs: [create, delete, deletecollection, get, list, patch, update, watch]
  system:aggregate-to-edit:
    labels: {rbac.authorization.k8s.io/aggregate-to-edit: "true"}
    rules:
      - {apiGroups: [""], resources: [pods/attach, pods/exec, pods/portforward, pods/proxy, secrets, services/proxy], verbs: [get, list, watch]}
      - {apiGroups: [""], resources: [serviceaccounts], verbs: [impersonate]}
      - apiGroups: [""]
        resources: [pods, pods/attach, pods/exec, pods/portforward, pods/proxy]
        verbs: [create, delete, deletecollection, patch, update]
      - {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
      - apiGroups: [""]
        resources: [configmaps, events, persistentvolumeclaims, replicationcontrollers, replicationcontrollers/scale,
                    secrets, serviceaccounts, services, services/proxy]
        verbs: [create, delete, deletecollection, patch, update]
      - {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
      - apiGroups: [apps]
        resources: [daemonsets, deployments, deployments/rollback, deployments/scale, replicasets, replicasets/scale,
                    statefulsets, statefulsets/scale]
        verbs: [create, delete, deletecollection, patch, update]
      - {apiGroups: [autoscaling], resources: [horizontalpodautoscalers], verbs: [create, delete, deletecollection, patch, update]}
      - {apiGroups: [batch], resources: [cronjobs, jobs], verbs: [create, delete, deletecollection, patch, update]}
      - apiGroups: [extensions]
        resources: [daemonsets, deployments, deployments/rollback, deployments/scale, ingresses, networkpolicies,
                    replicasets, replicasets/scale, replicationcontrollers/scale]
        verbs: [create, delete, deletecollection, patch, update]
      - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [create, delete, deletecollection, patch, update]}
      - {apiGroups: [networking.k8s.io], resources: [ingresses, networkpolicies], verbs: [create, delete, deletecollection, patch, update]}
      - apiGroups: [coordination.k8s.io]
        resources: [leases]
        verbs: [create, delete, deletecollection, get, list, patch, update, watch]
      - {apiGroups: [resource.k8s.io], resources: [resourceclaims, resourceclaimtemplates], verbs: [create, delete, deletecollection, patch, update]}
  system:aggregate-to-view:
    labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}
    rules:
      - apiGroups: [""]
        resources: [configmaps, endpoints, persistentvolumeclaims, persistentvolumeclaims/status, pods,
                    replicationcontrollers, replicationcontrollers/scale, serviceaccounts, services, services/status]
        verbs: [get, list, watch]
      - apiGroups: [""]
        resources: [bindings, events, limitranges, namespaces/status, pods/log, pods/status,
                    replicationcontrollers/status, resourcequotas, resourcequotas/status]
        verbs: [get, list, watch]
      - {apiGroups: [""], resources: [namespaces], verbs: [get, list, watch]}
      - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [get, list, watch]}
      - apiGroups: [apps]
        resources: [controllerrevisions, daemonsets, daemonsets/status, deployments, deployments/scale,
                    deployments/status, replicasets, replicasets/scale, replicasets/status, statefulsets,
                    statefulsets/scale, statefulsets/status]
        verbs: [get, list, watch]
      - {apiGroups: [autoscaling], resources: [horizontalpodautoscalers, horizontalpodautoscalers/status], verbs: [get, list, watch]}
      - {apiGroups: [batch], resources: [cronjobs, cronjobs/status, jobs, jobs/status], verbs: [get, list, watch]}
      - apiGroups: [extensions]
        resources: [daemonsets, daemonsets/status, deployments, deployments/scale, deployments/status, ingresses,
                    ingresses/status, networkpolicies, replicasets, replicasets/scale, replicasets/status,
                    replicationcontrollers/scale]
        verbs: [get, list, watch]
      - {apiGroups: [policy], resources: [poddisruptionbudgets, poddisruptionbudgets/status], verbs: [get, list, watch]}
      - {apiGroups: [networking.k8s.io], resources: [ingresses, ingresses/status, networkpolicies], verbs: [get, list, watch]}
      - {apiGroups: [resource.k8s.io], resources: [resourceclaims, resourceclaims/status, resourceclaimtemplates], verbs: [get, list, watch]}

  # Everybody.
  system:discovery:
    rules:
      - nonResourceURLs: [/api, "/api/*", /apis, "/apis/*", /healthz, /livez, /openapi, "/openapi/*", /readyz, /version, /version/]
        verbs: [get]
  system:public-info-viewer:
    rules:
      - {nonResourceURLs: [/healthz, /livez, /readyz, /version, /version/], verbs: [get]}
  system:basic-user:
    rules:
      - {apiGroups: [authorization.k8s.io], resources: [selfsubjectaccessreviews, selfsubjectrulesreviews], verbs: [create]}
      - {apiGroups: [authentication.k8s.io], resources: [selfsubjectreviews], verbs: [create]}
  # The answer has only what the user's other rights allow.
  mk:history-reader:
    rules:
      - {nonResourceURLs: [/mk/v1/history], verbs: [get]}
  system:monitoring:
    rules:
      - nonResourceURLs: [/healthz, "/healthz/*", /livez, "/livez/*", /metrics, /metrics/slis, /readyz, "/readyz/*"]
        verbs: [get]
  system:aggregated-metrics-reader:
    labels:
      rbac.authorization.k8s.io/aggregate-to-admin: "true"
      rbac.authorization.k8s.io/aggregate-to-edit: "true"
      rbac.authorization.k8s.io/aggregate-to-view: "true"
    rules:
      - {apiGroups: [metrics.k8s.io], resources: [nodes, pods], verbs: [get, list, watch]}
  system:cluster-trust-bundle-discovery:
    rules:
      - {apiGroups: [certificates.k8s.io], resources: [clustertrustbundles], verbs: [get, list, watch]}
  system:service-account-issuer-discovery:
    rules:
      - {nonResourceURLs: [/.well-known/openid-configuration, /.well-known/openid-configuration/, /openid/v1/jwks, /openid/v1/jwks/], verbs: [get]}

  # Extensions of the API server.
  system:auth-delegator:
    rules:
      - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
      - {apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create]}

  # Nodes. The Node authorizer grants them what they need; nobody is bound to system:node.
  system:node:
    rules:
      - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
      - {apiGroups: [authorization.k8s.io], resources: [localsubjectaccessreviews, subjectaccessreviews], verbs: [create]}
      - {apiGroups: [""], resources: [services], verbs: [get, list, watch]}
      - {apiGroups: [""], resources: [nodes], verbs: [create, get, list, patch, update, watch]}
      - {apiGroups: [""], resources: [nodes/status], verbs: [patch, update]}
      - {apiGroups: [""], resources: [events], verbs: [create, patch, update]}
      - {apiGroups: [""], resources: [pods], verbs: [create, delete, get, list, watch]}
      - {apiGroups: [""], resources: [pods/status], verbs: [patch, update]}
      - {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
      - {apiGroups: [""], resources: [configmaps, secrets], verbs: [get, list, watch]}
      - {apiGroups: [""], resources: [persistentvolumeclaims, persistentvolumes], verbs: [get]}
      - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [get, patch, update]}
      - {apiGroups: [""], resources: [endpoints], verbs: [get]}
      - {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
      - {apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests], verbs: [create, get, list, watch]}
      - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create, delete, get, patch, update]}
      - {apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [get]}
      - {apiGroups: [storage.k8s.io], resources: [csidrivers], verbs: [get, list, watch]}
      - {apiGroups: [storage.k8s.io], resources: [csinodes], verbs: [create, delete, get, patch, update]}
      - {apiGroups: [node.k8s.io], resources: [runtimeclasses], verbs: [get, list, watch]}
      - {apiGroups: [resource.k8s.io], resources: [resourceclaims], verbs: [get]}
      - {apiGroups: [resource.k8s.io], resources: [resourceslices], verbs: [create, delete, deletecollection, get, list, patch, update, watch]}
  system:node-problem-detector:
    rules:
      - {apiGroups: [""], resources: [nodes], verbs: [get]}
      - {apiGroups: [""], resources: [nodes/status], verbs: [patch]}
      - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  system:node-bootstrapper:
    rules:
      - {apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests], verbs: [create, get, list, watch]}
  system:node-proxier:
    rules:
      - {apiGroups: [""], resources: [endpoints, services], verbs: [list, watch]}
      - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
      - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
      - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
      - {apiGroups: [networking.k8s.io], resources: [servicecidrs], verbs: [list, watch]}
  mk:network-policies:
    rules:
      - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch]}
      - {apiGroups: [""], resources: [namespaces, pods], verbs: [list, watch]}
  # For agents with --gateway full. It has no binding by default, because its access to Secrets gives the whole cluster.
  mk:gateway:
    rules:
      - {apiGroups: [""], resources: [configmaps, namespaces, nodes, secrets, services], verbs: [get, list, watch]}
      - {apiGroups: [""], resources: [secrets, services], verbs: [create, update, delete]}
      - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch, create, update, patch, delete]}
      - {apiGroups: [networking.k8s.io], resources: [ingresses, ingressclasses], verbs: [list, watch]}
      - {apiGroups: [gateway.networking.k8s.io, traefik.io], resources: ["*"], verbs: [list, watch]}
      - {apiGroups: [networking.k8s.io, gateway.networking.k8s.io], resources: [ingressclasses, gatewayclasses], verbs: [create]}
      - {apiGroups: [networking.k8s.io], resources: [ingresses/status], verbs: [update]}
      - {apiGroups: [gateway.networking.k8s.io], resources: ["*/status"], verbs: [update]}
      - {apiGroups: [helm.cattle.io], resources: [helmchartconfigs], verbs: [list, watch]}
      - {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], verbs: [get, create, patch]}
  mk:upgrade-plans:
    rules:
      - {apiGroups: [upgrade.mk.io], resources: [plans], verbs: [get]}
  system:kubelet-api-admin:
    rules:
      - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
      - {apiGroups: [""], resources: [nodes], verbs: [proxy]}
      - {apiGroups: [""], resources: [nodes/checkpoint, nodes/configz, nodes/healthz, nodes/log, nodes/metrics, nodes/pods, nodes/proxy, nodes/spec, nodes/stats], verbs: ["*"]}

  # Components.
  system:kube-scheduler:
    rules:
      - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
      - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
      - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [kube-scheduler], verbs: [get, update]}
      - {apiGroups: [coordination.k8s.io], resources: [leasecandidates], verbs: [create, delete, deletecollection, get, list, patch, update, watch]}
      - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
      - {apiGroups: [""], resources: [pods], verbs: [delete, get, list, watch]}
      - {apiGroups: [""], resources: [bindings, pods/binding], verbs: [create]}
      - {apiGroups: [""], resources: [pods/status], verbs: [patch, update]}
      - {apiGroups: [""], resources: [replicationcontrollers, services], verbs: [get, list, watch]}
      - {apiGroups: [apps, extensions], resources: [replicasets], verbs: [get, list, watch]}
      - {apiGroups: [apps], resources: [statefulsets], verbs: [get, list, watch]}
      - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [get, list, watch]}
      - {apiGroups: [""], resources: [persistentvolumeclaims, persistentvolumes], verbs: [get, list, watch]}
      - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
      - {apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create]}
      - {apiGroups: [storage.k8s.io], resources: [csidrivers, csinodes, csistoragecapacities, volumeattachments], verbs: [get, list, watch]}
      - {apiGroups: [""], resources: [namespaces], verbs: [get, list, watch]}
      - {apiGroups: [resource.k8s.io], resources: [deviceclasses, devicetaintrules, resourceslices], verbs: [get, list, watch]}
      - {apiGroups: [resource.k8s.io], resources: [resourceclaims], verbs: [create, delete, get, list, patch, update, watch]}
      - {apiGroups: [resource.k8s.io], resources: [resourceclaims/status], verbs: [get, patch, update]}
      - {apiGroups: [resource.k8s.io], resources: [resourceclaims/binding], verbs: [patch, update]}
      - {apiGroups: [resource.k8s.io], resources: [resourceclaims/finalizers], verbs: [update]}
  system:volume-scheduler:
    rules:
      - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, patch, update, watch]}
      - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [get, list, watch]}
      - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, patch, update, watch]}
  system:kube-controller-manager:
    rules:
      - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
      - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
      - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [kube-controller-manager], verbs: [get, update]}
      - {apiGroups: [""], resources: [secrets, serviceaccounts], verbs: [create]}
      - {apiGroups: [""], resources: [secrets], verbs: [delete]}
      - {apiGroups: [""], resources: [configmaps, namespaces, secrets, serviceaccounts], verbs: [get]}
      - {apiGroups: [""], resources: [secrets, serviceaccounts], verbs: [update]}
      - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
      - {apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create]}
      - {apiGroups: ["*"], resources: ["*"], verbs: [list, watch]}
      - {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
  system:kube-dns:
    rules:
      - {apiGroups: [""], resources: [endpoints, services], verbs: [list, watch]}
  system:kube-aggregator:
    rules:
      - {apiGroups: [""], resources: [endpoints, services], verbs: [get, list, watch]}
  system:heapster:
    rules:
      - {apiGroups: [""], resources: [events, namespaces, nodes, pods], verbs: [get, list, watch]}
      - {apiGroups: [extensions], resources: [deployments], verbs: [get, list, watch]}
  system:persistent-volume-provisioner:
    rules:
      - {apiGroups: [""], resources: [persistentvolumes], verbs: [create, delete, get, list, watch]}
      - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, update, watch]}
      - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [get, list, watch]}
      - {apiGroups: [""], resources: [events], verbs: [watch]}
      - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}

  # Certificates.
  system:certificates.k8s.io:certificatesigningrequests:nodeclient:
    rules:
      - {apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests/nodeclient], verbs: [create]}
  system:certificates.k8s.io:certificatesigningrequests:selfnodeclient:
    rules:
      - {apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests/selfnodeclient], verbs: [create]}
  system:certificates.k8s.io:legacy-unknown-approver:
    rules:
      - {apiGroups: [certificates.k8s.io], resources: [signers], resourceNames: [kubernetes.io/legacy-unknown], verbs: [approve]}
  system:certificates.k8s.io:kubelet-serving-approver:
    rules:
      - {apiGroups: [certificates.k8s.io], resources: [signers], resourceNames: [kubernetes.io/kubelet-serving], verbs: [approve]}
  system:certificates.k8s.io:kube-apiserver-client-approver:
    rules:
      - {apiGroups: [certificates.k8s.io], resources: [signers], resourceNames: [kubernetes.io/kube-apiserver-client], verbs: [approve]}
  system:certificates.k8s.io:kube-apiserver-client-kubelet-approver:
    rules:
      - {apiGroups: [certificates.k8s.io], resources: [signers], resourceNames: [kubernetes.io/kube-apiserver-client-kubelet], verbs: [approve]}

controllers:
  attachdetach-controller:
    - {apiGroups: [""], resources: [persistentvolumeclaims, persistentvolumes], verbs: [list, watch]}
    - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
    - {apiGroups: [""], resources: [nodes/status], verbs: [patch, update]}
    - {apiGroups: [""], resources: [pods], verbs: [list, watch]}
    - {apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [create, delete, get, list, watch]}
    - {apiGroups: [storage.k8s.io], resources: [csidrivers, csinodes], verbs: [get, list, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  certificate-controller:
    - {apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests], verbs: [delete, get, list, watch]}
    - {apiGroups: [certificates.k8s.io], resources: [certificatesigningrequests/approval, certificatesigningrequests/status], verbs: [update]}
    - {apiGroups: [certificates.k8s.io], resources: [signers], resourceNames: [kubernetes.io/kube-apiserver-client-kubelet], verbs: [approve]}
    - apiGroups: [certificates.k8s.io]
      resources: [signers]
      resourceNames: [kubernetes.io/kube-apiserver-client, kubernetes.io/kube-apiserver-client-kubelet,
                      kubernetes.io/kubelet-serving, kubernetes.io/legacy-unknown]
      verbs: [sign]
    - {apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  podcertificaterequestcleaner:
    - {apiGroups: [certificates.k8s.io], resources: [podcertificaterequests], verbs: [delete, get, list, watch]}
  kube-apiserver-serving-clustertrustbundle-publisher:
    - {apiGroups: [certificates.k8s.io], resources: [signers], resourceNames: [kubernetes.io/kube-apiserver-serving], verbs: [attest]}
    - {apiGroups: [certificates.k8s.io], resources: [clustertrustbundles], verbs: [create, delete, list, update, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  cis-profile-controller:
    - {apiGroups: [""], resources: [serviceaccounts], resourceNames: [default], verbs: [update]}
    - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [create]}
  clusterrole-aggregation-controller:
    # "escalate" is what lets it write rules that it does not hold itself.
    - {apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles], verbs: [escalate, get, list, patch, update, watch]}
  cronjob-controller:
    - {apiGroups: [batch], resources: [cronjobs], verbs: [get, list, update, watch]}
    - {apiGroups: [batch], resources: [jobs], verbs: [create, delete, get, list, patch, update, watch]}
    - {apiGroups: [batch], resources: [cronjobs/status], verbs: [update]}
    - {apiGroups: [batch], resources: [cronjobs/finalizers], verbs: [update]}
    - {apiGroups: [""], resources: [pods], verbs: [delete, list]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  daemon-set-controller:
    - {apiGroups: [apps, extensions], resources: [daemonsets], verbs: [get, list, watch]}
    - {apiGroups: [apps, extensions], resources: [daemonsets/status], verbs: [update]}
    - {apiGroups: [apps, extensions], resources: [daemonsets/finalizers], verbs: [update]}
    - {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
    - {apiGroups: [""], resources: [pods], verbs: [create, delete, list, patch, watch]}
    - {apiGroups: [""], resources: [pods/binding], verbs: [create]}
    - {apiGroups: [apps], resources: [controllerrevisions], verbs: [create, delete, get, list, patch, update, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  deployment-controller:
    - {apiGroups: [apps, extensions], resources: [deployments], verbs: [get, list, update, watch]}
    - {apiGroups: [apps, extensions], resources: [deployments/status], verbs: [update]}
    - {apiGroups: [apps, extensions], resources: [deployments/finalizers], verbs: [update]}
    - {apiGroups: [apps, extensions], resources: [replicasets], verbs: [create, delete, get, list, patch, update, watch]}
    - {apiGroups: [""], resources: [pods], verbs: [get, list, update, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  device-taint-eviction-controller:
    - {apiGroups: [""], resources: [pods], verbs: [delete, get, list, watch]}
    - {apiGroups: [""], resources: [pods/status], verbs: [patch, update]}
    - {apiGroups: [resource.k8s.io], resources: [deviceclasses, devicetaintrules, resourceclaims, resourceslices], verbs: [get, list, watch]}
    - {apiGroups: [resource.k8s.io], resources: [devicetaintrules/status], verbs: [patch, update]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  disruption-controller:
    - {apiGroups: [apps, extensions], resources: [deployments, replicasets], verbs: [get, list, watch]}
    - {apiGroups: [""], resources: [replicationcontrollers], verbs: [get, list, watch]}
    - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [get, list, watch]}
    - {apiGroups: [apps], resources: [statefulsets], verbs: [get, list, watch]}
    - {apiGroups: [policy], resources: [poddisruptionbudgets/status], verbs: [update]}
    - {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
    - {apiGroups: [""], resources: [pods/status], verbs: [patch, update]}
    - {apiGroups: ["*"], resources: ["*/scale"], verbs: [get]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  endpoint-controller:
    - {apiGroups: [""], resources: [pods, services], verbs: [get, list, watch]}
    - {apiGroups: [""], resources: [endpoints], verbs: [create, delete, get, list, update, watch]}
    - {apiGroups: [""], resources: [endpoints/restricted], verbs: [create]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  dns-endpoints-controller:
    - {apiGroups: [""], resources: [nodes, services], verbs: [get, list, watch]}
    - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [create, delete, get, list, update, watch]}
  add-on-requests-controller:
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  local-names-controller:
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
    - {apiGroups: [""], resources: [services], verbs: [list, watch]}
    - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
  endpointslice-controller:
    - {apiGroups: [""], resources: [nodes, pods, services], verbs: [get, list, watch]}
    - {apiGroups: [""], resources: [services/finalizers], verbs: [update]}
    - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [create, delete, get, list, update, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  endpointslicemirroring-controller:
    - {apiGroups: [""], resources: [endpoints, services], verbs: [get, list, watch]}
    - {apiGroups: [""], resources: [endpoints/finalizers, services/finalizers], verbs: [update]}
    - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [create, delete, get, list, update, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  ephemeral-volume-controller:
    - {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
    - {apiGroups: [""], resources: [pods/finalizers], verbs: [update]}
    - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [create, get, list, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  expand-controller:
    - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, patch, update, watch]}
    - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [patch, update]}
    - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch]}
    - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [get, list, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  generic-garbage-collector:
    - {apiGroups: ["*"], resources: ["*"], verbs: [delete, get, list, patch, update, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  # mk's own, by the name of k3s' one. Charts install anything, so its Jobs may do everything.
  helm-controller:
    - {apiGroups: [helm.cattle.io], resources: [helmcharts, helmchartconfigs], verbs: [get, list, update, watch]}
    - {apiGroups: [helm.cattle.io], resources: [helmcharts/status], verbs: [update]}
    - {apiGroups: [helm.cattle.io], resources: [helmcharts/finalizers], verbs: [update]}
    - {apiGroups: [batch], resources: [jobs], verbs: [create, delete, get, list, watch]}
    - {apiGroups: [""], resources: [configmaps, secrets, serviceaccounts], verbs: [create, get, patch]}
    - {apiGroups: [""], resources: [configmaps, secrets], verbs: [list]}
    - {apiGroups: [rbac.authorization.k8s.io], resources: [clusterrolebindings], verbs: [create, delete, get, patch]}
    - {apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles], resourceNames: [cluster-admin], verbs: [bind]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  horizontal-pod-autoscaler:
    - {apiGroups: [autoscaling], resources: [horizontalpodautoscalers], verbs: [get, list, watch]}
    - {apiGroups: [autoscaling], resources: [horizontalpodautoscalers/status], verbs: [update]}
    - {apiGroups: ["*"], resources: ["*/scale"], verbs: [get, update]}
    - {apiGroups: [""], resources: [pods], verbs: [list]}
    - {apiGroups: [metrics.k8s.io], resources: [pods], verbs: [list]}
    - {apiGroups: [custom.metrics.k8s.io], resources: ["*"], verbs: [get, list]}
    - {apiGroups: [external.metrics.k8s.io], resources: ["*"], verbs: [get, list]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  job-controller:
    - {apiGroups: [batch], resources: [jobs], verbs: [get, list, patch, update, watch]}
    - {apiGroups: [batch], resources: [jobs/status], verbs: [patch, update]}
    - {apiGroups: [batch], resources: [jobs/finalizers], verbs: [update]}
    - {apiGroups: [""], resources: [pods], verbs: [create, delete, list, patch, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  legacy-service-account-token-cleaner:
    - {apiGroups: [""], resources: [configmaps], resourceNames: [kube-apiserver-legacy-service-account-token-tracking], verbs: [get]}
    - {apiGroups: [""], resources: [secrets], verbs: [delete, patch]}
  namespace-controller:
    - {apiGroups: [""], resources: [namespaces], verbs: [delete, get, list, watch]}
    - {apiGroups: [""], resources: [namespaces/finalize, namespaces/status], verbs: [update]}
    - {apiGroups: ["*"], resources: ["*"], verbs: [delete, deletecollection, get, list]}
  node-controller:
    - {apiGroups: [""], resources: [nodes], verbs: [delete, get, list, patch, update]}
    - {apiGroups: [""], resources: [nodes/status], verbs: [patch, update]}
    - {apiGroups: [""], resources: [pods/status], verbs: [patch, update]}
    - {apiGroups: [""], resources: [pods], verbs: [delete, get, list]}
    - {apiGroups: [networking.k8s.io], resources: [clustercidrs], verbs: [create, get, list, update]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  # mk's own, by the name of k3s' one.
  local-path-provisioner:
    - {apiGroups: [""], resources: [persistentvolumes], verbs: [create, delete, get, list, patch, update, watch]}
    - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, patch, update, watch]}
    - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
    - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [create, delete, get, list, watch]}
    - {apiGroups: [storage.k8s.io], resources: [storageclasses], resourceNames: [local-path], verbs: [update]}
    - {apiGroups: [""], resources: [namespaces], verbs: [get]}
    - {apiGroups: [""], resources: [configmaps], resourceNames: [local-path-config], verbs: [get]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  mirror-controller:
    - {apiGroups: [""], resources: [persistentvolumes], verbs: [create, delete, update]}
    - {apiGroups: [""], resources: [persistentvolumeclaims, persistentvolumeclaims/status], verbs: [update]}
    - {apiGroups: [""], resources: [pods], verbs: [delete]}
    - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [create]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  persistent-volume-binder:
    - {apiGroups: [""], resources: [persistentvolumes], verbs: [create, delete, get, list, update, watch]}
    - {apiGroups: [""], resources: [persistentvolumes/status], verbs: [update]}
    - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, update, watch]}
    - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [update]}
    - {apiGroups: [""], resources: [pods], verbs: [create, delete, get, list, watch]}
    - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [get, list, watch]}
    - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
    - {apiGroups: [""], resources: [events], verbs: [watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  pod-garbage-collector:
    - {apiGroups: [""], resources: [pods], verbs: [delete, list, watch]}
    - {apiGroups: [""], resources: [nodes], verbs: [get, list]}
    - {apiGroups: [""], resources: [pods/status], verbs: [patch]}
  pv-protection-controller:
    - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, update, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  pvc-protection-controller:
    - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, update, watch]}
    - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [update]}
    - {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  replicaset-controller:
    - {apiGroups: [apps, extensions], resources: [replicasets], verbs: [get, list, update, watch]}
    - {apiGroups: [apps, extensions], resources: [replicasets/status], verbs: [update]}
    - {apiGroups: [apps, extensions], resources: [replicasets/finalizers], verbs: [update]}
    - {apiGroups: [""], resources: [pods], verbs: [create, delete, list, patch, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  replication-controller:
    - {apiGroups: [""], resources: [replicationcontrollers], verbs: [get, list, update, watch]}
    - {apiGroups: [""], resources: [replicationcontrollers/status], verbs: [update]}
    - {apiGroups: [""], resources: [replicationcontrollers/finalizers], verbs: [update]}
    - {apiGroups: [""], resources: [pods], verbs: [create, delete, list, patch, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  resource-claim-controller:
    - {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
    - {apiGroups: [""], resources: [pods/finalizers], verbs: [update]}
    - {apiGroups: [resource.k8s.io], resources: [resourceclaims], verbs: [create, delete, get, list, watch]}
    - {apiGroups: [resource.k8s.io], resources: [resourceclaimtemplates], verbs: [get, list, watch]}
    - {apiGroups: [resource.k8s.io], resources: [resourceclaims, resourceclaims/status], verbs: [patch, update]}
    - {apiGroups: [resource.k8s.io], resources: [resourceclaims/binding], verbs: [patch, update]}
    - {apiGroups: [""], resources: [pods/status], verbs: [patch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  resourcequota-controller:
    - {apiGroups: ["*"], resources: ["*"], verbs: [list, watch]}
    - {apiGroups: [""], resources: [resourcequotas/status], verbs: [update]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  root-ca-cert-publisher:
    - {apiGroups: [""], resources: [configmaps], verbs: [create, update]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  route-controller:
    - {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
    - {apiGroups: [""], resources: [nodes/status], verbs: [patch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  selinux-warning-controller:
    - {apiGroups: [""], resources: [persistentvolumeclaims, persistentvolumes, pods], verbs: [get, list, watch]}
    - {apiGroups: [storage.k8s.io], resources: [csidrivers], verbs: [get, list, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  service-account-controller:
    - {apiGroups: [""], resources: [serviceaccounts], verbs: [create]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  service-cidrs-controller:
    - {apiGroups: [networking.k8s.io], resources: [servicecidrs], verbs: [get, list, patch, update, watch]}
    - {apiGroups: [networking.k8s.io], resources: [servicecidrs/finalizers], verbs: [patch, update]}
    - {apiGroups: [networking.k8s.io], resources: [servicecidrs/status], verbs: [patch, update]}
    - {apiGroups: [networking.k8s.io], resources: [ipaddresses], verbs: [get, list, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  service-controller:
    - {apiGroups: [""], resources: [services], verbs: [get, list, watch]}
    - {apiGroups: [""], resources: [services/status], verbs: [patch, update]}
    - {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  statefulset-controller:
    - {apiGroups: [""], resources: [pods], verbs: [list, watch]}
    - {apiGroups: [apps], resources: [statefulsets], verbs: [get, list, watch]}
    - {apiGroups: [apps], resources: [statefulsets/status], verbs: [update]}
    - {apiGroups: [apps], resources: [statefulsets/finalizers], verbs: [update]}
    - {apiGroups: [""], resources: [pods], verbs: [create, delete, get, patch, update]}
    - {apiGroups: [apps], resources: [controllerrevisions], verbs: [create, delete, get, list, patch, update, watch]}
    - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [create, delete, get, list, patch, update, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  storage-version-migrator-controller:
    - {apiGroups: ["*"], resources: ["*"], verbs: [create, get, list, patch, update]}
    - {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], verbs: [watch]}
    - {apiGroups: [storagemigration.k8s.io], resources: [storageversionmigrations], verbs: [watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  ttl-after-finished-controller:
    - {apiGroups: [batch], resources: [jobs], verbs: [delete, get, list, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  ttl-controller:
    - {apiGroups: [""], resources: [nodes], verbs: [list, patch, update, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  upgrade-plan-controller:
    - {apiGroups: [upgrade.mk.io], resources: [plans], verbs: [get, list, watch]}
    - {apiGroups: [upgrade.mk.io], resources: [plans/status], verbs: [update]}
    - {apiGroups: [""], resources: [nodes], verbs: [get, list, patch, watch]}
    - {apiGroups: [""], resources: [pods], verbs: [delete]}
    - {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  validatingadmissionpolicy-status-controller:
    - {apiGroups: [admissionregistration.k8s.io], resources: [validatingadmissionpolicies], verbs: [get, list, watch]}
    - {apiGroups: [admissionregistration.k8s.io], resources: [validatingadmissionpolicies/status], verbs: [get, patch, update]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
  volumeattributesclass-protection-controller:
    - {apiGroups: [storage.k8s.io], resources: [volumeattributesclasses], verbs: [get, list, update, watch]}
    - {apiGroups: [""], resources: [persistentvolumeclaims, persistentvolumes], verbs: [get, list, watch]}
    - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}

clusterBindings:
  cluster-admin: {role: cluster-admin, groups: [system:masters]}
  # The administrator of --profile cis, who unlike system:masters is subject to RBAC.
  mk:cluster-admins: {role: cluster-admin, groups: ["system:mk:cluster-admins"]}
  system:discovery: {role: system:discovery, groups: [system:authenticated]}
  system:basic-user: {role: system:basic-user, groups: [system:authenticated]}
  mk:history-reader: {role: "mk:history-reader", groups: [system:authenticated]}
  system:public-info-viewer: {role: system:public-info-viewer, groups: [system:authenticated, system:unauthenticated]}
  system:monitoring: {role: system:monitoring, groups: [system:monitoring]}
  system:cluster-trust-bundle-discovery: {role: system:cluster-trust-bundle-discovery, groups: [system:serviceaccounts]}
  system:service-account-issuer-discovery: {role: system:service-account-issuer-discovery, groups: [system:serviceaccounts]}
  system:node-proxier: {role: system:node-proxier, users: [system:kube-proxy]}
  # An agent's proxy and DNS are the same process as its kubelet and use its certificate.
  mk:node-services: {role: system:node-proxier, groups: [system:nodes]}
  mk:network-policies: {role: mk:network-policies, users: [system:kube-proxy], groups: [system:nodes]}
  mk:upgrade-plans: {role: mk:upgrade-plans, groups: [system:nodes]}
  # Without subjects: with the Node authorizer no node needs the role itself.
  system:node: {role: system:node}
  system:kube-controller-manager: {role: system:kube-controller-manager, users: [system:kube-controller-manager]}
  system:kube-scheduler: {role: system:kube-scheduler, users: [system:kube-scheduler]}
  system:volume-scheduler: {role: system:volume-scheduler, users: [system:kube-scheduler]}
  system:kube-dns: {role: system:kube-dns, serviceAccounts: [kube-system/kube-dns]}

roles:
  kube-system:
    extension-apiserver-authentication-reader:
      - {apiGroups: [""], resources: [configmaps], resourceNames: [extension-apiserver-authentication], verbs: [get, list, watch]}
    system:controller:bootstrap-signer:
      - {apiGroups: [""], resources: [secrets], verbs: [get, list, watch]}
    mk:cluster-dns:
      - {apiGroups: [""], resources: [configmaps], resourceNames: [coredns-custom, mk-node-hosts], verbs: [get, list, watch]}
    mk:node-hosts-controller:
      - {apiGroups: [""], resources: [configmaps], verbs: [create]}
      - {apiGroups: [""], resources: [configmaps], resourceNames: [mk-node-hosts], verbs: [update]}
    system:controller:token-cleaner:
      - {apiGroups: [""], resources: [secrets], verbs: [delete, get, list, watch]}
      - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}
    system:controller:cloud-provider:
      - {apiGroups: [""], resources: [configmaps], verbs: [create, get, list, update, watch]}
    system::leader-locking-kube-controller-manager:
      - {apiGroups: [""], resources: [configmaps], verbs: [watch]}
      - {apiGroups: [""], resources: [configmaps], resourceNames: [kube-controller-manager], verbs: [get, update]}
    system::leader-locking-kube-scheduler:
      - {apiGroups: [""], resources: [configmaps], verbs: [watch]}
      - {apiGroups: [""], resources: [configmaps], resourceNames: [kube-scheduler], verbs: [get, update]}
  kube-public:
    system:controller:bootstrap-signer:
      - {apiGroups: [""], resources: [configmaps], verbs: [get, list, watch]}
      - {apiGroups: [""], resources: [configmaps], resourceNames: [cluster-info], verbs: [update]}
      - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [create, patch, update]}

bindings:
  kube-system:
    system::extension-apiserver-authentication-reader: {role: extension-apiserver-authentication-reader, users: [system:kube-controller-manager, system:kube-scheduler]}
    system:controller:bootstrap-signer: {role: system:controller:bootstrap-signer, serviceAccounts: [kube-system/bootstrap-signer]}
    mk:cluster-dns: {role: mk:cluster-dns, users: [system:kube-proxy], groups: [system:nodes]}
    mk:node-hosts-controller: {role: mk:node-hosts-controller, serviceAccounts: [kube-system/node-hosts-controller, kube-system/local-names-controller]}
    system:controller:token-cleaner: {role: system:controller:token-cleaner, serviceAccounts: [kube-system/token-cleaner]}
    system:controller:cloud-provider: {role: system:controller:cloud-provider, serviceAccounts: [kube-system/cloud-provider]}
    system::leader-locking-kube-controller-manager: {role: system::leader-locking-kube-controller-manager, users: [system:kube-controller-manager], serviceAccounts: [kube-system/kube-controller-manager]}
    system::leader-locking-kube-scheduler: {role: system::leader-locking-kube-scheduler, users: [system:kube-scheduler], serviceAccounts: [kube-system/kube-scheduler]}
  kube-public:
    system:controller:bootstrap-signer: {role: system:controller:bootstrap-signer, serviceAccounts: [kube-system/bootstrap-signer]}
