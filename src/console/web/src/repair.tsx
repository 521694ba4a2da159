// Applies the repair of a finding with the user's own permissions, after the server's dry run.

import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ask, get } from './api';
import { items } from './facts';
import type { Thing } from './feed';
import { Action, Dialog, Problem } from './parts';
import { Changes, readable, YAML } from './yaml';

export interface RepairRequest {
  method: 'PATCH' | 'DELETE';
  path: string;
  body: string;
}

const JSON_PATCH = 'application/json-patch+json';

async function preview({ method, path, body }: RepairRequest): Promise<JSX.Element> {
  if (method === 'DELETE') {
    const names = items((await get<Thing>(path)).items).map(({ metadata }) => metadata.name);
    return <p>{names.length ? `This deletes the pod ${names.join(', ')}.` : 'The pod has already been replaced.'}</p>;
  }
  const before = readable(await ask(path, { accept: YAML }));
  const after = readable(await ask(`${path}?dryRun=All`, { method, type: JSON_PATCH, accept: YAML, body }));
  return <Changes before={before} after={after} />;
}

/** Each patch tests the object's uid and its old value, so the server refuses an outdated one. */
async function apply(requests: RepairRequest[]): Promise<void> {
  for (const { method, path, body } of requests) await ask(path, method === 'PATCH' ? { method, type: JSON_PATCH, body } : { method });
}

function RepairDialog({ requests, effect, close }: { requests: RepairRequest[]; effect: string; close: () => void }): JSX.Element {
  const [shown, setShown] = useState<{ previews?: JSX.Element[]; error?: unknown }>({});
  useEffect(() => {
    Promise.all(requests.map(preview)).then(
      (previews) => setShown({ previews }),
      (error: unknown) => setShown({ error }),
    );
  }, [requests]);
  return (
    <Dialog title={`The repair ${effect}`} close={close}>
      {shown.error ? <Problem error={shown.error} /> : (shown.previews ?? <p class="none">Loading</p>)}
      <div class="actions">
        <Action text="Apply the repair" tone="primary" disabled={!shown.previews} run={() => apply(requests).then(close)} />
        <button type="button" onClick={close}>
          Cancel
        </button>
      </div>
    </Dialog>
  );
}

/** The dialog keeps the requests that it has shown, also if a later examination has others. */
export function Repair({ requests, effect }: { requests: RepairRequest[]; effect: string }): JSX.Element {
  const [chosen, setChosen] = useState<{ requests: RepairRequest[]; effect: string }>();
  return (
    <>
      <button type="button" onClick={() => setChosen({ requests, effect })}>
        Dry run
      </button>
      {chosen ? <RepairDialog {...chosen} close={() => setChosen(undefined)} /> : null}
    </>
  );
}
