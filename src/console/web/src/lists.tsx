// Pages of lists: what belongs together, side by side; and everything that the API has.

import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { discover, fullName, resources } from './discovery';
import { objects, useFeed } from './feed';
import { Findings, useReport } from './findings';
import { Grid } from './grid';
import { backupSummary } from './jobs';
import { needsWholeObjects } from './metrics';
import { Missing, Problem, Section } from './parts';
import { usePolled } from './poll';
import { go, pathOf, Place, Route } from './route';
import { kept, use } from './store';
import { Network } from './network';
import { Operations } from './operations';
import { DeletedVolumes } from './recovery';
import { Backups, Mirrors } from './volumes';

/** The namespace that is looked at; "" for all. */
export const space = kept('namespace', '');

interface Kind {
  title: string;
  group: string;
  resource: string;
  everywhere?: boolean; // it belongs to no namespace
}

interface Chapter {
  title: string;
  kinds: Kind[];
}

export const CHAPTERS: Chapter[] = [
  {
    title: 'Workloads',
    kinds: [
      { title: 'Deployments', group: 'apps', resource: 'deployments' },
      { title: 'StatefulSets', group: 'apps', resource: 'statefulsets' },
      { title: 'DaemonSets', group: 'apps', resource: 'daemonsets' },
      { title: 'Jobs', group: 'batch', resource: 'jobs' },
      { title: 'CronJobs', group: 'batch', resource: 'cronjobs' },
    ],
  },
  { title: 'Pods', kinds: [{ title: 'Pods', group: '', resource: 'pods' }] },
  { title: 'Nodes', kinds: [{ title: 'Nodes', group: '', resource: 'nodes', everywhere: true }] },
  {
    title: 'Network',
    kinds: [
      { title: 'Services', group: '', resource: 'services' },
      { title: 'Ingresses', group: 'networking.k8s.io', resource: 'ingresses' },
      { title: 'Routes', group: 'gateway.networking.k8s.io', resource: 'httproutes' },
      { title: 'Policies', group: 'networking.k8s.io', resource: 'networkpolicies' },
    ],
  },
  {
    title: 'Storage',
    kinds: [
      { title: 'Claims', group: '', resource: 'persistentvolumeclaims' },
      { title: 'Volumes', group: '', resource: 'persistentvolumes', everywhere: true },
      { title: 'Classes', group: 'storage.k8s.io', resource: 'storageclasses', everywhere: true },
    ],
  },
  {
    title: 'Configuration',
    kinds: [
      { title: 'ConfigMaps', group: '', resource: 'configmaps' },
      { title: 'Secrets', group: '', resource: 'secrets' },
      { title: 'Service accounts', group: '', resource: 'serviceaccounts' },
    ],
  },
  { title: 'Events', kinds: [{ title: 'Events', group: '', resource: 'events' }] },
];

export function linkOf({ group, resource, everywhere }: Kind, ns: string): string {
  return `#${pathOf({ group, resource, ns: everywhere ? '' : ns })}`;
}

export function chapterOf(place: Pick<Place, 'group' | 'resource'> | undefined): Chapter | undefined {
  return CHAPTERS.find(({ kinds }) => kinds.some(({ group, resource }) => group === place?.group && resource === place.resource));
}

