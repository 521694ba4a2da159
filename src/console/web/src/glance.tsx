// The first page: is all well, and if not, what is there to do.

import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { get, pause } from './api';
import { Feed, objects, Thing, useFeed } from './feed';
import { text } from './grid';
import { Age, Copied, lastSeen, Missing, newestFirst, Problem, Section, State } from './parts';
import { linkTo } from './route';
import { Servers } from './servers';
import { space, Spaces } from './lists';
import { use } from './store';
import { mood, plural } from './words';

/** What `mk doctor` says. */
interface Finding {
  about: string; // "pod shop/front and 2 like it"
  what: string;
  cure: string;
}

interface Report {
  findings: Finding[];
  unread: string[]; // what this user may not read
}

const KINDS: Record<string, [string, string]> = {
  pod: ['v1', 'Pod'],
  node: ['v1', 'Node'],
  service: ['v1', 'Service'],
  namespace: ['v1', 'Namespace'],
  'volume claim': ['v1', 'PersistentVolumeClaim'],
  job: ['batch/v1', 'Job'],
  deployment: ['apps/v1', 'Deployment'],
  ingress: ['networking.k8s.io/v1', 'Ingress'],
  autoscaler: ['autoscaling/v2', 'HorizontalPodAutoscaler'],
};

interface About {
  kind: string;
  ns: string;
  name: string;
  link: string;
}

function aboutOf(text: string): About | undefined {
  const [, word = '', what = ''] = /^([a-z ]+?) (\S+)(?= and \d|$)/.exec(text) ?? [];
  const known = KINDS[word];
  if (!known) return undefined;
  const [name = '', ns = ''] = what.split('/').reverse();
  return { kind: known[1], ns, name, link: linkTo(known[0], known[1], name, ns) };
}

const SOON = 700; // milliseconds that changes are gathered for
const LATER = 60_000; // what waits becomes wrong by time alone, of which no watch tells

/** Asked again when something has changed, but never most of the time. */
function useReport(version: number, ns: string): { report?: Report; error?: unknown } {
  const [state, setState] = useState<{ report?: Report; error?: unknown }>({});
  const latest = useRef({ version, wake: () => {} });
  latest.current.version = version;
  useEffect(() => latest.current.wake(), [version]);
  useEffect(() => {
    const end = new AbortController();
    const { signal } = end;
    const run = async () => {
      while (!signal.aborted) {
        const began = performance.now();
        const seen = latest.current.version;
        try {
          setState({ report: await get<Report>(`/console/findings?namespace=${ns}`, undefined, signal) });
        } catch (error) {
          if (!signal.aborted) setState((before) => ({ ...before, error }));
        }
        await pause(Math.max(SOON, (performance.now() - began) * 5), signal);
        if (latest.current.version !== seen) continue;
        await new Promise<void>((resolve) => {
          latest.current.wake = resolve;
          setTimeout(resolve, LATER);
        });
      }
    };
    void run();
    return () => end.abort();
  }, [ns]);
  return state;
}

function Wrong({ finding, events }: { finding: Finding; events: Thing[] }): JSX.Element {
  const about = aboutOf(finding.about);
  const why = events.filter(
    ({ involvedObject: of }) => about && of.kind === about.kind && of.name === about.name && (of.namespace ?? '') === about.ns,
  );
  return (
    <li class="finding">
      <p>
        {about ? (
          <a href={about.link + (finding.cure.includes(' logs ') ? '?logs' : '')}>{finding.about}</a>
        ) : (
          <b>{finding.about}</b>
        )}
        : {finding.what}
      </p>
      {why.slice(0, 2).map((event) => (
        <p class="why" key={event.metadata.uid}>
          <Age since={lastSeen(event)} /> {event.message}
        </p>
      ))}
      <Copied text={finding.cure} />
    </li>
  );
}

/** How many rows are in which state, the worst first. */
function counts(feed: Feed | undefined, column: string): [string, number][] {
  const index = feed?.columns.findIndex(({ name }) => name === column) ?? -1;
  const out = new Map<string, number>();
  for (const row of feed?.rows.values() ?? []) {
    const state = text(row.cells[index]);
    out.set(state, (out.get(state) ?? 0) + 1);
  }
  const rank = (state: string) => ['bad', 'busy'].indexOf(mood(state)) + 3 * Number(mood(state) === '');
  return [...out].sort((one, other) => rank(one[0]) - rank(other[0]) || other[1] - one[1]);
}

function States({ feed, link }: { feed?: Feed; link: string }): JSX.Element {
  return (
    <>
      <Missing feed={feed} />
      <ul class="states">
        {counts(feed, 'Status').map(([state, count]) => (
          <li key={state}>
            <a href={`${link}?${encodeURIComponent(state)}`}>
              <b>{count}</b> <State text={state} />
            </a>
          </li>
        ))}
      </ul>
    </>
  );
}

function headline(report: Report | undefined): string {
  if (!report) return 'Checking the cluster';
  if (report.findings.length) return `${plural(report.findings.length, 'thing is', 'things are')} wrong`;
  return report.unread.length ? 'No problems in the resources that you can read' : 'No problems found';
}

/** Of the whole cluster; of one namespace for who may not see more. */
function useSeen(resource: string, ns: string, query = ''): Feed | undefined {
  const all = useFeed(`/api/v1/${resource}${query}`);
  const some = useFeed(all?.refusal && ns ? `/api/v1/namespaces/${ns}/${resource}${query}` : undefined);
  return some ?? all;
}

export function Glance(): JSX.Element {
  const ns = use(space);
  const nodes = useFeed('/api/v1/nodes');
  const pods = useSeen('pods', ns);
  const warnings = useSeen('events', ns, '?fieldSelector=type%3DWarning&includeObject=Object');
  const version = (nodes?.version ?? 0) + (pods?.version ?? 0) + (warnings?.version ?? 0);
  const { report, error } = useReport(version, ns);
  const events = newestFirst(objects(warnings));
  const isWrong = (report?.findings.length ?? 0) > 0;
  return (
    <>
      <div role="status">
        <h1 class={`headline ${isWrong ? 'bad' : report ? 'fine' : ''}`}>{headline(report)}</h1>
      </div>
      {error && !report ? <Problem error={error} /> : null}
      <ul class="findings">
        {report?.findings.map((finding) => (
          <Wrong key={finding.about + finding.what} finding={finding} events={events} />
        ))}
      </ul>
      {report?.unread.length ? (
        <div class="tools none">
          <span>Not checked (no permission to list): {report.unread.join(', ')}.</span>
          <Spaces ns={ns} choose={(next) => space.set(next)} />
        </div>
      ) : null}
      <div class="pair">
        <Section title="Nodes" count={nodes?.rows.size}>
          <States feed={nodes} link="#/api/v1/nodes" />
        </Section>
        <Section title="Pods" count={pods?.rows.size}>
          <States feed={pods} link="#/api/v1/pods" />
        </Section>
      </div>
      <Servers />
      <Section title="Latest warnings">
        <Missing feed={warnings} />
        {warnings?.loaded && !events.length ? <p class="none">None in the last hour.</p> : null}
        <ul class="events">
          {events.slice(0, 12).map((event) => {
            const of = event.involvedObject;
            return (
              <li key={event.metadata.uid}>
                <Age since={lastSeen(event)} />{' '}
                <a href={linkTo(of.apiVersion ?? 'v1', of.kind, of.name, of.namespace)}>
                  {of.kind} {of.name}
                </a>{' '}
                {event.message}
              </li>
            );
          })}
        </ul>
      </Section>
    </>
  );
}
