// Workloads, and the objects that scale and protect them.

import type { ComponentChildren, JSX } from 'preact';
import { mayChange } from '../api';
import { Confirm } from '../confirm';
import { ago, chips, Fact, items, kindLink, KindView, Table } from '../facts';
import { objects, Thing, useObjects } from '../feed';
import { Related } from '../grid';
import { Age, Missing, Opens, Section } from '../parts';
import { linkTo, pathOf } from '../route';
import { labelQuery, Selector, termsOf } from '../selectors';
import { use } from '../store';
import { age } from '../words';
import { Containers, podSpecFacts, Services, Volumes } from './pod';

function ownedBy(owner: Thing): (object: Thing) => boolean {
  return ({ metadata }) => metadata.ownerReferences?.some(({ uid }) => uid === owner.metadata.uid) ?? false;
}

export function SelectedPods({ of, selector }: { of: Thing; selector?: Selector }): JSX.Element | null {
  return selector ? <Related title="Pods" resource="pods" ns={of.metadata.namespace} query={labelQuery(selector)} /> : null;
}

const revision = (set: Thing) => Number(set.metadata.annotations?.['deployment.kubernetes.io/revision'] ?? 0);

/** `kubectl rollout undo` keeps these annotations of the Deployment, and takes all others from the ReplicaSet. */
const OWN_ANNOTATIONS = [
  ...['revision', 'revision-history', 'desired-replicas', 'max-replicas'].map((each) => `deployment.kubernetes.io/${each}`),
  'kubectl.kubernetes.io/last-applied-configuration',
  'deprecated.deployment.rollback.to',
];

function RollBack({ of, to }: { of: Thing; to: Thing }): JSX.Element {
  const template = structuredClone(to.spec.template);
  delete template.metadata.labels['pod-template-hash'];
  const part = ({ metadata }: Thing, isOwn: boolean) =>
    Object.entries(metadata.annotations ?? {}).filter(([key]) => OWN_ANNOTATIONS.includes(key) === isOwn);
  const body = JSON.stringify([
    { op: 'test', path: '/spec/template', value: of.spec.template },
    { op: 'replace', path: '/spec/template', value: template },
    { op: 'add', path: '/metadata/annotations', value: Object.fromEntries([...part(of, true), ...part(to, false)]) },
  ]);
  const path = pathOf({ group: 'apps', resource: 'deployments', ns: of.metadata.namespace, name: of.metadata.name });
  const refusal = of.spec.paused && 'The Deployment is paused. Resume it first.';
  return (
    <Confirm
      title={`Roll back to revision ${revision(to)}?`}
      verb="Roll back"
      requests={[{ method: 'PATCH', path, body }]}
      refusal={refusal}
    />
  );
}

/** What a Deployment has rolled out, and the way back. */
function Rollouts({ of }: { of: Thing }): JSX.Element {
  const allowed = use(mayChange);
  const ns = of.metadata.namespace;
  const feed = useObjects(`${pathOf({ group: 'apps', resource: 'replicasets', ns })}?${labelQuery(of.spec.selector)}`);
  const rows = objects(feed)
    .filter(ownedBy(of))
    .sort((one, other) => revision(other) - revision(one))
    .map((set, index) => [
      revision(set),
      <a href={linkTo('apps/v1', 'ReplicaSet', set.metadata.name, ns)}>{set.metadata.name}</a>,
      `${set.status?.readyReplicas ?? 0}/${set.spec.replicas}`,
      items(set.spec.template.spec.containers)
        .map(({ image }) => image)
        .join(', '),
      set.metadata.annotations?.['kubernetes.io/change-cause'],
      <Age since={set.metadata.creationTimestamp} />,
      allowed && index > 0 ? (
        <Opens text={`Roll back to ${revision(set)}`}>
          <RollBack of={of} to={set} />
        </Opens>
      ) : null,
    ]);
  return (
    <Section title="Rollouts">
      {feed?.loaded ? (
        <Table columns={['Revision', 'ReplicaSet', 'Ready', 'Images', 'Cause', 'Age', 'Action']} rows={rows} />
      ) : (
        <Missing feed={feed} />
      )}
    </Section>
  );
}

function Workload({ object, children }: { object: Thing; children?: ComponentChildren }): JSX.Element {
  const { kind, metadata, spec } = object;
  const ns = metadata.namespace;
  const scalesIt = ({ spec: { scaleTargetRef: target } }: Thing) => target.kind === kind && target.name === metadata.name;
  return (
    <>
      <SelectedPods of={object} selector={spec.selector} />
      <Containers pod={spec.template} ns={ns} />
      <Services pod={spec.template} ns={ns} />
      <Related
        title="Autoscalers"
        group="autoscaling"
        version="v2"
        resource="horizontalpodautoscalers"
        ns={ns}
        keep={scalesIt}
        optional
      />
      <Volumes pod={spec.template} ns={ns} />
      {children}
    </>
  );
}

