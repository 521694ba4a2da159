// VolumeOperations: the moves, conversions, restores and undeletes of volumes.

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { get, mayChange } from './api';
import { type Change, Confirm } from './confirm';
import { ago, items, Table } from './facts';
import { objects, type Thing, useObjects } from './feed';
import { OPERATIONS } from './jobs';
import { Opens, Section, State, Unavailable } from './parts';
import { pathOf } from './route';
import { use } from './store';

const CANCELLABLE = ['Pending', 'Copying', 'Stopping', 'Verifying'];

/** A claim that a cancelled restore has created would stay without data. */
function Cancel({ name, uid, volumes }: { name: string; uid: string; volumes: Thing[] }): JSX.Element {
  const [deletes, setDeletes] = useState(false);
  const created = volumes.filter((each) => !each.uid); // No volume existed when the restore was planned.
  const requests: Change[] = [
    { method: 'DELETE', path: `${OPERATIONS}/${name}`, body: JSON.stringify({ preconditions: { uid } }) },
  ];
  for (const { namespace: ns, claim } of deletes ? created : [])
    requests.push({ method: 'DELETE', path: pathOf({ resource: 'persistentvolumeclaims', ns, name: claim }), body: '{}' });
  const check = async () => {
    const { phase = 'Pending' } = (await get<Thing>(`${OPERATIONS}/${name}`)).status ?? {};
    if (!CANCELLABLE.includes(phase)) throw new Error(`The operation is ${phase} now, so it cannot be cancelled.`);
  };
  return (
    <Confirm title={`Cancel the operation ${name}?`} verb="Cancel the operation" requests={requests} check={check}>
      {created.length ? (
        <label>
          <input type="checkbox" checked={deletes} onChange={() => setDeletes(!deletes)} /> Delete the claim{' '}
          {created.map(({ claim }) => claim).join(', ')}, which would stay without data
        </label>
      ) : null}
    </Confirm>
  );
}

function newestFirst(one: Thing, other: Thing): number {
  return other.metadata.creationTimestamp.localeCompare(one.metadata.creationTimestamp);
}

function involves({ spec = {}, status = {} }: Thing, { metadata: { namespace, name } }: Thing): boolean {
  return [spec, ...items(status.volumes)].some((each) => each.namespace === namespace && each.claim === name);
}

/** It shows nothing if there are none, or if the server does not serve the kind. */
export function Operations({ claim }: { claim?: Thing }): JSX.Element | null {
  const feed = useObjects(OPERATIONS);
  const allowed = use(mayChange);
  if (feed?.refusal && feed.refusal.status !== 404) return <Unavailable what="The list of operations" error={feed.refusal} />;
  const rows = objects(feed)
    .filter((operation) => !claim || involves(operation, claim))
    .sort(newestFirst)
    .map(({ metadata: { name, uid, creationTimestamp, deletionTimestamp }, spec = {}, status = {} }) => {
      const { phase = 'Pending', progress, message } = status;
      return [
        <a key="name" href={`#${OPERATIONS}/${name}`}>
          {name}
        </a>,
        spec.type,
        spec.namespace && `${spec.namespace}/${spec.claim || '*'}`,
        spec.node,
        <State key="phase" text={phase} />,
        progress,
        message,
        ago(creationTimestamp),
        allowed && !deletionTimestamp && CANCELLABLE.includes(phase) ? (
          <Opens key={uid} text="Cancel" tone="danger">
            <Cancel name={name} uid={uid} volumes={spec.type === 'Restore' && spec.toClaim ? items(status.volumes) : []} />
          </Opens>
        ) : undefined,
      ];
    });
  return rows.length ? (
    <Section title="Operations" count={rows.length}>
      <div class="bounded">
        <Table columns={['Name', 'Type', 'Claim', 'Node', 'Phase', 'Progress', 'Message', 'Created', 'Action']} rows={rows} />
      </div>
    </Section>
  ) : null;
}
