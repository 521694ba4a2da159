// Claims, volumes and their classes.

import type { JSX } from 'preact';
import { get } from '../api';
import { ago, chips, Facts, joined, KindView, link, Meter, pairs } from '../facts';
import { objects, Thing, useObjects } from '../feed';
import { useReport } from '../findings';
import { Related } from '../grid';
import { keyOf, useVolumeUsage } from '../metrics';
import { Operations } from '../operations';
import { Missing, Section, State, Unavailable } from '../parts';
import { usePolled } from '../poll';
import { ClaimBackups } from '../recovery';
import { pathOf } from '../route';
import { deletionText, useVolumeOf } from '../safety';
import { claimLink, copiesOf } from '../volumes';
import { bytes } from '../words';
import { uses } from './pod';

/** Without `users`, the volume's own node is asked. The user may lack the right to read the volume. */
function Data({ claim, volume, users, ns = '' }: { claim?: string; volume?: Thing; users?: string[]; ns?: string }): JSX.Element {
  const { report } = useReport(volume?.metadata.resourceVersion, ns);
  const known = report?.volumes.find((each) => each.volume === volume?.metadata.name);
  const nodes = users ?? (known?.node ? [known.node] : known ? 'all' : []);
  const { value, error } = useVolumeUsage(claim ? nodes : []);
  const usage = value?.get(claim ?? '');
  // The node walks the volume's files for this.
  const path = claim && nodes !== 'all' && nodes[0] ? `/api/v1/nodes/${nodes[0]}/proxy/claimUsage/${claim}` : undefined;
  const own = usePolled(path, 120, (signal) => get<{ usedBytes: number }>(path!, undefined, signal)).value;
  const [first, second] = known ? copiesOf(known) : [];
  return (
    <Section title="Data">
      <Facts
        facts={[
          ['Its files', own && bytes(own.usedBytes)],
          ['File system usage', usage ? <Meter {...usage} /> : value && 'measured only while a pod mounts it'],
          ['State', known && <State text={known.state} />],
          ['Node', link('v1', 'Node', known?.node)],
          ['Last backup', known && (ago(known.lastBackup) ?? 'none of this volume')],
          ['Not saved', known?.backup === 'OptedOut' ? 'opted out' : known?.notSavedReason],
          ['First replica', first],
          ['Second replica', second],
          ['If the claim is deleted', claim && deletionText(volume)],
        ]}
      />
      <Unavailable what="Usage" error={error} />
    </Section>
  );
}

export const claim: KindView = {
  facts: ({ spec, status }) => [
    ['Requested', spec.resources?.requests?.storage],
    ['Size', status?.capacity?.storage],
    ['Access modes', spec.accessModes?.join(', ')],
    ['Class', link('storage.k8s.io/v1', 'StorageClass', spec.storageClassName)],
    ['Volume', link('v1', 'PersistentVolume', spec.volumeName)],
  ],
  Sections({ object }) {
    const ns = object.metadata.namespace;
    const { volumeName } = object.spec;
    const pods = useObjects(pathOf({ resource: 'pods', ns }));
    const volume = useVolumeOf(object);
    const { 'mk.io/last-backup': newest, 'mk.io/not-saved': flaw } = volume?.metadata.annotations ?? {};
    const users = objects(pods).filter((pod) => uses(pod, object));
    const nodes = new Set<string>(users.filter(({ status }) => status?.phase === 'Running').map(({ spec }) => spec.nodeName));
    return (
      <>
        {volumeName ? <Data claim={keyOf(object.metadata)} volume={volume} users={[...nodes]} ns={ns} /> : null}
        <Section title="Used by" count={pods?.loaded ? users.length : undefined}>
          <Missing feed={pods} />
          {users.map(({ metadata, spec }) => (
            <p>{joined([link('v1', 'Pod', metadata.name, ns), link('v1', 'Node', spec.nodeName)], ' on ')}</p>
          ))}
        </Section>
        <ClaimBackups namespace={ns ?? ''} claim={object.metadata.name} newest={`${newest} ${flaw}`} />
        <Operations claim={object} />
      </>
    );
  },
};

export const volume: KindView = {
  facts(object) {
    const { spec, status } = object;
    return [
      ['Claim', spec.claimRef && claimLink({ claim: keyOf(spec.claimRef) })],
      ['Size', spec.capacity?.storage],
      ['Access modes', spec.accessModes?.join(', ')],
      ['Class', link('storage.k8s.io/v1', 'StorageClass', spec.storageClassName)],
      ['Reclaim policy', spec.persistentVolumeReclaimPolicy],
      ['Path', (spec.local ?? spec.hostPath)?.path],
      ['NFS', spec.nfs && `${spec.nfs.server}:${spec.nfs.path}`],
      ['CSI', spec.csi && `${spec.csi.driver}: ${spec.csi.volumeHandle}`],
      ['Message', status?.message],
    ];
  },
  Sections({ object }) {
    const bound = object.status?.phase === 'Bound' ? object.spec.claimRef : undefined;
    return <Data claim={bound && keyOf(bound)} volume={object} />;
  },
};

export const storageClass: KindView = {
  facts: (object) => [
    ['Provisioner', object.provisioner],
    ['Default', object.metadata.annotations?.['storageclass.kubernetes.io/is-default-class'] === 'true' ? 'yes' : 'no'],
    ['Reclaim policy', object.reclaimPolicy],
    ['Binding', object.volumeBindingMode],
    ['Expansion', object.allowVolumeExpansion ? 'allowed' : 'not allowed'],
    ['Parameters', chips(pairs(object.parameters))],
  ],
  Sections: ({ object }) => (
    <Related
      title="Claims"
      resource="persistentvolumeclaims"
      keep={({ spec }) => spec.storageClassName === object.metadata.name}
    />
  ),
};
