// The dialog of an action: it shows the server's dry run of its requests, and then sends exactly those.

import type { ComponentChildren, JSX } from 'preact';
import { ask, get } from './api';
import { items } from './facts';
import type { Thing } from './feed';
import { Action, closeDialog, Dialog, Problem } from './parts';
import { usePolled } from './poll';
import { Changes, JSON_PATCH, readable, withoutStatus, YAML } from './yaml';

export interface Change {
  method: 'PATCH' | 'POST' | 'DELETE';
  path: string;
  body?: string;
  type?: string; // A patch is a JSON patch by default.
}

export function mergePatch(path: string, fields: object): [Change] {
  return [{ method: 'PATCH', path, type: 'application/merge-patch+json', body: JSON.stringify(fields) }];
}

export function send(
  { method, path, body, type = method === 'PATCH' ? JSON_PATCH : undefined }: Change,
  query = '',
): Promise<string> {
  const target = method === 'DELETE' ? path : `${path}?fieldManager=mk-console${query}`;
  return ask(target, { method, type, accept: YAML, body: body || undefined });
}

/** A deletion without a body is that of a repair, which selects pods. */
async function preview(change: Change): Promise<JSX.Element | null> {
  if (change.method === 'DELETE') {
    if (change.body) return null;
    const names = items((await get<Thing>(change.path)).items).map(({ metadata }) => metadata.name);
    return <p>{names.length ? `This deletes the pod ${names.join(', ')}.` : 'The pod has already been replaced.'}</p>;
  }
  const shown = (yaml: string) => withoutStatus(readable(yaml));
  const before = change.method === 'POST' ? '' : shown(await ask(change.path, { accept: YAML }));
  return <Changes before={before} after={shown(await send(change, '&dryRun=All'))} />;
}

interface Props {
  title: string;
  verb: string;
  requests?: Change[];
  refusal?: string;
  check?: () => Promise<void>; // It throws if the requests have become wrong.
  done?: () => void;
  children?: ComponentChildren;
}

export function Confirm({ title, verb, requests = [], refusal, check, done, children }: Props): JSX.Element {
  const shown = usePolled(refusal ? undefined : title, Infinity, () => Promise.all(requests.map(preview)));
  const error = refusal || shown.error;
  const run = async () => {
    await check?.();
    for (const each of requests) await send(each);
    closeDialog();
    done?.();
  };
  const tone = requests[0]?.method === 'DELETE' ? 'danger' : 'primary';
  return (
    <Dialog title={title} actions={<Action text={verb} tone={tone} disabled={!shown.value} run={run} />}>
      {children}
      {error ? <Problem error={error} /> : (shown.value ?? <p class="none">Loading</p>)}
    </Dialog>
  );
}
