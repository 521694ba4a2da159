// What protects the data of the site, and what deleting a claim does to it.

import type { JSX } from 'preact';
import { ago, Facts, joined, Table } from './facts';
import { objects, type Thing, useObjects } from './feed';
import type { Report, Volume } from './findings';
import { Section, Unavailable, usePaged } from './parts';
import { BackupState } from './recovery';
import { claimLink } from './volumes';

const isWhole = ({ copies = [] }: Volume) => copies.filter(({ state }) => state === 'Current').length === 2;

function protectionOf(volume: Volume): JSX.Element | string {
  if (volume.lastBackup) return <>at best its backup from {ago(volume.lastBackup)}</>;
  return isWhole(volume) ? 'a mirror, which also copies mistakes' : <span class="bad">nothing</span>;
}

export function DataSafety({ report: { volumes, unread } }: { report: Report }): JSX.Element {
  const claimed = volumes.filter(({ claim, state }) => claim && state !== 'Released');
  const saved = claimed.filter(({ backup }) => backup === 'Saved');
  const oldest = saved.map(({ lastBackup }) => lastBackup).sort()[0];
  const mirrors = claimed.filter(({ copies }) => copies);
  const whole = mirrors.filter(isWhole);
  const [unsaved, more] = usePaged(
    claimed.filter(({ backup }) => backup !== 'Saved'),
    5,
  );
  const rows = unsaved.map((volume) => [claimLink(volume), volume.notSavedReason ?? 'opted out', protectionOf(volume)]);
  const isUnread = unread.includes('volumes');
  return (
    <Section title="Data">
      <BackupState />
      <Facts
        facts={[
          [
            'Claims with a backup',
            !isUnread && joined([`${saved.length} of ${claimed.length}`, oldest && <>the oldest from {ago(oldest)}</>]),
          ],
          [
            'Mirrors with two current replicas',
            mirrors.length > 0 && (
              <a href="#/mirrors" class={whole.length < mirrors.length ? 'bad' : ''}>
                {whole.length} of {mirrors.length}
              </a>
            ),
          ],
        ]}
      />
      {rows.length ? <Table columns={['Claim that is not saved', 'Reason', 'Protected by']} rows={rows} /> : null}
      {more}
      <Unavailable what="The list of volumes" error={isUnread && 'you lack read permission'} />
    </Section>
  );
}

export function deletionText(volume: Thing | undefined): string {
  if (!volume) return 'Its volume cannot be read, so its data may be deleted with it.';
  const { annotations = {}, labels = {} } = volume.metadata;
  const retention = annotations['mk.io/trash-retention'];
  if (volume.spec.persistentVolumeReclaimPolicy === 'Retain') return 'The volume and its data stay, without a claim.';
  if (!(labels['mk.io/local-path-node'] || annotations['mk.io/mirror']) || /^0+[smhd]?$/.test(retention ?? ''))
    return 'Its data is deleted for good, and only a backup can bring it back.';
  const time = retention ?? 'as long as the setting volume-trash-retention of its node says (7 days by default)';
  return `Its data moves to the trash, and stays there for ${time}, unless the disk runs short of room.`;
}

/** The volume of a claim; undefined if it has none, or if the user may not read it. */
export function useVolumeOf({ spec: { volumeName } }: Thing): Thing | undefined {
  return objects(useObjects(volumeName ? `/api/v1/persistentvolumes?fieldSelector=metadata.name%3D${volumeName}` : undefined))[0];
}

export function ClaimDeletion({ claim }: { claim: Thing }): JSX.Element {
  const volume = useVolumeOf(claim);
  return <p>{claim.spec.volumeName ? deletionText(volume) : 'It has no volume yet, so no data is lost.'}</p>;
}
