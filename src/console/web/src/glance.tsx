// The first page: is all well, and if not, what is there to do.

import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import { Alerts } from './alerts';
import { Applications, useVisible } from './applications';
import { cellText } from './columns';
import { EventList } from './events';
import { link, Meter, Table } from './facts';
import { Feed, Thing, useFeed, useObjects } from './feed';
import { Findings, Report, Status, useReport } from './findings';
import { space, Spaces } from './lists';
import { useUsageColumns } from './metrics';
import { Missing, Problem, Section, State, usePaged } from './parts';
import { DataSafety } from './safety';
import { Servers } from './servers';
import { use } from './store';
import { diskOf } from './usage';
import { mood, plural } from './words';

/** How many rows are in which state, the worst first. */
function counts(feed: Feed | undefined, column: string): [string, number][] {
  const index = feed?.columns.findIndex(({ name }) => name === column) ?? -1;
  const out = new Map<string, number>();
  for (const row of feed?.rows.values() ?? []) {
    const state = cellText(row.cells[index]);
    out.set(state, (out.get(state) ?? 0) + 1);
  }
  const rank = (state: string) => ['bad', 'busy', 'fine', ''].indexOf(mood(state));
  return [...out].sort((one, other) => rank(one[0]) - rank(other[0]) || other[1] - one[1]);
}

function States({ feed, list }: { feed?: Feed; list: string }): JSX.Element {
  return (
    <>
      <Missing feed={feed} />
      <ul class="states">
        {counts(feed, 'Status').map(([state, count]) => (
          <li key={state}>
            <a href={`${list}?${encodeURIComponent(state)}`}>
              <b>{count}</b> <State text={state} />
            </a>
          </li>
        ))}
      </ul>
    </>
  );
}

/** The nodes that are not Ready come first. */
function NodeUsage({ feed, site }: { feed?: Feed; site?: Status }): JSX.Element {
  const { columns } = useUsageColumns({ group: '', version: 'v1', resource: 'nodes', ns: '', name: '' });
  const status = feed?.columns.findIndex(({ name }) => name === 'Status') ?? -1;
  const all = [...(feed?.rows.values() ?? [])].map(({ cells, object }) => ({ state: cellText(cells[status]), object }));
  const [shown, more] = usePaged(
    all.sort((one, other) => Number(one.state === 'Ready') - Number(other.state === 'Ready')),
    6,
  );
  const rows = shown.map(({ state, object }) => [
    link('v1', 'Node', object.metadata.name),
    <State text={state} />,
    ...columns.map(({ read }) => read(object)).map((reading) => reading && <Meter {...reading} />),
    diskOf(object.metadata.name, site),
  ]);
  if (!feed?.loaded) return <Missing feed={feed} />;
  return (
    <>
      <Table compact columns={['Name', 'State', ...columns.map(({ name }) => name), 'Disk']} rows={rows} />
      {more}
    </>
  );
}

function headline({ status, unchecked, unread }: Report): [text: string, mood: string] {
  if (status.problems) return [`${plural(status.problems, 'thing is', 'things are')} wrong`, 'bad'];
  if (unread.includes('deployments')) return ['Enter a namespace that you may read', ''];
  const starting = status.applications.filter(({ state }) => state !== 'Ready' && state !== 'Stopped').length;
  if (starting) return [`${plural(starting, 'application is', 'applications are')} not ready yet`, 'busy'];
  if (unread.length) return ['No problems in the resources that you can read', 'fine'];
  return [unchecked?.length ? 'No problems in what could be checked' : 'No problems found', 'fine'];
}

export function Glance(): JSX.Element {
  const ns = use(space);
  const nodes = useObjects('/api/v1/nodes');
  const pods = useVisible('/api/v1', 'pods', ns);
  const warnings = useVisible('/api/v1', 'events', ns, '?fieldSelector=type%3DWarning&includeObject=Object');
  const isCurrent = ({ involvedObject: { kind, uid } }: Thing) => kind !== 'Pod' || !uid || Boolean(pods?.rows.has(uid));
  const published = [
    useVisible('/apis/apps/v1', 'deployments', ns),
    useVisible('/api/v1', 'services', ns),
    useFeed('/api/v1/persistentvolumes'),
    useVisible('/apis/networking.k8s.io/v1', 'ingresses', ns),
  ];
  const version = [nodes, pods, warnings, ...published].reduce((sum, feed) => sum + (feed?.version ?? 0), 0);
  const { report, error } = useReport(version, ns);
  const isLimited = report?.unread.includes('namespaces');
  const own = isLimited && report?.status.onlyNamespace;
  useEffect(() => space.set(space.value || own || ''), [own]);
  const [text, tone] = report
    ? headline(report)
    : error
      ? ['The cluster could not be checked', 'bad']
      : ['Checking the cluster', ''];
  return (
    <>
      <div role="status" class="first">
        <h1 class={`headline ${tone}`}>{text}</h1>
        {isLimited ? (
          <div class="tools">
            <Spaces ns={ns} choose={(next) => space.set(next)} />
          </div>
        ) : null}
      </div>
      {error ? <Problem error={error} /> : null}
      <Findings findings={report?.findings} brief />
      <div class="first">
        <Applications status={report?.status} />
      </div>
      {report?.unread.length ? (
        <details class="none">
          <summary>Not checked (no permission to list): {plural(report.unread.length, 'resource')}</summary>
          {report.unread.join(', ')}
        </details>
      ) : null}
      {report?.unchecked?.map((what) => (
        <p class="none">Not checked: {what}</p>
      ))}
      {report ? <DataSafety report={report} /> : null}
      <Section title="Nodes" count={nodes?.loaded ? nodes.rows.size : undefined}>
        <NodeUsage feed={nodes} site={report?.status} />
      </Section>
      <div class="pair">
        <Alerts status={report?.status} />
        <Section title="Pods" count={pods?.loaded ? pods.rows.size : undefined}>
          <States feed={pods} list={isLimited && ns ? `#/api/v1/namespaces/${ns}/pods` : '#/api/v1/pods'} />
        </Section>
      </div>
      <Servers />
      <Section title="Latest warnings">
        <EventList feed={warnings} pageSize={8} withSubjects keep={isCurrent} none="None in the last hour." />
      </Section>
    </>
  );
}
