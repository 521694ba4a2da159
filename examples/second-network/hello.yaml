# A pod with its own address on the LAN, which answers multicast DNS queries for hello.local.
# It needs Multus and its DHCP daemon. See docs/second-network.md.
# Multus shares the networks of the namespace "default" with all others, so this one has its own.
apiVersion: v1
kind: Namespace
metadata:
  name: lan
---
apiVersion: k8s.cni.cncf.io/v1
kind: NetworkAttachmentDefinition
metadata:
  name: lan
  namespace: lan
spec:
  # Without "master", macvlan uses the interface of the node's default route.
  config: '{"cniVersion": "1.0.0", "name": "lan", "type": "macvlan", "ipam": {"type": "dhcp"}}'
---
apiVersion: v1
kind: Pod
metadata:
  name: hello
  namespace: lan
  labels: {app: hello}
  annotations:
    k8s.v1.cni.cncf.io/networks: lan
spec:
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  containers:
    - name: responder
      image: docker.io/library/python:3.13-alpine
      command:
        - python3
        - -uc
        - |
          import fcntl, socket
          NAME, GROUP, SIOCGIFADDR = b"\x05hello\x05local\x00", "224.0.0.251", 0x8915
          mdns = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
          address = fcntl.ioctl(mdns, SIOCGIFADDR, b"net1".ljust(40, b"\0"))[20:24]
          mdns.bind(("", 5353))
          mdns.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(GROUP) + address)
          mdns.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, address)
          mdns.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, 255)
          # A response with one A record that is valid for 120 seconds.
          answer = bytes.fromhex("0000 8400 0000 0001 0000 0000") + NAME + bytes.fromhex("0001 8001 00000078 0004") + address
          print("hello.local is", socket.inet_ntoa(address))
          while True:
              query = mdns.recv(9000)
              if NAME in query.lower() and query[2] < 0x80:
                  mdns.sendto(answer, (GROUP, 5353))
      resources:
        requests: {cpu: 10m, memory: 16Mi}
        limits: {memory: 64Mi}
      securityContext:
        runAsUser: 1000
        runAsGroup: 1000
        runAsNonRoot: true
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
        seccompProfile: {type: RuntimeDefault}
