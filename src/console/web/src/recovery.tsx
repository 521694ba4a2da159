// Starting a backup, and bringing data back from a backup or from the trash. Nothing here replaces data.

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { mayChange, Refusal } from './api';
import { Confirm } from './confirm';
import { ago, Facts, items, link, Table } from './facts';
import type { Thing } from './feed';
import type { ClaimCopy, Destination, JobItem, JobResult } from './jobs';
import { backupSummary, readBackups, runJob, runOperation } from './jobs';
import { askNodes } from './metrics';
import { Action, Dialog, Opens, Problem, Section, State, Unavailable } from './parts';
import { usePolled } from './poll';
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
      {problems.length ? null : <p class={result.notes?.length ? '' : 'fine'}>{success}</p>}
      {problems.map((text) => (
        <Problem key={text} error={text} />
      ))}
      {result.notes?.map((text) => (
        <p key={text} class="busy">
          {text}
        </p>
      ))}
    </div>
  );
}

function newestBackup({ destination, time, madeElsewhere, failing }: Destination): JSX.Element {
  return (
    <div key={destination} class={failing || !(time || madeElsewhere) ? 'bad' : ''}>
      {madeElsewhere ? 'made by another server' : (ago(time) ?? 'none')} <small>in {destination}</small>
      {failing ? '; it has a problem, see the findings' : ''}
    </div>
  );
}

/** The server tells of a running backup, whoever has started it. */
export function BackupState(): JSX.Element {
  const [job, setJob] = useState<JobResult | 'started'>();
  const { value, error } = usePolled('backups', 3, backupSummary, job);
  const { items: places = [], running } = value ?? {};
  const start = () => {
    setJob('started');
    runJob('now', {}).then(setJob, ({ message }: Error) => setJob({ error: message }));
  };
  const progress = running?.totalBytes ? `, ${bytes(running.doneBytes)} of ${bytes(running.totalBytes)}` : '';
  const newest = places.length ? places.map(newestBackup) : <span class="busy">backups are off on this server</span>;
  const allowed = use(mayChange) && places.length > 0;
  return (
    <div class="job">
      <Facts facts={[['Last backup', value && newest]]} />
      <Unavailable what="The last backup" error={error} />
      {running || job === 'started' ? (
        <p class="busy" role="status">
          A backup is running: {running?.activity || 'it is starting'}
          {progress}
        </p>
      ) : allowed ? (
        <Opens text="Back up now">
          <Confirm title="Back up now?" verb="Back up" done={start}>
            <p>This saves the cluster and its data to each destination. Retention may then delete older backups.</p>
          </Confirm>
        </Opens>
      ) : null}
      {typeof job === 'object' ? <Outcome result={job} success={`Backup ${job.number} is saved.`} /> : null}
      {typeof job === 'object' && job.number && shortcomings(job).length ? <p>Backup {job.number} has the rest.</p> : null}
    </div>
  );
}

/** The request never asks to replace data, so the server refuses a name that a claim has. */
function ReturnDialog({ title, request, as, flaw }: { title: string; request: object; as: string; flaw?: string }): JSX.Element {
  const [name, setName] = useState(as);
  const [plan, setPlan] = useState<JobResult>();
  const [result, setResult] = useState<JobResult>();
  const [progress, setProgress] = useState('');
  const spec = { ...request, toClaim: name };
  const dryRun = () => runJob('plan-operation', spec).then(setPlan);
  const create = async () => setResult(await runOperation(spec, setProgress).finally(() => setProgress('')));
  const rename = (event: Event) => {
    setName((event.target as HTMLInputElement).value);
    setPlan(undefined);
  };
  const action = plan?.items ? (
    <Action text="Create the claim" tone="primary" run={create} />
  ) : (
    <Action text="Dry run" disabled={!name} run={dryRun} />
  );
  const opens = link('v1', 'PersistentVolumeClaim', name, plan?.items?.[0]?.namespace, `Open ${name}`);
  return (
    <Dialog title={title} actions={result ? opens : action}>
      {flaw ? <Problem error={flaw} /> : null}
      <label class="tools">
        <span>Name of the new claim</span>
        <input
          value={name}
          disabled={Boolean(result || progress)}
          onInput={rename}
          onKeyDown={({ key }) => key === 'Enter' && dryRun().catch(({ message }: Error) => setPlan({ error: message }))}
        />
      </label>
      {plan?.items?.map((item) => (
        <p key={subjectOf(item)}>
          This creates the claim {subjectOf(item)} on node {item.node}, with {bytes(item.bytes ?? 0)} from {ago(item.time)}.
        </p>
      ))}
      {plan && !result ? <Outcome result={plan} success="No existing claim changes." /> : null}
      {result ? <Outcome result={result} success="The data is back." /> : null}
      <p role="status">{progress}</p>
    </Dialog>
  );
}

/** `newest` changes with the claim's last backup, so a new one reads the list again. */
export function ClaimBackups({ namespace, claim, newest }: { namespace: string; claim: string; newest?: string }): JSX.Element {
  const allowed = use(mayChange);
  const read = () => readBackups<ClaimCopy>({ verb: 'history', namespace, claim });
  const { value, error } = usePolled(`${namespace}/${claim}`, 300, read, newest);
  const isNone = error instanceof Refusal && error.status === 404;
  const rows = [...(value ?? [])]
    .sort((one, other) => other.number - one.number)
    .map(({ number, time, bytes: size = 0, state, why }) => [
      number,
      ago(time),
      bytes(size),
      <State key="state" text={state} />,
      why,
      allowed && time ? (
        <Opens key={number} text="Restore">
          <ReturnDialog
            title={`Restore backup ${number} of ${claim}`}
            request={{ type: 'Restore', namespace, claim, number }}
            as={`${claim}-backup-${number}`}
            flaw={state === 'consistent' ? undefined : `This copy is ${state}: ${why}`}
          />
        </Opens>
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
      {isNone ? <p class="busy">{error.message}</p> : <Unavailable what="The list of backups" error={error} />}
    </Section>
  );
}

async function readTrash(signal: AbortSignal): Promise<{ entries: Thing[]; silent: string[] }> {
  const entries: Thing[] = [];
  const silent = await askNodes('all', 'mk-trash', signal, (list, node) => {
    entries.push(...items(list.items).map((entry) => ({ ...entry, node })));
  });
  return { silent, entries: entries.sort((one, other) => String(other.time).localeCompare(String(one.time))) };
}

/** A node describes its entries itself, so the dry run shows what the server will do. */
export function DeletedVolumes(): JSX.Element {
  const allowed = use(mayChange);
  const { value, error } = usePolled('trash', 20, readTrash);
  const rows = (value?.entries ?? []).map((entry) => [
    entry.claim && `${entry.namespace}/${entry.claim}`,
    link('v1', 'Node', entry.node),
    bytes(Number(entry.bytes ?? 0)),
    ago(String(entry.time)),
    `${entry.reason}${entry.outdated ? ', outdated replica' : ''}`,
    allowed && entry.claim ? (
      <Opens key={entry.id} text="Undelete">
        <ReturnDialog
          title={`Undelete ${entry.namespace}/${entry.claim}`}
          request={{ type: 'Undelete', trashEntry: entry.id }}
          as={entry.claim}
        />
      </Opens>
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
    </>
  );
}
