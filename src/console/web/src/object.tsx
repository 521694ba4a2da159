// The page of one object: details, events, logs, a terminal, YAML, and what can be done with it.

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { Actions } from './actions';
import { mayChange } from './api';
import { Details } from './details';
import { fullName } from './discovery';
import { objects, Row, Thing, useObjects } from './feed';
import { space } from './lists';
import { Logs } from './logs';
import { Missing, State } from './parts';
import { ClaimBackups } from './recovery';
import { pathOf, Place, Route } from './route';
import { labelQuery } from './selectors';
import { use } from './store';
import { Terminal } from './terminal';
import { Yaml } from './yaml';

const WORKLOADS = ['deployments.apps', 'statefulsets.apps', 'replicasets.apps', 'daemonsets.apps', 'jobs.batch'];

/** The logs of all pods of a workload. */
function WorkloadLogs({ ns, object }: { ns: string; object: Thing }): JSX.Element {
  const feed = useObjects(`/api/v1/namespaces/${ns}/pods?${labelQuery(object.spec.selector)}`);
  return feed?.loaded ? <Logs name={object.metadata.name} pods={objects(feed)} /> : <Missing feed={feed} />;
}

export function ObjectPage({ route, place }: { route: Route; place: Place }): JSX.Element {
  const feed = useObjects(`${pathOf({ ...place, name: '' })}?fieldSelector=${encodeURIComponent(`metadata.name=${place.name}`)}`);
  const row = feed ? [...feed.rows.values()][0] : undefined;
  const [last, setLast] = useState<Row>();
  if (row && row !== last) setLast(row);
  const object = (row ?? last)?.object;
  const [hasShell, setHasShell] = useState(false); // It keeps running behind the other tabs.
  if (route.view === 'terminal' && !hasShell) setHasShell(true);
  const allowed = use(mayChange);
  const isPod = place.resource === 'pods' && place.group === '';
  const hasLogs = isPod || (WORKLOADS.includes(fullName(place)) && object?.spec?.selector);
  const views = [
    ['', 'Overview', 'o'],
    ...(hasLogs ? [['logs', 'Logs', 'l']] : []),
    ...(isPod ? [['terminal', 'Terminal', 's']] : []),
    ['yaml', 'YAML', 'y'],
  ];
  const state = row?.cells[feed!.columns.findIndex(({ name }) => name === 'Status')];
  return (
    <>
      <p class="where">
        <a data-key="u" href={`#${pathOf({ ...place, ns: space.value && place.ns, name: '' })}`}>
          {place.resource}
        </a>
        {place.ns ? (
          <>
            {' '}
            in <a href={`#/api/v1/namespaces/${place.ns}`}>{place.ns}</a>
          </>
        ) : null}
      </p>
      <div class="title">
        <h1>
          {place.name} {state ? <State text={String(state)} /> : null}
          {feed?.loaded && !row ? <State text={last ? 'deleted' : 'not found'} /> : null}
        </h1>
        {row && allowed ? <Actions place={place} object={row.object} /> : null}
      </div>
      <nav class="tabs" aria-label="Parts of this page">
        {views.map(([view, title, key]) => (
          <a
            key={view}
            data-key={key}
            href={`#${route.path}${view ? `?${view}` : ''}`}
            aria-current={route.view === view ? 'page' : undefined}
          >
            {title}
          </a>
        ))}
      </nav>
      <Missing feed={feed} />
      {feed && row && route.view === '' ? <Details place={place} feed={feed} row={row} /> : null}
      {feed?.loaded && !row && fullName(place) === 'persistentvolumeclaims' ? (
        <ClaimBackups namespace={place.ns} claim={place.name} />
      ) : null}
      {object && route.view === 'yaml' ? <Yaml path={pathOf(place)} object={object} /> : null}
      {object && route.view === 'logs' ? (
        isPod ? (
          <Logs name={place.name} pods={[object]} />
        ) : (
          <WorkloadLogs ns={place.ns} object={object} />
        )
      ) : null}
      <div class="shell" hidden={route.view !== 'terminal'}>
        {object && hasShell ? <Terminal pod={object} /> : null}
      </div>
    </>
  );
}
