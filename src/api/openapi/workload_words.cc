#include "openapi/document.h"

// The texts of kubectl explain for the kinds that run, scale and protect pods; words.cc has the format.
namespace mk::api {
namespace {

constexpr std::string_view kWorkloadWords = R"words(
apps.v1.Deployment|A Deployment keeps a number of identical pods running, and replaces them when its template changes. It creates one ReplicaSet for each revision.
apps.v1.ReplicaSet|A ReplicaSet keeps a number of identical pods running. It does not update existing pods, so use a Deployment, which manages ReplicaSets.
apps.v1.StatefulSet|A StatefulSet runs pods with stable names (NAME-0, NAME-1 and so on), each of which keeps its own volumes when it is replaced.
apps.v1.DaemonSet|A DaemonSet runs one pod on each node that the template's nodeSelector, affinity and tolerations allow.
apps.v1.ControllerRevision|A ControllerRevision stores one revision of the template of a StatefulSet or DaemonSet, for rollbacks.
core.v1.ReplicationController|A ReplicationController is the predecessor of the ReplicaSet. Use a Deployment for new workloads.
apps.v1.DeploymentSpec,apps.v1.ReplicaSetSpec,apps.v1.StatefulSetSpec,apps.v1.DaemonSetSpec|
minReadySeconds|How long a new pod must stay Ready before it counts as available. Default: 0.
selector|Selects the pods that belong to this workload. It must match the template's labels, and cannot be changed.
template|The pods to create. Their restartPolicy must be Always.
apps.v1.DeploymentSpec,apps.v1.ReplicaSetSpec,apps.v1.StatefulSetSpec|
replicas|The desired number of pods. Default: 1.
apps.v1.DeploymentSpec,apps.v1.StatefulSetSpec,apps.v1.DaemonSetSpec|
revisionHistoryLimit|The number of old revisions that are kept for kubectl rollout undo. Default: 10.
apps.v1.DeploymentSpec|
paused|While this is true, changes of the template start no rollout. Scaling still works. Default: false.
progressDeadlineSeconds|If a rollout makes no progress for this long, the condition Progressing becomes False. The rollout is not undone. Default: 600.
strategy|How the pods are replaced when the template changes.
apps.v1.DeploymentStrategy|
type|RollingUpdate (default) replaces a few pods at a time. Recreate stops all old pods before it starts new ones.
apps.v1.DeploymentStrategy,apps.v1.DaemonSetUpdateStrategy,apps.v1.StatefulSetUpdateStrategy|
rollingUpdate|The pace of the update. It is valid only with the type RollingUpdate.
apps.v1.RollingUpdateDeployment|
maxSurge|How many pods may exist beyond replicas during an update, as a number or a percentage that is rounded up. Default: 25%.
maxUnavailable|How many of the replicas may be unavailable during an update, as a number or a percentage that is rounded down. This or maxSurge must be above 0. Default: 25%.
apps.v1.DeploymentStatus,apps.v1.ReplicaSetStatus,apps.v1.StatefulSetStatus|
availableReplicas|The number of pods that have been Ready for at least minReadySeconds.
readyReplicas|The number of pods that are Ready.
replicas|The current number of pods, of all revisions.
apps.v1.DeploymentStatus,apps.v1.ReplicaSetStatus|
terminatingReplicas|The number of pods that are being deleted and have not ended yet. The other counts exclude them.
apps.v1.DeploymentStatus,apps.v1.StatefulSetStatus|
updatedReplicas|The number of pods that have the current template.
apps.v1.DeploymentStatus,apps.v1.StatefulSetStatus,apps.v1.DaemonSetStatus|
collisionCount|A counter that the controller raises when the name of a new revision is already taken.
apps.v1.DeploymentStatus|
unavailableReplicas|The number of pods that are missing or not yet available.
apps.v1.ReplicaSetStatus|
fullyLabeledReplicas|The number of pods that have all labels of the template.
apps.v1.StatefulSetSpec|
ordinals|The numbering of the pods.
persistentVolumeClaimRetentionPolicy|Whether the claims from volumeClaimTemplates are deleted when they are no longer needed. By default they are kept.
podManagementPolicy|OrderedReady (default) creates each pod after the previous one is Ready, and removes them in reverse order. Parallel scales without waiting.
serviceName|The headless Service that gives each pod the DNS name POD.SERVICE.NAMESPACE.svc. You must create that Service.
updateStrategy|How the pods are replaced when the template changes.
volumeClaimTemplates|Claims that are created for each pod, named CLAIM-POD. Containers mount them by the template's name.
apps.v1.StatefulSetOrdinals|
start|The number of the first pod. Default: 0.
apps.v1.StatefulSetPersistentVolumeClaimRetentionPolicy|
whenDeleted|What happens to the claims when the StatefulSet is deleted: Retain (default) or Delete.
whenScaled|What happens to the claims of pods that scaling down removes: Retain (default) or Delete.
apps.v1.StatefulSetUpdateStrategy|
type|RollingUpdate (default) replaces the pods from the highest number to the lowest. OnDelete updates a pod only when you delete it.
apps.v1.RollingUpdateStatefulSetStrategy|
maxUnavailable|How many pods may be unavailable during an update, as a number or a percentage that is rounded down to at least 1. Default: 1.
partition|This many pods, those with the lowest numbers, keep the old template. Default: 0.
apps.v1.StatefulSetStatus|
currentReplicas|The number of pods that have currentRevision.
currentRevision|The revision that the pods had before the update in progress.
updateRevision|The revision of the current template.
apps.v1.DaemonSetSpec|
updateStrategy|How the pods are replaced when the template changes.
apps.v1.DaemonSetUpdateStrategy|
type|RollingUpdate (default) replaces the pods node by node. OnDelete updates a pod only when you delete it.
apps.v1.RollingUpdateDaemonSet|Exactly one of the two values must be above 0.
maxSurge|On how many nodes at a time the new pod may start beside the old one, as a number or a percentage that is rounded up. Default: 0.
maxUnavailable|How many nodes at a time may be without an available pod, as a number or a percentage that is rounded up. Default: 1.
apps.v1.DaemonSetStatus|
currentNumberScheduled|The number of nodes that should have the pod and have it.
desiredNumberScheduled|The number of nodes that should have the pod.
numberAvailable|The number of nodes whose pod has been Ready for at least minReadySeconds.
numberMisscheduled|The number of nodes that have the pod but should not.
numberReady|The number of nodes whose pod is Ready.
numberUnavailable|The number of nodes that should have an available pod and have none.
updatedNumberScheduled|The number of nodes whose pod has the current template.
batch.v1.Job|A Job runs pods until a given number of them have succeeded, and retries those that fail.
batch.v1.JobSpec|
activeDeadlineSeconds|The Job fails and its pods are stopped this many seconds after its start. Resuming a suspended Job restarts the timer. By default there is no deadline.
backoffLimit|The number of retries after which the Job fails. Default: 6, or unlimited with backoffLimitPerIndex.
backoffLimitPerIndex|The number of retries after which one index fails while the others continue. It needs the mode Indexed and restartPolicy Never.
completionMode|With NonIndexed (default), any successful pod counts. With Indexed, each index from 0 to completions-1 needs one, and a pod finds its index in JOB_COMPLETION_INDEX.
completions|The number of pods that must succeed. Default: 1, unless parallelism is set; then the Job is complete when one pod has succeeded and all have ended.
managedBy|The controller that runs this Job. The built-in one ignores Jobs with any value other than kubernetes.io/job-controller. It cannot be changed.
manualSelector|Whether you provide selector yourself. A selector that also matches other pods makes the Job count them. Default: false.
maxFailedIndexes|The Job fails as soon as more indexes than this have failed. It needs backoffLimitPerIndex. By default all indexes run.
parallelism|The maximum number of pods that run at the same time. Default: 1.
podFailurePolicy|Rules that treat failed pods differently by their exit codes or conditions. It needs restartPolicy Never.
podReplacementPolicy|TerminatingOrFailed replaces a pod as soon as it is being deleted, and Failed waits until it has ended. Default: Failed with a podFailurePolicy, otherwise TerminatingOrFailed.
selector|Selects the Job's pods. The API server generates it unless manualSelector is true.
successPolicy|Rules by which an Indexed Job succeeds before all of its indexes have.
suspend|While this is true, the Job creates no pods, and its running pods are deleted. Default: false.
template|The pods to create. Their restartPolicy must be Never or OnFailure.
ttlSecondsAfterFinished|The Job and its pods are deleted this many seconds after it has succeeded or failed. By default they are kept.
batch.v1.PodFailurePolicy|
rules|Up to 20 rules. The first that matches a failed pod applies; without a match, the failure counts towards backoffLimit.
batch.v1.PodFailurePolicyRule|
action|FailJob fails the Job, FailIndex fails the pod's index, Ignore retries without counting the failure, and Count treats it as usual.
onExitCodes|Matches by the containers' exit codes. Set either this or onPodConditions.
onPodConditions|Matches if the pod has any of these conditions.
batch.v1.PodFailurePolicyOnExitCodesRequirement|
containerName|The container whose exit code is tested. By default all containers are tested.
operator|In matches a listed code, and NotIn any other. Exit code 0 never matches.
values|From 1 to 255 exit codes, in ascending order.
batch.v1.PodFailurePolicyOnPodConditionsPattern|
status|The status that the condition must have: True (default), False or Unknown.
type|The type of the condition, for example DisruptionTarget.
batch.v1.SuccessPolicy|
rules|Up to 20 rules. When any is met, the Job succeeds and its remaining pods are stopped.
batch.v1.SuccessPolicyRule|
succeededCount|How many indexes must succeed. With succeededIndexes, only those count.
succeededIndexes|The indexes that must succeed, as numbers and ranges such as 0,3-5.
batch.v1.JobStatus|
active|The number of pods that are pending or running, and are not being deleted.
completedIndexes|The indexes that have succeeded, as numbers and ranges such as 0,3-5.
completionTime|When the Job succeeded. A failed Job has none.
conditions|The Job's state. It has ended when Complete or Failed is True.
failed|The number of pods that have failed.
failedIndexes|The indexes that have failed, if the Job has backoffLimitPerIndex.
ready|The number of active pods that are Ready.
startTime|When the Job started or was last resumed.
succeeded|The number of pods that have succeeded.
terminating|The number of pods that are being deleted and have not ended yet.
uncountedTerminatedPods|Pods that have ended and are not yet part of succeeded or failed. The controller uses this list to count each pod once.
batch.v1.UncountedTerminatedPods|
failed|The UIDs of pods that have failed.
succeeded|The UIDs of pods that have succeeded.
batch.v1.CronJob|A CronJob creates Jobs on a schedule.
batch.v1.CronJobSpec|
concurrencyPolicy|What happens when the previous Job is still running. Allow (default) starts another, Forbid waits or skips the run, and Replace deletes the previous Job.
failedJobsHistoryLimit|The number of failed Jobs that are kept. Default: 1.
jobTemplate|The Job to create for each run.
schedule|The times to run, as minute, hour, day of the month, month and day of the week. For example, "30 2 * * *" is 02:30 every day. Macros such as @hourly work too.
startingDeadlineSeconds|A run that cannot start within this many seconds of its time is skipped. By default there is no deadline.
successfulJobsHistoryLimit|The number of successful Jobs that are kept. Default: 3.
suspend|While this is true, no new Jobs are created. Running Jobs continue. Default: false.
timeZone|The time zone of the schedule, for example Europe/Berlin. Default: the zone of the leader, or UTC if the annotation mk.io/default-time-zone is UTC.
batch.v1.JobTemplateSpec|
metadata|The labels and annotations that each Job gets.
spec|The specification of each Job.
batch.v1.CronJobStatus|
active|The Jobs that are running.
lastScheduleTime|The scheduled time of the latest Job.
lastSuccessfulTime|When a Job last succeeded.
autoscaling.v2.HorizontalPodAutoscaler,autoscaling.v1.HorizontalPodAutoscaler|A HorizontalPodAutoscaler adjusts the number of replicas of a workload so that its metrics stay near their targets.
autoscaling.v2.HorizontalPodAutoscalerSpec,autoscaling.v1.HorizontalPodAutoscalerSpec|
maxReplicas|The highest number of replicas. It cannot be below minReplicas.
minReplicas|The lowest number of replicas. 0 needs an Object or External metric. Default: 1.
scaleTargetRef|The workload to scale, in the same namespace. It must have the subresource scale.
autoscaling.v1.HorizontalPodAutoscalerSpec|
targetCPUUtilizationPercentage|The target for the pods' average CPU use, as a percentage of their requests. Default: 80.
autoscaling.v2.HorizontalPodAutoscalerSpec|
behavior|Limits on how fast the number of replicas rises and falls.
metrics|The metrics and their targets. The one that needs the most replicas decides. Default: 80% of the requested CPU.
autoscaling.v2.HorizontalPodAutoscalerBehavior|
scaleDown|The limits for removing replicas. By default all surplus replicas go after 300 seconds.
scaleUp|The limits for adding replicas. By default the number can double, or grow by 4, every 15 seconds.
autoscaling.v2.HPAScalingRules|
policies|The largest changes that are allowed within a period.
selectPolicy|Max (default) uses the policy that allows the largest change, Min the smallest, and Disabled prevents scaling in this direction.
stabilizationWindowSeconds|The autoscaler uses the most cautious recommendation of this period, from 0 to 3600. Default: 0 for scaling up, and 300 for scaling down.
tolerance|The fraction by which a metric may miss its target without causing a change. Default: 0.1.
autoscaling.v2.HPAScalingPolicy|
periodSeconds|The length of the period, from 1 to 1800.
type|The unit of value: Pods, or Percent of the replicas.
value|The largest change within the period.
autoscaling.v2.MetricSpec,autoscaling.v2.MetricStatus|
containerResource|The CPU or memory use of one container in each pod.
external|A metric that belongs to no object, such as the length of a queue. It needs an adapter.
object|A metric of one other object, such as an Ingress. It needs an adapter.
pods|A custom metric of each pod, which is averaged. It needs an adapter.
resource|The CPU or memory use of each pod.
type|The field that is set: Resource, ContainerResource, Pods, Object or External.
autoscaling.v2.ResourceMetricSource,autoscaling.v2.ContainerResourceMetricSource,autoscaling.v2.PodsMetricSource,autoscaling.v2.ObjectMetricSource,autoscaling.v2.ExternalMetricSource|
target|The value that the autoscaler aims for.
autoscaling.v2.ResourceMetricStatus,autoscaling.v2.ContainerResourceMetricStatus,autoscaling.v2.PodsMetricStatus,autoscaling.v2.ObjectMetricStatus,autoscaling.v2.ExternalMetricStatus|
current|The latest value.
autoscaling.v2.ResourceMetricSource,autoscaling.v2.ContainerResourceMetricSource,autoscaling.v2.ResourceMetricStatus,autoscaling.v2.ContainerResourceMetricStatus|
name|The resource: cpu or memory.
autoscaling.v2.ContainerResourceMetricSource,autoscaling.v2.ContainerResourceMetricStatus|
container|The name of the container.
autoscaling.v2.PodsMetricSource,autoscaling.v2.ObjectMetricSource,autoscaling.v2.ExternalMetricSource,autoscaling.v2.PodsMetricStatus,autoscaling.v2.ObjectMetricStatus,autoscaling.v2.ExternalMetricStatus|
metric|The metric that the adapter is asked for.
autoscaling.v2.ObjectMetricSource,autoscaling.v2.ObjectMetricStatus|
describedObject|The object that the metric belongs to.
autoscaling.v2.MetricIdentifier|
name|The name of the metric.
selector|Selects among the metric's series by their labels. By default all series count.
autoscaling.v2.MetricTarget,autoscaling.v2.MetricValueStatus|
averageUtilization|The average use as a percentage of the pods' requests. It applies only to cpu and memory.
averageValue|The value per pod.
value|The total value.
autoscaling.v2.MetricTarget|
type|The field that holds the target: Utilization, AverageValue or Value.
autoscaling.v2.CrossVersionObjectReference,autoscaling.v1.CrossVersionObjectReference|
apiVersion|The object's API group and version, for example apps/v1.
kind|The object's kind, for example Deployment.
name|The object's name.
autoscaling.v2.HorizontalPodAutoscalerStatus|
currentMetrics|The latest value of each metric.
currentReplicas|The number of replicas that the autoscaler last saw.
desiredReplicas|The number of replicas that the autoscaler last computed.
lastScaleTime|When the autoscaler last changed the number of replicas.
policy.v1.PodDisruptionBudget|A PodDisruptionBudget limits how many pods of a group can be evicted at a time, for example by kubectl drain. It does not prevent deletions or node failures.
policy.v1.PodDisruptionBudgetSpec|
maxUnavailable|How many of the pods may be unavailable after an eviction, as a number or a percentage. It cannot be combined with minAvailable.
minAvailable|How many of the pods must stay available after an eviction, as a number or a percentage.
selector|Selects the pods. Without it none is selected, and {} selects all in the namespace.
unhealthyPodEvictionPolicy|IfHealthyBudget (default) lets a running pod that is not Ready be evicted only while the budget is met. AlwaysAllow permits that at any time.
policy.v1.PodDisruptionBudgetStatus|
currentHealthy|The number of selected pods that are Ready.
desiredHealthy|The number of pods that must be Ready.
disruptedPods|Pods whose eviction was granted but is not visible yet, each with the time.
disruptionsAllowed|The number of pods that can be evicted now.
expectedPods|The number of pods that the budget covers.
)words";

}  // namespace

std::string_view workload_words() {
  return kWorkloadWords;
}

}  // namespace mk::api
