// The overview of an object: what all kinds have, around the view of its kind.

import type { JSX } from 'preact';
import { stringify } from 'yaml';
import { addressesOf } from './applications';
import { cellText } from './columns';
import { fullName } from './discovery';
import { EventList, useEventsOf } from './events';
import { ago, chips, Fact, Facts, items, joined, kindLink, KindView, pairs, Table } from './facts';
import { Feed, Row, Thing } from './feed';
import { concerns, Findings, useReport } from './findings';
import { History } from './history';
import * as cluster from './kinds/cluster';
import * as configuration from './kinds/configuration';
import * as network from './kinds/network';
import { pod } from './kinds/pod';
import * as storage from './kinds/storage';
import * as workloads from './kinds/workloads';
import { Age, Section, Unavailable } from './parts';
import { Place } from './route';
import { search } from './search';

/** Without `facts` a kind shows its columns, and without `Sections` its fields. */
const VIEWS: Record<string, KindView> = {
  pods: pod,
  'deployments.apps': workloads.deployment,
  'statefulsets.apps': workloads.statefulSet,
  'daemonsets.apps': workloads.replicated,
  'replicasets.apps': workloads.replicated,
  'jobs.batch': workloads.job,
  'cronjobs.batch': workloads.cronJob,
  'horizontalpodautoscalers.autoscaling': workloads.autoscaler,
  'poddisruptionbudgets.policy': workloads.disruptionBudget,
  services: network.service,
  'ingresses.networking.k8s.io': network.ingress,
  'networkpolicies.networking.k8s.io': network.networkPolicy,
  'httproutes.gateway.networking.k8s.io': network.httpRoute,
  'gateways.gateway.networking.k8s.io': network.gateway,
  persistentvolumeclaims: storage.claim,
  persistentvolumes: storage.volume,
  'storageclasses.storage.k8s.io': storage.storageClass,
  configmaps: configuration.configMap,
  secrets: configuration.secret,
  serviceaccounts: configuration.serviceAccount,
  'roles.rbac.authorization.k8s.io': configuration.role,
  'clusterroles.rbac.authorization.k8s.io': configuration.role,
  'rolebindings.rbac.authorization.k8s.io': configuration.binding,
  'clusterrolebindings.rbac.authorization.k8s.io': configuration.binding,
  nodes: cluster.node,
  namespaces: cluster.namespace,
  resourcequotas: cluster.quota,
  'customresourcedefinitions.apiextensions.k8s.io': cluster.definition,
};

function columnFacts({ columns }: Feed, { cells }: Row): Fact[] {
  return columns
    .map(({ name }, index): Fact => [name, cellText(cells[index])])
    .filter(([name]) => name !== 'Name' && name !== 'Age');
}

function commonFacts({ metadata }: Thing): Fact[] {
  const { ownerReferences = [], namespace, creationTimestamp, deletionTimestamp, finalizers = [] } = metadata;
  return [
    ['Owner', joined(ownerReferences.map(({ apiVersion, kind, name }) => kindLink(apiVersion, kind, name, namespace)))],
    ['Age', <Age since={creationTimestamp} />],
    ['Deletion waits for', deletionTimestamp && chips(finalizers)],
  ];
}

function YamlSection({ title, value }: { title: string; value: unknown }): JSX.Element | null {
  const text = stringify(value ?? {}, { lineWidth: 0 });
  return text === '{}\n' ? null : (
    <Section title={title}>
      <pre class="text" tabIndex={0} aria-label={title}>
        {text}
      </pre>
    </Section>
  );
}

function Fields({ object }: { object: Thing }): JSX.Element {
  const { apiVersion, kind, metadata, status, ...fields } = object;
  return (
    <>
      <YamlSection title="Specification" value={Object.keys(fields).join() === 'spec' ? fields.spec : fields} />
      <YamlSection title="Status" value={hasConditions(object) ? { ...status, conditions: undefined } : status} />
    </>
  );
}

/** A custom resource may have anything under that name. */
function hasConditions({ status }: Thing): boolean {
  const conditions = items(status?.conditions);
  return conditions.length > 0 && conditions.every((each) => each?.type);
}

function Conditions({ object }: { object: Thing }): JSX.Element {
  const rows = items(object.status.conditions).map(({ type, status, reason, message, lastTransitionTime }) => [
    ...[type, status, reason, message].map(cellText),
    ago(lastTransitionTime),
  ]);
  return (
    <Section title="Conditions">
      <Table columns={['Type', 'Status', 'Reason', 'Message', 'Changed']} rows={rows} />
    </Section>
  );
}

/** This annotation repeats the whole object, and with it the values of a Secret. */
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';

function Metadata({ object: { metadata } }: { object: Thing }): JSX.Element {
  const labels = pairs(metadata.labels);
  const annotations = Object.entries(metadata.annotations ?? {}).filter(([key]) => key !== LAST_APPLIED);
  return (
    <>
      {labels.length ? (
        <div class="labels">
          <h3>Labels</h3>
          {labels.map((label) => (
            <button class="label" title="Find the objects with this label" onClick={() => search.set(label)}>
              {label}
            </button>
          ))}
        </div>
      ) : null}
      {annotations.length ? (
        <details>
          <summary>Annotations ({annotations.length})</summary>
          <Table columns={['Key', 'Value']} rows={annotations} />
        </details>
      ) : null}
    </>
  );
}

export function Details({ place, feed, row }: { place: Place; feed: Feed; row: Row }): JSX.Element {
  const { object } = row;
  const { facts, Sections = Fields } = VIEWS[fullName(place)] ?? {};
  const events = useEventsOf(object);
  // The first version of the events is their list, which is no change.
  const { report, error } = useReport(feed.version + (events?.version || 1), place.ns);
  const application = report?.status.applications.find(
    ({ kind, namespace, name }) => place.group === 'apps' && kind === object.kind && namespace === place.ns && name === place.name,
  );
  return (
    <>
      <Findings findings={report?.findings.filter((finding) => concerns(finding, place))} />
      <Unavailable what="The diagnosis" error={error} />
      <section>
        <Facts facts={[['Address', addressesOf(application)], ...(facts?.(object) ?? columnFacts(feed, row)), ...commonFacts(object)]} />
        <Metadata object={object} />
      </section>
      <Sections object={object} />
      {application ? <History of={application} version={`${object.status?.observedGeneration} ${application.restarts}`} /> : null}
      {hasConditions(object) ? <Conditions object={object} /> : null}
      <Section title="Events" count={events?.loaded ? events.rows.size : undefined}>
        <EventList feed={events} pageSize={20} />
      </Section>
    </>
  );
}
