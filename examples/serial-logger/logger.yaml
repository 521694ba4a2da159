# Logs each line that a serial device sends. The node needs a setting such as
#   device:
#     - name=sensor,usb=0403:6001
# `mk devices list` prints the line for your adapter; change its name to sensor. See docs/devices.md.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: serial-logger
spec:
  strategy: {type: Recreate}   # the old pod must release the device before the new one can start
  selector:
    matchLabels: {app: serial-logger}
  template:
    metadata:
      labels: {app: serial-logger}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 5
      containers:
        - name: logger
          image: docker.io/library/busybox:1.37
          env:
            - {name: BAUD, value: "9600"}
          command:
            - sh
            - -ec
            - |
              trap 'exit 0' TERM
              exec 3< /dev/sensor
              stty "$BAUD" raw -echo clocal igncr <&3
              echo "reading /dev/sensor"
              while IFS= read -r line; do echo "$(date -u +%FT%TZ) $line"; done <&3 &
              wait
              echo "the device is gone"   # mk starts the container again when the device returns
              exit 1
          resources:
            requests: {cpu: 10m, memory: 8Mi}
            limits: {memory: 32Mi, devices.mk.io/sensor: 1}
          securityContext:
            runAsUser: 1000
            runAsGroup: 1000
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
