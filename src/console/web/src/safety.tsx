// What protects the data of the site, and what deleting a claim does to it.

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { ago, Facts, joined, Table } from './facts';
import { objects, type Thing, useObjects } from './feed';
import { type Destination, destinations } from './jobs';
import { Section, Unavailable, usePaged } from './parts';
import { usePolled } from './poll';
import { BackUpNow } from './recovery';
import { claimLink, hasTwoCurrentCopies, isMirrored, lastBackup } from './volumes';

/** Why the newest backup lacks the volume; undefined if it has it. `places` is undefined if the user may not know. */
function whyNotSaved(volume: Thing, places: Destination[] | undefined): string | undefined {
  if (places?.length === 0) return 'backups are off';
  const time = lastBackup(volume);
  if (time && places?.every((each) => each.failing || !(each.time || each.madeElsewhere))) return 'the backups are missing or have a problem';
  return volume.metadata.annotations?.['mk.io/not-saved'] ?? (time ? undefined : 'no backup has been made of it');
}

function newestBackup({ destination, time, madeElsewhere, failing }: Destination): JSX.Element {
  return (
    <div key={destination} class={failing || !(time || madeElsewhere) ? 'bad' : ''}>
      {madeElsewhere ? 'made by another server' : (ago(time) ?? 'none')} <small>in {destination}</small>
      {failing ? '; it has a problem, see the findings' : ''}
    </div>
  );
}

export function DataSafety(): JSX.Element {
  const [made, setMade] = useState(0);
  const backups = usePolled(`backups ${made}`, 30, destinations);
  const feed = useObjects('/api/v1/persistentvolumes');
  const isOn = backups.value && backups.value.length > 0;
  const bound = objects(feed).filter(({ status }) => status?.phase === 'Bound');
  const saved = bound.filter((volume) => !whyNotSaved(volume, backups.value));
  const oldest = saved.map(lastBackup).sort()[0];
  const mirrors = bound.filter(isMirrored);
  const whole = mirrors.filter(hasTwoCurrentCopies);
  const [unsaved, more] = usePaged(
    bound.filter((volume) => whyNotSaved(volume, backups.value)),
    5,
  );
  const rows = unsaved.map((volume) => [
    claimLink(volume),
    whyNotSaved(volume, backups.value),
    hasTwoCurrentCopies(volume) ? 'a mirror, which also copies mistakes' : <span class="bad">nothing</span>,
  ]);
  return (
    <Section title="Data">
      <Facts
        facts={[
          ['Last backup', isOn === false ? <span class="busy">backups are off</span> : backups.value?.map(newestBackup)],
          [
            'Claims with a backup',
            feed?.loaded && joined([`${saved.length} of ${bound.length}`, oldest && <>the oldest from {ago(oldest)}</>]),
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
      {rows.length ? <Table columns={['Claim without a backup', 'Reason', 'Protected by']} rows={rows} /> : null}
      {more}
      <Unavailable what="The list of volumes" error={feed?.refusal} />
      {isOn || made > 0 ? <BackUpNow done={() => setMade(made + 1)} /> : null}
    </Section>
  );
}

export function deletionText(volume: Thing | undefined): string {
  if (!volume) return 'Its volume cannot be read, so its data may be deleted with it.';
  const { annotations = {}, labels = {} } = volume.metadata;
  const retention = annotations['mk.io/trash-retention'];
  if (volume.spec.persistentVolumeReclaimPolicy === 'Retain') return 'The volume and its data stay, without a claim.';
  if (!(labels['mk.io/local-path-node'] || isMirrored(volume)) || /^0+[smhd]?$/.test(retention ?? ''))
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