function replicaFacts({ metadata, spec, status = {} }: Thing): Fact[] {
  const ready = status.readyReplicas ?? status.numberReady ?? 0;
  const wanted = spec.replicas ?? status.desiredNumberScheduled ?? 0;
  return [
    [
      'Pods',
      <span class={ready >= wanted ? '' : ready ? 'busy' : 'bad'}>
        {ready} of {wanted} ready
      </span>,
    ],
    ['Up to date', status.updatedReplicas ?? status.updatedNumberScheduled],
    ['Strategy', (spec.strategy ?? spec.updateStrategy)?.type],
    ['Rollout', spec.paused && 'paused'],
    ['Selector', chips(termsOf(spec.selector))],
    ...podSpecFacts(spec.template.spec, metadata.namespace),
  ];
}

export const replicated: KindView = { facts: replicaFacts, Sections: Workload };

export const deployment: KindView = {
  facts: replicaFacts,
  Sections: ({ object }) => (
    <Workload object={object}>
      <Rollouts of={object} />
    </Workload>
  ),
};

export const statefulSet: KindView = {
  facts: (object) => [
    ...replicaFacts(object),
    ['DNS names from', kindLink('v1', 'Service', object.spec.serviceName, object.metadata.namespace)],
  ],
  Sections({ object }) {
    const { namespace, name } = object.metadata;
    const stems = items(object.spec.volumeClaimTemplates).map(({ metadata }) => `${metadata.name}-${name}`);
    const isOwn = ({ metadata }: Thing) => stems.includes(/^(.*)-\d+$/.exec(metadata.name)?.[1] ?? '');
    return (
      <Workload object={object}>
        <Related title="Claims" resource="persistentvolumeclaims" ns={namespace} keep={isOwn} optional />
      </Workload>
    );
  },
};

export const job: KindView = {
  facts: ({ metadata, spec, status = {} }) => [
    ['Succeeded', `${status.succeeded ?? 0} of ${spec.completions ?? 1}`],
    ['Active', status.active],
    ['Failed', status.failed],
    ['Parallelism', spec.parallelism],
    ['Backoff limit', spec.backoffLimit],
    ['Deadline', spec.activeDeadlineSeconds && `${spec.activeDeadlineSeconds} s`],
    ['Started', ago(status.startTime)],
    ['Duration', status.completionTime && age(status.startTime, Date.parse(status.completionTime))],
    ...podSpecFacts(spec.template.spec, metadata.namespace),
  ],
  Sections: Workload,
};

export const cronJob: KindView = {
  facts: ({ metadata, spec, status = {} }) => [
    ['Schedule', <code>{spec.schedule}</code>],
    ['Time zone', spec.timeZone ?? "the server's"],
    ['Suspended', spec.suspend ? <span class="busy">yes</span> : 'no'],
    ['Concurrency', spec.concurrencyPolicy],
    ['Starting deadline', spec.startingDeadlineSeconds && `${spec.startingDeadlineSeconds} s`],
    ['Last scheduled', ago(status.lastScheduleTime) ?? 'never'],
    ['Last success', ago(status.lastSuccessfulTime) ?? 'never'],
    ...podSpecFacts(spec.jobTemplate.spec.template.spec, metadata.namespace),
  ],
  Sections({ object }) {
    const ns = object.metadata.namespace;
    const { template } = object.spec.jobTemplate.spec;
    return (
      <>
        <Related title="Jobs" group="batch" resource="jobs" ns={ns} keep={ownedBy(object)} />
        <Containers pod={template} ns={ns} />
        <Volumes pod={template} ns={ns} />
      </>
    );
  },
};

export const autoscaler: KindView = {
  Sections({ object: { metadata, spec } }) {
    const { apiVersion = 'apps/v1', kind, name } = spec.scaleTargetRef;
    return <Section title="Scales">{kindLink(apiVersion, kind, name, metadata.namespace)}</Section>;
  },
};

export const disruptionBudget: KindView = {
  facts: ({ spec, status = {} }) => [
    ['Minimum available', spec.minAvailable],
    ['Maximum unavailable', spec.maxUnavailable],
    ['Healthy pods', `${status.currentHealthy ?? 0}, and ${status.desiredHealthy ?? 0} needed`],
    ['Allowed disruptions', status.disruptionsAllowed],
    ['Selector', chips(termsOf(spec.selector))],
  ],
  Sections: ({ object }) => <SelectedPods of={object} selector={object.spec.selector} />,
};
