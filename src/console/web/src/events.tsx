// Events, newest first and with whole messages.

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { Feed, objects, Thing, useObjects } from './feed';
import { Filter, Spaces, useSpace } from './lists';
import { Age, Missing, usePaged } from './parts';
import { go, linkTo, pathOf, Place } from './route';
import { matcher } from './selectors';

function lastSeen(event: Thing): string {
  return event.series?.lastObservedTime ?? event.lastTimestamp ?? event.eventTime ?? event.metadata.creationTimestamp;
}

/** Times have whole seconds, so the order of writing decides within one. */
function newestFirst(one: Thing, other: Thing): number {
  return (
    Date.parse(lastSeen(other)) - Date.parse(lastSeen(one)) ||
    Number(other.metadata.resourceVersion) - Number(one.metadata.resourceVersion)
  );
}

function subjectOf({ involvedObject: { kind, namespace, name } }: Thing): string {
  return `${kind} ${namespace ? `${namespace}/` : ''}${name}`;
}

interface ListProps {
  feed?: Feed;
  pageSize: number;
  withSubjects?: boolean;
  keep?: (event: Thing) => boolean;
  /** The text if `keep` leaves nothing. */
  none?: string;
}

export function EventList({ feed, pageSize, withSubjects, keep = () => true, none = 'Nothing matches the filter.' }: ListProps): JSX.Element {
  const [events, more] = usePaged(objects(feed).filter(keep).sort(newestFirst), pageSize);
  return (
    <>
      <Missing feed={feed} />
      {feed?.loaded && !events.length ? (
        <p class="none">{feed.rows.size ? none : 'None in the last hour.'}</p>
      ) : null}
      <ul class="events">
        {events.map((event) => {
          const { apiVersion = 'v1', kind, name, namespace } = event.involvedObject;
          const count = event.series?.count ?? event.count;
          return (
            <li class="event" key={event.metadata.uid}>
              <Age since={lastSeen(event)} />
              <span>
                <b class={event.type === 'Warning' ? 'busy' : ''}>{event.reason}</b>
                {count > 1 ? <small> ×{count}</small> : null}
              </span>
              <div>
                {withSubjects ? (
                  <a data-row href={linkTo(apiVersion, kind, name, namespace)}>
                    {subjectOf(event)}
                  </a>
                ) : null}
                <p>{event.message}</p>
              </div>
            </li>
          );
        })}
      </ul>
      {more}
    </>
  );
}

export function useEventsOf({ kind, metadata: { name, namespace, uid } }: Thing): Feed | undefined {
  // Events about a node have its name in place of its uid.
  const field = kind === 'Node' ? `involvedObject.kind=Node,involvedObject.name=${name}` : `involvedObject.uid=${uid}`;
  return useObjects(`${pathOf({ resource: 'events', ns: namespace })}?fieldSelector=${encodeURIComponent(field)}`);
}

export function EventsPage({ place: { ns } }: { place: Place }): JSX.Element {
  const feed = useObjects(pathOf({ resource: 'events', ns }));
  const [filter, setFilter] = useState('');
  const [onlyWarnings, setOnlyWarnings] = useState(false);
  useSpace(ns);
  const matches = matcher(filter);
  const keep = (event: Thing) =>
    (!onlyWarnings || event.type === 'Warning') && matches(`${subjectOf(event)} ${event.reason} ${event.message}`);
  return (
    <>
      <h1>
        Events <small>{feed?.loaded ? feed.rows.size : ''}</small>
      </h1>
      <div class="tools">
        <Spaces ns={ns} choose={(next) => go(pathOf({ resource: 'events', ns: next }))} />
        <Filter hint="Filter" value={filter} set={setFilter} />
        <label>
          <input type="checkbox" checked={onlyWarnings} onChange={() => setOnlyWarnings(!onlyWarnings)} /> Only warnings
        </label>
      </div>
      <section>
        <EventList feed={feed} pageSize={100} withSubjects keep={keep} />
      </section>
    </>
  );
}
