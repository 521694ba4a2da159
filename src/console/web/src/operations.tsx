// VolumeOperations: the moves, conversions, restores and undeletes of volumes.

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { ask, mayChange } from './api';
import { ago, items, Table } from './facts';
import { objects, type Thing, useObjects } from './feed';
import { OPERATIONS } from './jobs';
import { Action, Dialog, Section, State, Unavailable } from './parts';
import { use } from './store';

const CANCELLABLE = ['Pending', 'Copying', 'Stopping', 'Verifying'];

function Cancel({ name, uid }: { name: string; uid: string }): JSX.Element {
  const [asks, setAsks] = useState(false);
  const close = () => setAsks(false);
  const cancel = () => ask(`${OPERATIONS}/${name}`, { method: 'DELETE', body: JSON.stringify({ preconditions: { uid } }) });
  return (
    <>
      <button type="button" class="danger" onClick={() => setAsks(true)}>
        Cancel
      </button>
      {asks ? (
        <Dialog title={`Cancel the operation ${name}?`} close={close}>
          <div class="actions">
            <button type="button" onClick={close}>
              Let it continue
            </button>
            <Action text="Cancel the operation" tone="danger" run={() => cancel().then(close)} />
          </div>
        </Dialog>
      ) : null}
    </>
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
        allowed && !deletionTimestamp && CANCELLABLE.includes(phase) ? <Cancel key={uid} name={name} uid={uid} /> : undefined,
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
