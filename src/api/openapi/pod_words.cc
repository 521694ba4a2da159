#include "openapi/document.h"

// The texts of kubectl explain for pods; words.cc has the format.
namespace mk::api {
namespace {

constexpr std::string_view kPodWords = R"words(
core.v1.Pod|A Pod is a group of containers that run on one node and share an IP address and volumes. Most pods are created by a Deployment, a Job or another workload.
spec|The pod's containers, volumes and placement. After creation, little can change except images, tolerations and, by a resize, resources.
core.v1.PodTemplate|A PodTemplate stores a description of pods for other controllers to use.
template|The metadata and the specification of the pods.
core.v1.PodTemplateSpec|
metadata|The labels and annotations that each new pod gets.
spec|The containers, volumes and placement of each new pod.
core.v1.PodSpec|
activeDeadlineSeconds|The kubelet stops the pod and marks it as failed this many seconds after its start. By default there is no deadline.
affinity|Rules that attract the pod to certain nodes, or place it near or away from other pods.
automountServiceAccountToken|Whether the containers get a token for the API in /var/run/secrets/kubernetes.io/serviceaccount. Default: the setting of the ServiceAccount, or else true.
containers|The pod's main containers, which run at the same time. At least one is required, and none can be added or removed later.
dnsConfig|Entries that are added to the resolv.conf that dnsPolicy produces. It is required with the policy None.
dnsPolicy|Selects the pod's name servers. ClusterFirst (default) uses the cluster's DNS, unless the pod has hostNetwork. ClusterFirstWithHostNet uses it in that case too. Default uses the node's name servers, and None only those of dnsConfig.
enableServiceLinks|Whether the containers get environment variables with the address of each Service in the namespace. Default: true.
ephemeralContainers|Temporary containers that kubectl debug adds to a running pod. They are written through the subresource ephemeralcontainers, never restart, and cannot have ports, probes, hooks or resources.
hostAliases|Additional entries for /etc/hosts in the containers.
hostIPC|Whether the pod shares the node's IPC namespace. Default: false.
hostNetwork|Whether the pod shares the node's network namespace, so that it has the node's addresses and ports. Default: false.
hostPID|Whether the pod shares the node's PID namespace, so that it sees all processes of the node. Default: false.
hostUsers|With false the pod gets a user namespace, in which root has no privileges on the node. This needs Linux 6.3. Default: true.
hostname|The pod's host name. Default: the name of the pod.
hostnameOverride|A host name of up to 64 characters that the containers see instead of hostname and subdomain. It does not change DNS records.
imagePullSecrets|Secrets in the pod's namespace that hold credentials for image registries. Default: those of the ServiceAccount.
initContainers|Containers that run in order before the main containers. Each must succeed before the next starts, except a sidecar (restartPolicy Always), which only has to start.
nodeName|The node that runs the pod. The scheduler sets it; setting it yourself bypasses the scheduler.
nodeSelector|Labels that a node must all have for the pod to run there.
os|The operating system that the pod needs. A node with another one rejects the pod.
overhead|Resources that the runtime uses for the pod in addition to its containers. Admission copies them from the RuntimeClass.
preemptionPolicy|PreemptLowerPriority (default) lets the scheduler evict pods of lower priority to make room, and Never makes the pod wait. Admission copies it from the PriorityClass.
priority|Pods with a higher number are scheduled earlier and evicted later. Admission copies it from the PriorityClass.
priorityClassName|The PriorityClass that gives the pod its priority. Default: the class with globalDefault, or else priority 0.
readinessGates|Further conditions in the pod's status that must be True before the pod is Ready. Other controllers set them.
resourceClaims|The ResourceClaims that must be allocated before the pod starts. A container gets their devices by naming them in resources.claims.
resources|Requests and limits of cpu, memory and huge pages for the pod as a whole, which its containers share.
restartPolicy|When the kubelet restarts a container that has exited: Always (default), OnFailure or Never. Repeated restarts are delayed by 10 seconds, doubling up to 5 minutes.
runtimeClassName|The RuntimeClass that selects the pod's OCI runtime. By default the node uses runc or crun.
schedulerName|The scheduler that places the pod. Default: default-scheduler.
schedulingGates|The scheduler ignores the pod until this list is empty. Gates can be removed after creation, but not added.
securityContext|Users, groups and security profiles for all containers. A container's own securityContext takes precedence.
serviceAccount|Deprecated: use serviceAccountName.
serviceAccountName|The ServiceAccount whose identity and permissions the pod has in the API. Default: default.
setHostnameAsFQDN|Whether the kernel's host name is the pod's full domain name instead of the short name. It needs subdomain. Default: false.
shareProcessNamespace|Whether the containers share one PID namespace, so that they can see and signal each other's processes. It cannot be combined with hostPID. Default: false.
subdomain|If a headless Service has this name, the pod gets the DNS name HOSTNAME.SUBDOMAIN.NAMESPACE.svc.
terminationGracePeriodSeconds|The time that the containers have for their preStop hooks and for exiting after the stop signal, before they are killed. Default: 30.
tolerations|The taints that the pod accepts. A node with another taint repels or evicts the pod, according to the taint's effect.
topologySpreadConstraints|Rules that distribute matching pods evenly over zones, nodes or other domains. All of them apply together.
volumes|The storage that containers can mount by name.
core.v1.PodOS|
name|The operating system: linux or windows. mk's nodes run only linux.
core.v1.PodReadinessGate|
conditionType|The type of a condition in status.conditions.
core.v1.PodSchedulingGate|
name|The name of the gate, unique in the pod.
core.v1.PodResourceClaim|
name|The name by which containers refer to the claim.
resourceClaimName|An existing ResourceClaim in the pod's namespace. Set either this or resourceClaimTemplateName.
resourceClaimTemplateName|A ResourceClaimTemplate from which a claim is created for this pod, and deleted with it.
core.v1.PodDNSConfig|
nameservers|Up to three IP addresses of name servers.
options|Resolver options, which replace those of the same name.
searches|Up to 32 domains that the resolver appends to short names.
core.v1.PodDNSConfigOption|
name|The name of the option, such as ndots.
value|The value, if the option takes one.
core.v1.HostAlias|
hostnames|The names that resolve to the address.
ip|An IPv4 or IPv6 address.
core.v1.Container,core.v1.EphemeralContainer|
args|The arguments of the command. Default: the image's CMD, unless command is set. $(NAME) is replaced by that variable of the container, and $$ by $.
command|The program to run and its first arguments. No shell interprets them, but $(NAME) is expanded as in args. Default: the image's ENTRYPOINT.
env|Environment variables. They take precedence over those of envFrom and of the image.
envFrom|ConfigMaps and Secrets whose keys all become environment variables. For a repeated key, the last source wins.
image|The image to run, by tag or by digest, for example registry.example.com/shop:1.2.
imagePullPolicy|Always asks the registry at each start, IfNotPresent pulls only a missing image, and Never uses only stored images. Default: Always for the tag latest or no tag, otherwise IfNotPresent.
lifecycle|Hooks that run after the container starts and before it is stopped.
livenessProbe|A periodic check. When it fails, the kubelet kills the container, and the restart policy applies.
name|The container's name, a DNS label that is unique in the pod.
ports|Ports that the container listens on. Listing a port gives it a name or a hostPort; unlisted ports are reachable too.
readinessProbe|A periodic check. While it fails, the pod is not Ready and Services send it no new connections.
resizePolicy|Whether a change of cpu or memory restarts the container. By default it does not.
resources|The CPU, memory and other resources that are reserved for the container, and the most that it may use.
restartPolicy|Overrides the pod's restart policy for this container: Always, OnFailure or Never. Always makes an init container a sidecar, which runs beside the main containers and stops after them.
restartPolicyRules|Up to 20 exceptions to restartPolicy, which must be set too. The first rule that matches the exit code applies.
securityContext|The container's user, privileges and security profiles. These settings override those of the pod.
startupProbe|A check for slow starts. The other probes wait until it has succeeded once; if it fails, the kubelet kills the container.
stdin|Whether the standard input stays open for kubectl attach. Otherwise a read returns end of file. Default: false.
stdinOnce|Whether the standard input is closed when the first attached client disconnects. Default: false.
terminationMessagePath|A file whose content appears in the container's status after it exits. Default: /dev/termination-log.
terminationMessagePolicy|File (default) takes the message only from terminationMessagePath. FallbackToLogsOnError uses the end of the log if the container failed and that file is empty.
tty|Whether the container gets a terminal, usually together with stdin. Default: false.
volumeDevices|Claims with volumeMode Block that appear as devices in the container.
volumeMounts|The pod's volumes that are mounted in the container.
workingDir|The directory in which the command starts. Default: the image's WORKDIR, or else /.
core.v1.EphemeralContainer|
lifecycle,livenessProbe,ports,readinessProbe,resizePolicy,resources,restartPolicy,restartPolicyRules,startupProbe|An ephemeral container cannot have this field.
targetContainerName|The container whose processes this one can see. By default it has the PID namespace that the pod's settings give it.
core.v1.ContainerPort|
containerPort|The port at the pod's address, from 1 to 65535.
hostIP|The node's address at which hostPort answers. Default: all addresses.
hostPort|A port of the node that is forwarded to containerPort. Only one pod on a node can use it. With hostNetwork it must equal containerPort.
name|A name of up to 15 characters by which Services and probes can refer to the port.
protocol|The transport protocol: TCP (default), UDP or SCTP.
core.v1.ContainerResizePolicy|
resourceName|The resource: cpu or memory.
restartPolicy|NotRequired (default) applies a new value to the running container, and RestartContainer restarts it.
core.v1.ContainerRestartRule|
action|Restart restarts this container, and RestartAllContainers restarts all containers of the pod.
exitCodes|The exit codes to which the rule applies.
core.v1.ContainerRestartRuleOnExitCodes|
operator|In matches the listed codes, and NotIn all others.
values|Up to 255 exit codes.
core.v1.EnvVar|
name|The variable's name, in printable ASCII characters other than =.
value|The value. $(NAME) is replaced by a variable that is defined earlier, and $$ by $. Default: the empty string.
valueFrom|Takes the value from exactly one other source when the container starts. It cannot be combined with value.
core.v1.EnvVarSource|
configMapKeyRef|Reads one value from a ConfigMap of the same namespace.
fieldRef|A field of the pod: its name, namespace or uid, one label or annotation, spec.nodeName, spec.serviceAccountName, or an address such as status.podIP.
fileKeyRef|A key of an environment file that an earlier container has written to an emptyDir volume.
resourceFieldRef|A request or limit of a container.
secretKeyRef|Reads one value from a Secret of the same namespace.
core.v1.EnvFromSource|
configMapRef|The ConfigMap to read. Set either this or secretRef.
prefix|Text that is prepended to each key to form the variable's name.
secretRef|The Secret to read.
core.v1.ConfigMapEnvSource,core.v1.ConfigMapKeySelector,core.v1.SecretEnvSource,core.v1.SecretKeySelector|
name|The name of the object in the pod's namespace.
optional|Whether the container starts although the object or the key is missing. Default: false.
core.v1.ConfigMapKeySelector,core.v1.SecretKeySelector|
key|The key whose value the variable gets.
core.v1.FileKeySelector|
key|The name of the variable in the file.
optional|Whether the container starts although the file or the key is missing. Default: false.
path|The relative path of the file in the volume.
volumeName|The volume that holds the file.
core.v1.ObjectFieldSelector|
apiVersion|The API version that fieldPath refers to. Default: v1.
fieldPath|The path of the field, for example metadata.name or metadata.labels['app'].
core.v1.ResourceFieldSelector|
containerName|The container whose resources are read. A volume must name it; a variable defaults to its own container.
divisor|The unit of the result, which is rounded up. For example, 1m gives millicores and 1Mi gives mebibytes. Default: 1.
resource|The value to read, such as limits.memory or requests.cpu. A missing limit reads as the node's allocatable amount.
core.v1.ResourceRequirements|
claims|The entries of the pod's resourceClaims whose devices the container gets.
limits|The maximum of each resource, such as cpu, memory or ephemeral-storage. The kernel throttles CPU use at the limit, and kills a container that needs more memory. By default there is no limit.
requests|The amount of each resource that the scheduler reserves on the node. It cannot exceed the limit. Default: the limit, if there is one.
core.v1.ResourceClaim|
name|The name of an entry in the pod's resourceClaims.
request|One request of that claim. By default the container gets the devices of all requests.
core.v1.Probe|A probe has exactly one of exec, grpc, httpGet and tcpSocket.
exec|Runs a command in the container. Exit code 0 is a success.
failureThreshold|The number of consecutive failures after which the probe has failed. Default: 3.
grpc|Calls the standard gRPC health service. The status SERVING is a success.
httpGet|Sends an HTTP GET request. A status from 200 to 399 is a success.
initialDelaySeconds|The time between the container's start and the first check. Default: 0.
periodSeconds|The time between two checks. Default: 10.
successThreshold|The number of consecutive successes that end a failure. Liveness and startup probes allow only 1. Default: 1.
tcpSocket|Opens a TCP connection. An accepted connection is a success.
terminationGracePeriodSeconds|The grace period of a container that is killed because of this probe. A readiness probe cannot have one. Default: that of the pod.
timeoutSeconds|The time after which one check counts as a failure. Default: 1.
core.v1.Lifecycle|
postStart|Runs right after the container starts, which is not ready until the hook ends. If the hook fails, the kubelet kills the container.
preStop|Runs before the container gets its stop signal. Its time counts towards the grace period.
stopSignal|mk drops this field from new pods. A container gets its image's STOPSIGNAL, or else SIGTERM.
core.v1.LifecycleHandler|A hook has exactly one of exec, httpGet and sleep.
exec|Runs a command in the container.
httpGet|Sends an HTTP GET request.
sleep|Waits without running a program.
tcpSocket|Deprecated: hooks do not support it.
core.v1.ExecAction|
command|The program and its arguments. No shell interprets them.
core.v1.SleepAction|
seconds|The time to wait, at most the pod's grace period.
core.v1.TCPSocketAction,core.v1.HTTPGetAction|
host|The host to connect to. Default: the pod's address.
port|The number or the name of a port of the container.
core.v1.HTTPGetAction|
httpHeaders|Additional request headers. Set Host here to select a virtual host.
path|The path of the request. Default: /.
scheme|The protocol: HTTP (default) or HTTPS. The kubelet does not verify the certificate.
core.v1.HTTPHeader|
name|The name of the header.
value|The value of the header.
core.v1.GRPCAction|
port|The number of the port, from 1 to 65535.
service|The service name to send in the health check. By default it is empty, which asks about the whole server.
core.v1.SecurityContext,core.v1.PodSecurityContext|
appArmorProfile|The AppArmor profile. By default, unprivileged containers get mk-default where the node has AppArmor.
runAsGroup|The primary group ID of the processes. Default: the group of the image's user.
runAsNonRoot|Whether the kubelet refuses to start a container whose user is root or is not numeric. Default: false.
runAsUser|The user ID of the processes. Default: the image's USER, or else root.
seLinuxOptions|Parts of the SELinux label that replace the defaults. A node without --selinux records the event SELinuxOptionsIgnored instead.
seccompProfile|The filter for system calls. By default there is none, unless the kubelet has seccomp-default.
windowsOptions|Settings for Windows containers. They have no effect on mk's nodes.
core.v1.SecurityContext|
allowPrivilegeEscalation|With false, a process cannot gain privileges through setuid programs or file capabilities. It cannot be false in a privileged container. Default: true.
capabilities|Changes to the default set of Linux capabilities.
privileged|Whether the container gets all capabilities and the node's devices, which amounts to root on the node. Default: false.
procMount|With Default, sensitive paths of /proc are hidden or read-only. Unmasked shows them, and needs hostUsers: false.
readOnlyRootFilesystem|Whether the container's root file system is read-only. Volumes can still be writable. Default: false.
core.v1.PodSecurityContext|
fsGroup|A group ID that all containers get, and that becomes the owner of the files in volumes that support it. By default no owner is changed.
fsGroupChangePolicy|Always (default) changes the group of all files at each mount. OnRootMismatch skips that if the volume's top directory is already correct.
seLinuxChangePolicy|How volumes would be labelled for SELinux: MountOption or Recursive. It has no effect in mk.
supplementalGroups|Additional group IDs of the processes.
supplementalGroupsPolicy|Merge (default) also adds the user's groups from the image's /etc/group. Strict uses only the groups that the pod names.
sysctls|Kernel parameters of the pod's namespaces. The node rejects unsafe ones unless allowed-unsafe-sysctls lists them.
core.v1.Sysctl|
name|The parameter, for example net.ipv4.ip_unprivileged_port_start.
value|The value to write.
core.v1.SeccompProfile|
localhostProfile|The profile's path, relative to the kubelet's seccomp directory. It is required for the type Localhost, and forbidden otherwise.
type|RuntimeDefault allows the same system calls as containerd, Localhost uses a file on the node, and Unconfined applies no filter.
core.v1.AppArmorProfile|
localhostProfile|The name of a profile that is loaded on the node. It is required for the type Localhost, and forbidden otherwise.
type|RuntimeDefault selects mk-default, Localhost selects a profile of the node, and Unconfined applies none.
core.v1.Capabilities|
add|Capabilities to grant, without the prefix CAP_, for example NET_ADMIN.
drop|Capabilities to remove. ALL removes every one that add does not name.
core.v1.Toleration|
effect|The effect that the taint must have: NoSchedule, PreferNoSchedule or NoExecute. By default any effect matches.
key|The key of the taint. An empty key with the operator Exists matches every taint.
operator|Equal (default) also compares the value, and Exists matches any value.
tolerationSeconds|How long the pod stays on a node after it gets a matching NoExecute taint. By default the pod stays indefinitely.
value|The value that the taint must have. It must be empty with the operator Exists.
core.v1.TopologySpreadConstraint|
labelSelector|Selects the pods that are counted, in this pod's namespace.
matchLabelKeys|Keys of this pod's labels. Only pods with the same values are counted; pod-template-hash, for example, spreads each revision separately.
maxSkew|How many more matching pods a domain may have than the emptiest one. It must be at least 1.
minDomains|While there are fewer domains than this, the emptiest one counts as having no pods. It needs DoNotSchedule. Default: 1.
nodeAffinityPolicy|Honor (default) counts only nodes that match the pod's node affinity and nodeSelector. Ignore counts all nodes.
nodeTaintsPolicy|Honor counts only nodes whose taints the pod tolerates. Ignore (default) counts all nodes.
topologyKey|The node label whose values define the domains, for example topology.kubernetes.io/zone.
whenUnsatisfiable|DoNotSchedule keeps the pod Pending if it would exceed maxSkew. ScheduleAnyway only prefers the emptier domains.
core.v1.Affinity|The rules apply when the pod is scheduled; later changes of labels do not move it.
nodeAffinity|Restricts or ranks the nodes by their labels.
podAffinity|Places the pod in the same node, zone or other domain as certain pods.
podAntiAffinity|Keeps the pod out of the nodes, zones or other domains that have certain pods.
core.v1.NodeAffinity|
preferredDuringSchedulingIgnoredDuringExecution|The scheduler prefers the nodes with the highest sum of the weights of matching terms, but may choose any node.
requiredDuringSchedulingIgnoredDuringExecution|The pod stays Pending unless a node matches.
core.v1.PodAffinity|
preferredDuringSchedulingIgnoredDuringExecution|The scheduler prefers domains with matching pods, by the weights of the terms, but may choose any node.
requiredDuringSchedulingIgnoredDuringExecution|The pod runs only in a domain with a pod that matches all terms. The first pod of a group that matches its own terms is exempt.
core.v1.PodAntiAffinity|
preferredDuringSchedulingIgnoredDuringExecution|The scheduler avoids domains with matching pods, by the weights of the terms, but may choose any node.
requiredDuringSchedulingIgnoredDuringExecution|The pod is not placed in a domain with a pod that matches any of the terms.
core.v1.PodAffinityTerm|
labelSelector|Selects the other pods. Without it, no pod matches.
matchLabelKeys|Keys of this pod's labels for which the other pods must have the same values.
mismatchLabelKeys|Keys of this pod's labels for which the other pods must not have the same values.
namespaceSelector|Selects namespaces in addition to those in namespaces. The empty selector {} selects all.
namespaces|The namespaces of the other pods. Without this list and without namespaceSelector, it is this pod's namespace.
topologyKey|The node label whose values define the domains. With kubernetes.io/hostname, each node is one domain.
core.v1.WeightedPodAffinityTerm,core.v1.PreferredSchedulingTerm|
weight|The importance of this term relative to the others, from 1 to 100.
core.v1.WeightedPodAffinityTerm|
podAffinityTerm|The other pods, and the kind of domain.
core.v1.PreferredSchedulingTerm|
preference|The nodes that get the weight.
core.v1.NodeSelector|
nodeSelectorTerms|A node must match at least one of these terms.
core.v1.NodeSelectorTerm|A node matches a term if it meets all of the term's requirements. An empty term matches no node.
matchExpressions|Requirements for the node's labels.
matchFields|Requirements for the node's fields. Only metadata.name is supported.
core.v1.NodeSelectorRequirement|
key|The label or field to test.
operator|The test: In, NotIn, Exists, DoesNotExist, or Gt and Lt, which compare integers.
values|At least one value for In and NotIn, exactly one integer for Gt and Lt, and none for the other operators.
core.v1.PodStatus|
allocatedResources|The requests that the node has granted to the pod as a whole. mk sets it only if the pod has spec.resources.
conditions|The pod's progress, as conditions such as PodScheduled, Initialized, ContainersReady and Ready.
containerStatuses|The state of each main container.
ephemeralContainerStatuses|The state of each ephemeral container.
extendedResourceClaimStatus|The ResourceClaim that the scheduler created for extended resources which a DRA driver provides.
hostIP|The primary address of the pod's node.
hostIPs|The addresses of the pod's node, one for each IP family.
initContainerStatuses|The state of each init container.
message|An explanation of reason, for people.
nominatedNodeName|The node on which the scheduler is evicting pods to make room. The pod may still be placed elsewhere.
phase|Pending lasts until the containers have been started. Running means that at least one runs or will restart. Succeeded and Failed are final, and Unknown means that the state is not available.
podIP|The pod's primary address, once it has one.
podIPs|The pod's addresses, one for each IP family.
qosClass|Guaranteed if all CPU and memory requests equal their limits, BestEffort if there are none, and otherwise Burstable. It affects which pods are killed first when memory runs out.
reason|A short code for the cause of the phase, such as Evicted.
resize|Deprecated: see the conditions PodResizePending and PodResizeInProgress.
resourceClaimStatuses|The ResourceClaims that were created from the pod's templates.
resources|The requests and limits that are in force for the pod as a whole. mk sets it only if the pod has spec.resources.
startTime|When the kubelet accepted the pod, before it pulled any image.
core.v1.HostIP,core.v1.PodIP|
ip|An IPv4 or IPv6 address.
core.v1.PodResourceClaimStatus|
name|The name of the entry in spec.resourceClaims.
resourceClaimName|The ResourceClaim that was created for it.
core.v1.PodExtendedResourceClaimStatus|
requestMappings|The claim's request for each extended resource of each container.
resourceClaimName|The name of the ResourceClaim.
core.v1.ContainerExtendedResourceRequest|
containerName|The container that asks for the resource.
requestName|The corresponding request in the ResourceClaim.
resourceName|The name of the extended resource.
core.v1.ContainerStatus|
allocatedResources|The requests that the node has granted to the container.
allocatedResourcesStatus|The health of the container's devices.
containerID|The runtime's identifier of the current run.
image|The image that the container runs. The name can differ from that in the specification.
imageID|The digest that identifies the image.
lastState|How the previous run ended, if the container has restarted.
name|The container's name in the specification.
ready|Whether the container runs and passes its readiness probe, if it has one.
resources|The requests and limits that are in force, which lag behind the specification during a resize.
restartCount|The number of times that the container has been restarted.
started|This becomes true after the postStart hook has ended and the startup probe has succeeded.
state|The current state.
stopSignal|The signal that stops the container. mk does not report it.
user|The identity of the container's first process.
volumeMounts|The container's mounts as the node has made them.
core.v1.ContainerState|At most one of the fields is set.
running|The container is running.
terminated|The container has exited.
waiting|The container has not started yet, or waits for a restart.
core.v1.ContainerStateRunning,core.v1.ContainerStateTerminated|
startedAt|When this run started.
core.v1.ContainerStateWaiting|
message|An explanation of reason, for people.
reason|A short code for the cause, such as ContainerCreating, ImagePullBackOff or CrashLoopBackOff.
core.v1.ContainerStateTerminated|
containerID|The runtime's identifier of this run.
exitCode|The exit code. 0 is a success, and 128 plus a signal's number means that the signal ended the process.
finishedAt|When the container exited.
message|The container's termination message, or the error that prevented its start.
reason|A short code for the cause, such as Completed, Error or OOMKilled.
signal|The number of the signal that ended the container, if it is reported.
core.v1.ContainerUser|
linux|The user and the groups on Linux.
core.v1.LinuxContainerUser|
gid|The primary group ID.
supplementalGroups|The additional group IDs.
uid|The user ID.
core.v1.ResourceStatus|
name|The extended resource or the claim that provides the devices.
resources|The health of each device.
core.v1.ResourceHealth|
health|The state that the plugin or driver reports: Healthy, Unhealthy or Unknown.
message|The driver's explanation, for people.
resourceID|The identifier of the device.
)words";

}  // namespace

std::string_view pod_words() {
  return kPodWords;
}

}  // namespace mk::api
