# Keeps the entries in a volume, which backups include. Apply it after the guestbook. Redis then stays on one node.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: redis
  labels: {app: guestbook, tier: back}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 100Mi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: redis
  labels: {app: guestbook, tier: back}
spec:
  replicas: 1
  strategy: {type: Recreate}   # two of them would not share their memory
  selector:
    matchLabels: {app: guestbook, tier: back}
  template:
    metadata:
      labels: {app: guestbook, tier: back}
    spec:
      containers:
        - name: redis
          image: registry.example/guestbook/redis:v1
          imagePullPolicy: IfNotPresent
          args: ["--port", "6379", "--requirepass", "$(PASSWORD)", "--dir", "/data", "--appendonly", "yes"]
          env:
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: guestbook, key: password}}
          ports:
            - {name: redis, containerPort: 6379}
          readinessProbe:
            tcpSocket: {port: redis}
            periodSeconds: 2
          resources:
            requests: {cpu: 10m, memory: 16Mi}
            limits: {memory: 128Mi}
          volumeMounts:
            - {name: data, mountPath: /data}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: redis}
