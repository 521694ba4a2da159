// Starting a backup, and bringing data back from a backup or from the trash. Nothing here replaces data.

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { get, mayChange, Refusal } from './api';
import { ago, items, link, Table } from './facts';
import type { Thing } from './feed';
import { claimHistory, type JobItem, type JobResult, runJob, runOperation } from './jobs';
import { Action, Dialog, Problem, Section, State, Unavailable } from './parts';
import { inParallel, usePolled } from './poll';
import { use } from './store';
import { bytes } from './words';

function subjectOf({ namespace, claim, node }: JobItem): string {
  return claim ? `${namespace}/${claim}` : `the images of ${node}`;
}

/** All that keeps the result from being a plain success. */
function shortcomings(result: JobResult): string[] {
  const ofItems = (result.items ?? []).flatMap((item) =>
    [
      item.error,
      item.skipped,
      item.inconsistency && `not consistent: ${item.inconsistency}`,
      item.lostCount && `${item.lostCount} files are lost`,
    ]
      .filter(Boolean)
      .map((text) => `${subjectOf(item)}: ${text}`),
  );
  const omitted = (result.omitted ?? [])
    .filter(({ kind }) => kind === 'NotIncluded')
    .map((each) => `${subjectOf(each)} is not saved: ${each.reason}`);
  const others = (result.destinations ?? []).flatMap(shortcomings);
  return [...new Set([...(result.error ? [result.error] : []), ...ofItems, ...omitted, ...others])];
}

function Outcome({ result, success }: { result: JobResult; success: string }): JSX.Element {
  const problems = shortcomings(result);
  return (
    <div role="status">
      {problems.length ? null : <p class="fine">{success}</p>}
      {problems.map((text) => (
        <Problem key={text} error={text} />
      ))}
      {result.notes?.map((text) => (
        <p key={text} class="why">
          {text}
        </p>
      ))}
    </div>
  );
}

export function BackUpNow({ done }: { done?: () => void }): JSX.Element | null {
  const [activity, setActivity] = useState<string>();
  const [result, setResult] = useState<JobResult>();
  const run = async () => {
    setResult(undefined);
    setResult(await runJob('now', {}, setActivity).finally(() => setActivity(undefined)));
    done?.();
  };
  if (!use(mayChange)) return null;
  return (
    <div class="job">
      <div class="actions">
        <Action text="Back up now" run={run} />
        {activity === undefined ? null : <span class="why">Saving {activity}</span>}
      </div>
      {result ? <Outcome result={result} success={`Backup ${result.number} is saved.`} /> : null}
    </div>
  );
}

interface ReturnProps {
  title: string;
  type: 'Restore' | 'Undelete';
  request: object;
  namespace: string;
  suggestedName: string;
  close: () => void;
}

/** The request never asks to replace data, so the server refuses a name that a claim has. */
function ReturnDialog({ title, type, request, namespace, suggestedName, close }: ReturnProps): JSX.Element {
  const [name, setName] = useState(suggestedName);
  const [plan, setPlan] = useState<JobResult>();
  const [result, setResult] = useState<JobResult>();
  const spec = { ...request, type, toClaim: name };
  const dryRun = () => runJob('plan-operation', spec, () => undefined).then(setPlan);
  const rename = (event: Event) => {
    setName((event.target as HTMLInputElement).value);
    setPlan(undefined);
  };
  return (
    <Dialog title={title} close={close}>
      <label class="tools">
        <span>Name of the new claim</span>
        <input value={name} disabled={Boolean(result)} onInput={rename} />
      </label>
      {plan?.items?.map((item) => (
        <p key={subjectOf(item)}>
          This creates the claim {subjectOf(item)} on node {item.node}, with {bytes(item.bytes ?? 0)} from {ago(item.time)}.
        </p>
      ))}
      {plan && !result ? <Outcome result={plan} success="No existing claim changes." /> : null}
      {result ? <Outcome result={result} success="The data is back." /> : null}
      <div class="actions">
        {result ? link('v1', 'PersistentVolumeClaim', name, namespace, `Open ${name}`) : null}
        {result || plan ? null : <Action text="Dry run" disabled={!name} run={dryRun} />}
        {plan && !result ? <Action text="Create the claim" tone="primary" run={() => runOperation(spec).then(setResult)} /> : null}
        <button type="button" onClick={close}>
          Close
        </button>
      </div>
    </Dialog>
  );
}

