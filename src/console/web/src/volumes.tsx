// The backups and mirrors of volumes, as `mk volume list` has them.

import type { JSX } from 'preact';
import { ago, joined, link, Table } from './facts';
import { Volume } from './findings';
import { readBackups } from './jobs';
import { Section, State, Unavailable } from './parts';
import { usePolled } from './poll';
import { BackupState } from './recovery';

export function claimLink({ claim }: { claim: string }): JSX.Element | undefined {
  const [ns, name] = claim.split('/');
  return link('v1', 'PersistentVolumeClaim', name, ns, claim);
}

export function copiesOf({ copies = [] }: Volume): JSX.Element[] {
  const shown = copies.map(({ node, state, primary, outdatedSince, problem }) => (
    <>
      {link('v1', 'Node', node)} <State text={state} />{' '}
      <small>{joined([primary && 'in use', outdatedSince && <>last current {ago(outdatedSince)}</>, problem])}</small>
    </>
  ));
  return copies.length === 1 ? [...shown, <span class="bad">none</span>] : shown;
}

export function Backups({ volumes }: { volumes: Volume[] }): JSX.Element {
  const saved = usePolled('claims', 300, () =>
    readBackups<{ namespace: string; claim: string; time: string }>({ verb: 'claims' }),
  );
  const rows = [...volumes]
    .sort((one, other) => one.lastBackup.localeCompare(other.lastBackup))
    .map((each) => [
      claimLink(each),
      ago(each.lastBackup) ?? <span class="busy">none</span>,
      <State text={each.state} />,
      link('v1', 'Node', each.node),
      link('v1', 'PersistentVolume', each.volume),
      each.notSavedReason,
    ]);
  const others = saved.value
    ?.map(({ namespace, claim, time }) => ({ claim: `${namespace}/${claim}`, time }))
    .filter(({ claim }) => !volumes.some((each) => each.claim === claim))
    .map((each) => [claimLink(each), ago(each.time)]);
  return (
    <>
      <section>
        <BackupState />
        <Table columns={['Claim', 'Last backup', 'State', 'Node', 'Volume', 'Not saved']} rows={rows} />
      </section>
      <Section title="Saved claims without a volume" count={others?.length}>
        {others ? <Table columns={['Claim', 'Last backup']} rows={others} /> : null}
        <Unavailable what="The list of saved claims" error={saved.error} />
      </Section>
      <p class="none">The page of a claim lists its older backups, and restores them.</p>
    </>
  );
}

export function Mirrors({ volumes }: { volumes: Volume[] }): JSX.Element {
  const rows = volumes
    .filter(({ copies }) => copies)
    .map((each) => [claimLink(each), ...copiesOf(each), link('v1', 'PersistentVolume', each.volume)]);
  return (
    <section>
      <Table columns={['Claim', 'First replica', 'Second replica', 'Volume']} rows={rows} />
    </section>
  );
}