/** The namespaces there are; who may not know them writes the name. */
export function Spaces({ ns, choose, onlyOne }: { ns: string; choose: (ns: string) => void; onlyOne?: boolean }): JSX.Element {
  const feed = useFeed('/api/v1/namespaces');
  const names = [...(feed?.rows.values() ?? [])].map((row) => row.object.metadata.name).sort();
  return (
    <label>
      <span>Namespace</span>
      {feed?.refusal ? (
        <input data-key="n" value={ns} placeholder="all" onChange={(event) => choose(event.currentTarget.value.trim())} />
      ) : (
        <select data-key="n" value={ns} onChange={(event) => choose(event.currentTarget.value)}>
          {onlyOne ? null : <option value="">all</option>}
          {names.includes(ns) || !ns ? null : <option>{ns}</option>}
          {names.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      )}
    </label>
  );
}

export function Filter({ hint, value, set }: { hint: string; value: string; set: (value: string) => void }): JSX.Element {
  return (
    <input
      type="search"
      placeholder={hint}
      aria-label="Filter the list"
      data-key="/"
      autocapitalize="off"
      value={value}
      onInput={(event) => set(event.currentTarget.value)}
    />
  );
}

export function ListPage({ route, place }: { route: Route; place: Place }): JSX.Element {
  const chapter = chapterOf(place);
  const path = pathOf(place);
  const feed = useFeed(needsWholeObjects(place) ? `${path}?includeObject=Object` : path);
  const [filter, setFilter] = useState(decodeURIComponent(route.view));
  const keepFilter = (text: string) => {
    setFilter(text);
    history.replaceState(null, '', `#${route.path}?${encodeURIComponent(text)}`);
  };
  const kind = chapter?.kinds.find(({ group, resource }) => group === place.group && resource === place.resource);
  const everywhere = kind?.everywhere ?? resources.value.some((each) => fullName(each) === fullName(place) && !each.namespaced);
  const current = useSpace(everywhere ? undefined : place.ns);
  const choose = (ns: string) => {
    space.set(ns);
    go(pathOf({ ...place, ns }));
  };
  return (
    <>
      <h1>
        {kind?.title ?? place.resource} <small>{feed?.loaded ? feed.rows.size : ''}</small>
      </h1>
      {chapter ? <Tabs chapter={chapter} current={place.resource} ns={current} /> : null}
      {kind?.resource === 'persistentvolumes' ? <Operations /> : null}
      <div class="tools">
        {everywhere ? null : <Spaces ns={place.ns} choose={choose} />}
        <Filter hint="Filter: text, label=value" value={filter} set={keepFilter} />
      </div>
      {feed?.rows.size || feed?.loaded ? null : <Missing feed={feed} />}
      {feed && (feed.loaded || feed.rows.size) ? (
        <Grid key={path} feed={feed} place={place} filter={filter} label={kind?.title ?? place.resource} />
      ) : null}
    </>
  );
}

/** A list of a namespace makes it the one that other lists begin with. */
export function useSpace(ns: string | undefined): string {
  useEffect(() => space.set(ns ?? space.value), [ns]);
  return use(space);
}

/** The tabs of Storage that appear once a volume has the annotation `mark`, if any. `reasons` selects their findings. */
export const VOLUME_PAGES = new Map([
  ['/backups', { title: 'Backups', mark: 'mk.io/last-backup', reasons: /Backup|Restore/, List: Backups }],
  ['/mirrors', { title: 'Mirrored volumes', mark: 'mk.io/mirror', reasons: /^Mirror/, List: Mirrors }],
  ['/trash', { title: 'Trash', mark: '', reasons: /Trash/, List: DeletedVolumes }],
]);

function Tabs({ chapter, current, ns }: { chapter: Chapter; current: string; ns: string }): JSX.Element | null {
  const tabs = chapter.kinds.map((kind) => ({ title: kind.title, link: linkOf(kind, ns), on: kind.resource === current }));
  if (chapter.title === 'Network') tabs.unshift({ title: 'Picture', link: '#/network', on: current === '' });
  const volumes = objects(useFeed(chapter.title === 'Storage' ? '/api/v1/persistentvolumes' : undefined));
  const hasBackups = usePolled(chapter.title === 'Storage' ? 'backups' : undefined, Infinity, backupSummary).value?.items.length;
  for (const [path, { title, mark }] of chapter.title === 'Storage' ? VOLUME_PAGES : []) {
    const isUsed = !mark || (hasBackups && path === '/backups') || volumes.some(({ metadata }) => metadata.annotations?.[mark]);
    if (isUsed || current === path) tabs.push({ title, link: `#${path}`, on: current === path });
  }
  if (tabs.length < 2) return null;
  return (
    <nav class="tabs" aria-label={chapter.title}>
      {tabs.map(({ title, link, on }) => (
        <a key={title} href={link} aria-current={on ? 'page' : undefined}>
          {title}
        </a>
      ))}
    </nav>
  );
}

export function NetworkPage(): JSX.Element {
  const ns = use(space);
  return (
    <>
      <h1>Network</h1>
      <Tabs chapter={CHAPTERS.find(({ title }) => title === 'Network')!} current="" ns={ns} />
      <div class="tools">
        <Spaces ns={ns} choose={(next) => space.set(next)} />
      </div>
      <Network ns={ns} key={ns} />
    </>
  );
}

export function VolumePage({ path }: { path: string }): JSX.Element {
  const { title, mark, reasons, List } = VOLUME_PAGES.get(path)!;
  const feed = useFeed('/api/v1/persistentvolumes');
  const { report, error } = useReport(feed?.version || 1, '');
  return (
    <>
      <h1>{title}</h1>
      <Tabs chapter={CHAPTERS.find((each) => each.title === 'Storage')!} current={path} ns={use(space)} />
      {error ? <Problem error={error} /> : null}
      <Findings findings={report?.findings.filter(({ reason }) => reasons.test(reason))} />
      {!mark || (feed?.loaded && report) ? <List volumes={report?.volumes ?? []} /> : <Missing feed={feed} />}
    </>
  );
}

/** All that can be listed, custom resources first: nothing else leads to them. */
export function Everything(): JSX.Element {
  const [error, setError] = useState<unknown>();
  const ns = use(space);
  useEffect(() => void discover().catch(setError), []);
  const listed = use(resources).filter(({ verbs }) => verbs.includes('list'));
  const isBuiltIn = (group: string) => !group.includes('.') || group.endsWith('.k8s.io');
  const groups = [...new Set(listed.map(({ group }) => group))].sort(
    (one, other) => Number(isBuiltIn(one)) - Number(isBuiltIn(other)),
  );
  return (
    <>
      <h1>Everything</h1>
      {error ? <Problem error={error} /> : null}
      {groups.map((group) => (
        <Section title={group || 'core'} key={group}>
          <ul class="index">
            {listed
              .filter((each) => each.group === group)
              .map((each) => (
                <li key={each.resource}>
                  <a data-row href={`#${pathOf({ ...each, ns: each.namespaced ? ns : '' })}`}>
                    {each.kind}
                  </a>
                </li>
              ))}
          </ul>
        </Section>
      ))}
    </>
  );
}