function ReturnButton({ text, ...dialog }: Omit<ReturnProps, 'close'> & { text: string }): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button type="button" onClick={() => setOpen(true)}>
        {text}
      </button>
      {isOpen ? <ReturnDialog {...dialog} close={() => setOpen(false)} /> : null}
    </>
  );
}

/** `newest` is the time of the claim's last backup, so a new one reads the list again. */
export function ClaimBackups({ namespace, claim, newest }: { namespace: string; claim: string; newest: string }): JSX.Element {
  const allowed = use(mayChange);
  const { value, error } = usePolled(`${namespace}/${claim} ${newest}`, 3600, () => claimHistory(namespace, claim));
  const rows = [...(value ?? [])]
    .sort((one, other) => other.number - one.number)
    .map(({ number, time, bytes: size = 0, state, why }) => [
      number,
      ago(time),
      bytes(size),
      <State key="state" text={state} />,
      why,
      allowed && time ? (
        <ReturnButton
          key={number}
          text="Restore"
          title={`Restore backup ${number} beside ${claim}`}
          type="Restore"
          request={{ namespace, claim, number }}
          namespace={namespace}
          suggestedName={`${claim}-backup-${number}`}
        />
      ) : undefined,
    ]);
  return (
    <Section title="Backups" count={value?.length}>
      {value ? (
        <div class="bounded">
          <Table columns={['Number', 'Data of', 'Size', 'State', 'Note', 'Action']} rows={rows} />
        </div>
      ) : null}
      {value || error ? null : <p class="none">Loading</p>}
      <Unavailable what="The list of backups" error={error} />
    </Section>
  );
}

interface Trash {
  entries: Thing[];
  silent: string[]; // nodes
}

async function readTrash(signal: AbortSignal): Promise<Trash> {
  const out: Trash = { entries: [], silent: [] };
  const nodes = items((await get<Thing>('/api/v1/nodes', undefined, signal)).items).map(({ metadata }) => metadata.name);
  await inParallel(nodes, async (node) => {
    try {
      const limited = AbortSignal.any([signal, AbortSignal.timeout(10_000)]);
      const list = await get<Thing>(`/api/v1/nodes/${node}/proxy/mk-trash`, undefined, limited);
      out.entries.push(...items(list.items).map((entry) => ({ ...entry, node })));
    } catch (error) {
      if (error instanceof Refusal && error.status === 403) throw error;
      out.silent.push(node);
    }
  });
  out.entries.sort((one, other) => String(other.time).localeCompare(String(one.time)));
  return out;
}

/** A node describes its entries itself, so the dry run shows what the server will do. */
export function DeletedVolumes(): JSX.Element {
  const allowed = use(mayChange);
  const { value, error } = usePolled('trash', 20, readTrash);
  const [chosen, setChosen] = useState<Thing>();
  const rows = (value?.entries ?? []).map((entry) => [
    entry.claim && `${entry.namespace}/${entry.claim}`,
    link('v1', 'Node', entry.node),
    bytes(Number(entry.bytes ?? 0)),
    ago(String(entry.time)),
    `${entry.reason}${entry.outdated ? ', outdated replica' : ''}`,
    allowed && entry.claim ? (
      <button key={entry.id} type="button" onClick={() => setChosen(entry)}>
        Undelete
      </button>
    ) : undefined,
  ]);
  return (
    <>
      {error ? <Problem error={error} /> : null}
      {value?.silent.length ? <Problem error={`These nodes have not listed their trash: ${value.silent.join(', ')}`} /> : null}
      {value ? (
        <section>
          <Table columns={['Claim', 'Node', 'Size', 'Since', 'Reason', 'Action']} rows={rows} />
        </section>
      ) : null}
      {chosen ? (
        <ReturnDialog
          title={`Undelete ${chosen.namespace}/${chosen.claim}`}
          type="Undelete"
          request={{ trashEntry: chosen.id }}
          namespace={String(chosen.namespace)}
          suggestedName={String(chosen.claim)}
          close={() => setChosen(undefined)}
        />
      ) : null}
    </>
  );
}
