# Objects for test_kubectl_describe.py, with the fields that the seeds of the differential test lack. Each value is used once.
- apiVersion: v1
  kind: Pod
  metadata: {labels: {tier: front}, finalizers: [example.com/hold]}
  spec: &pod
    priorityClassName: system-node-critical
    nodeSelector: {disk: fast}
    securityContext: {seccompProfile: {type: Localhost, localhostProfile: pod.json}}
    readinessGates: [{conditionType: example.com/balanced}]
    resources: {limits: {memory: 777Mi}}
    tolerations: [{key: dusty, value: much, effect: NoExecute, tolerationSeconds: 71}]
    topologySpreadConstraints: [{maxSkew: 17, topologyKey: aisle, whenUnsatisfiable: ScheduleAnyway,
                                 labelSelector: {matchLabels: {spread: wide}}}]
    containers:
    - name: till
      image: shop:7
      securityContext: {seccompProfile: {type: Localhost, localhostProfile: container.json}}
      envFrom: [{configMapRef: {name: prices}, prefix: PRICE_}, {secretRef: {name: pins}}]
      env: [{name: MOST, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}]
      volumeMounts: [{name: files, mountPath: /files, subPath: part}]
      volumeDevices: [{name: block, devicePath: /dev/block}]
      startupProbe: {httpGet: {path: /up, port: 8123}}
    volumes:
    - {name: files, projected: {sources: [{configMap: {name: texts}}, {serviceAccountToken: {path: t, expirationSeconds: 4321}}]}}
    - {name: block, persistentVolumeClaim: {claimName: raw}}
    - {name: driver, csi: {driver: csi.example.com, volumeAttributes: {speed: quick}}}
    - {name: labels, downwardAPI: {items: [{path: mine, fieldRef: {fieldPath: metadata.labels}}]}}
    - {name: scratch, ephemeral: {volumeClaimTemplate: {spec: &claim {
        storageClassName: slow, accessModes: [ReadWriteOnce], resources: {requests: {storage: 33Gi}}}}}}
- apiVersion: apps/v1
  kind: StatefulSet
  spec:
    selector: {matchLabels: {tier: back}}
    template: {metadata: {labels: {tier: back}}, spec: *pod}
    volumeClaimTemplates: [{metadata: {name: ledger}, spec: *claim}]
- apiVersion: batch/v1
  kind: CronJob
  spec:
    schedule: 5 4 * * *
    timeZone: Asia/Tokyo
    jobTemplate: {spec: {parallelism: 23, completions: 29, template: {spec: {<<: *pod, restartPolicy: Never}}}}
- apiVersion: v1
  kind: Service
  spec: {type: LoadBalancer, ports: [{port: 8124}], externalIPs: [192.0.2.7], loadBalancerIP: 192.0.2.8,
         externalTrafficPolicy: Local, loadBalancerSourceRanges: [198.51.100.0/24], trafficDistribution: PreferClose}
