# The keys are the rows of docs/reference/containers.md, in their order. README.md describes the rules.
routes:
  - {place: 'route main 10\.42\.0\.1', kubelet: <absent>, mk: dev eth0 scope link}
  - {place: 'route main 10\.42\.0\.0/24', mk: <absent>}
  - {place: 'route main (default|10\.42\.0\.0/16)', kubelet: via 10.42.0.1 dev eth0, mk: via 10.42.0.1 dev eth0 onlink}
"`eth0`":
  - {place: address eth0 inet6, kubelet: 'fe80::.*', mk: <absent>}
  - {place: 'sysctl net/ipv./conf/eth0/(accept_ra|arp_notify)', mk: '0\\n'}
"`ip_forward`":
  - {place: sysctl net/ipv4/ip_forward, mk: '2\\n', case: "'hostNetwork': True"}
"`/etc/hosts`":
  - {place: mount /etc/hosts, mk: '\w+ ro,.*', case: &read-only "'readOnlyRootFilesystem': True"}
  - {place: '(writing|change) /etc/hosts', mk: '.*Read-only file system', case: *read-only}
"`/etc/resolv.conf`":
  - {place: content /etc/resolv.conf, mk: '.* s30\.test.*', case: 's30\.test'}
  - {place: 'event DNSConfigForming( message)?', mk: <absent>}
the image's group:
  - {place: 'process (Gid|Groups)', mk: '.*\b(50|4321)\b.*', case: &image-group "'[Uu]ser': '\\w+:(50|staff|4321)'"}
  - {place: '(attribute|content|file|time|writing) /data/.*', case: *image-group}
capabilities:
  - {place: 'process Cap(Bnd|Eff|Prm)', kubelet: '0{8}a.{7}', mk: '0{8}b.{7}', case: CAP_LEASE}
variables:
  - {place: variable BYTES, kubelet: <absent>}
volumes of API objects:
  - {place: 'file (/mnt/(v\d|source|outer/inner)|/var/run/secrets/kubernetes.io/serviceaccount)', kubelet: '4[13]777 .*', mk: '4[02]777 .*'}
  - {place: 'file .*/\.\.TIME(/in|/a|/a/\.\.b)?', kubelet: '42755 .*', mk: '40755 .*'}
  - {place: 'file /mnt/v\d', kubelet: '42755 .*', mk: '40755 .*', case: "'subPath': 'in'"}
  - {place: 'mount (/mnt/(v\d|source)|/var/run/secrets/.*)', kubelet: 'tmpfs ro,.*size=.*', mk: 'tmpfs ro,.*mode=777.*'}
  - {place: 'content /mnt/source/\.\.TIME/name', kubelet: 'kubernetes.io/config.seen=.*', mk: ''}
volumes in memory:
  - {place: 'mount (/mnt/\w+|/data|/dev/shm)', kubelet: 'tmpfs r.,relatime .*', mk: 'tmpfs r.,nosuid,nodev,relatime .*'}
"`/dev/shm`":
  - {place: mount /dev/shm, mk: 'tmpfs rw,nosuid,nodev,noexec,.*', case: "'hostIPC': True"}
times of directories:
  - {place: 'time /data(/a|/b|/a/deep|/(long)+|/é ü)?'}
"`RuntimeDefault`":
  - {place: 'call (socket (38|40)|42[567]|450)', kubelet: <absent>|ENOSYS, mk: EPERM}
  - {place: 'call (303|264|310|311|4[5-7]\d)', kubelet: 'EPERM|ENOSYS', mk: '<absent>|ENOSYS'}
a program that cannot be executed:
  - {place: '.*(Failed .*|terminated\.)message', kubelet: '.*OCI runtime create failed.*'}
  - {place: 'event Created .*|.*imageID', mk: '<absent>|', case: /missing}
  - {place: obstacle message, mk: 'no command specified.*|.*has no user "stranger"'}
  - {place: 'obstacle|obstacle message', mk: 'main CreateContainerConfigError|no command specified.*', kubelet: 'main CreateContainerError|.*no command specified'}
a hook with `tcpSocket`:
  - {place: 'event FailedPreStopHook .*', mk: <absent>, case: "'preStop': .'tcpSocket'"}
statuses:
  - {place: '.*status\..*\.(user\.linux\..*|terminated\.signal)', kubelet: <absent>}
  - {place: '.*status\.(allocatedResources|resources|.*\.resources)\..*', case: "'memory': '300Mi'"}
  - {place: 'status\.conditions\.PodReadyToStartContainers\.status', kubelet: 'False', mk: 'True'}
  - {place: 'last status\..*\.lastState\..*', kubelet: <absent>}
events:
  - {place: 'event (Created|Started) .* message', mk: 'Container (created|started)'}
  - {place: 'event Pulled .* message', mk: '.* already present on machine and can be accessed by the pod'}
  - {place: 'event Failed(PreStop|PostStart)Hook .* message', kubelet: '\w+Hook failed', mk: '\w+Hook failed: .*'}
crun:
  - {node: crun, place: 'mount (/(proc|sys)/.*|/dev/console|/)'}
  - {node: crun, place: 'mount .*', mk: '.* shared\b.*', case: Bidirectional}
  - {node: crun, place: file /dev/core, kubelet: <absent>}
  - {node: crun, place: 'file (/mnt|/data|/var/run/secrets|/var/run/secrets/kubernetes.io|\.)(/a)?', kubelet: '40755 0:0', mk: '41755 0:0'}
  - {node: crun, place: process leads its session, mk: '0'}
crun before 1.20:
  - {node: crun, place: device tun, mk: Operation not permitted}
  - {node: crun, place: 'file (/dev/null|/mnt/v\d)', mk: '20666 .* device 1:3'}
  - {node: crun, place: process oom_score_adj, mk: '0\\n'}
  - {node: crun, place: variable HOME, kubelet: HOME=/, mk: <absent>}
