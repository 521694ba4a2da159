// The present usage of pods, nodes and volumes.

import { get, Refusal } from './api';
import { fullName } from './discovery';
import { items } from './facts';
import { Thing } from './feed';
import { inParallel, Polled, usePolled } from './poll';
import { pathOf, Place } from './route';
import { bytes, cores, percent, quantity } from './words';

export interface Reading {
  amount: number;
  text: string;
  share?: number; // of the limit, if there is one
}

export type Compute = 'cpu' | 'memory';

export function computeText(name: Compute, amount: number): string {
  return name === 'cpu' ? cores(amount) : bytes(amount);
}

export function keyOf({ namespace = '', name }: { namespace?: string; name: string }): string {
  return `${namespace}/${name}`;
}

/** PodMetrics or NodeMetrics by keyOf(). */
export function useMetrics(resource: 'pods' | 'nodes' | undefined, ns = '', query = ''): Polled<Map<string, Thing>> {
  const path = resource && `${pathOf({ group: 'metrics.k8s.io', version: 'v1beta1', resource, ns })}?${query}`;
  return usePolled(path, 5, async (signal) => {
    const list = await get<Thing>(path!, undefined, signal);
    return new Map(items(list.items).map((each) => [keyOf(each.metadata), each]));
  });
}

const NODE_TIMEOUT = 10_000; // milliseconds

/** Gives `take` each node's answer at `path`. Returns the nodes that have none, which hold up no other. */
export async function askNodes(
  nodes: string[] | 'all',
  path: string,
  signal: AbortSignal,
  take: (answer: Thing, node: string) => void,
): Promise<string[]> {
  const all = nodes === 'all' ? items((await get<Thing>('/api/v1/nodes', undefined, signal)).items) : [];
  const silent = all.filter((node) => !isReady(node)).map(({ metadata }) => metadata.name);
  await inParallel(nodes === 'all' ? all.filter(isReady).map(({ metadata }) => metadata.name) : nodes, async (node) => {
    try {
      const limited = AbortSignal.any([signal, AbortSignal.timeout(NODE_TIMEOUT)]);
      take(await get<Thing>(`/api/v1/nodes/${node}/proxy/${path}`, undefined, limited), node);
    } catch (error) {
      if (error instanceof Refusal && error.status === 403) throw error;
      silent.push(node);
    }
  });
  return silent;
}

export function isReady({ status }: Thing): boolean {
  return items(status?.conditions).some((each) => each.type === 'Ready' && each.status === 'True');
}

/** A kubelet measures the volume's whole file system, which a local-path volume shares. The share is that of `df`. */
function volumeReading({ usedBytes = 0, availableBytes }: Thing): Reading {
  const share = availableBytes ? Math.ceil((100 * usedBytes) / (usedBytes + availableBytes)) / 100 : 1;
  return { amount: share, share, text: `${percent(share)}, ${availableBytes ? `${bytes(availableBytes)} free` : 'full'}` };
}

/** By keyOf() of the claim. A kubelet measures the volumes that its pods have mounted. */
export function useVolumeUsage(nodes: string[] | 'all' | undefined): Polled<Map<string, Reading>> {
  return usePolled(nodes && JSON.stringify(nodes), 20, async (signal) => {
    const usage = new Map<string, Reading>();
    await askNodes(nodes!, 'stats/summary', signal, ({ pods }) => {
      for (const volume of items(pods).flatMap((pod) => items(pod.volume)))
        if (volume.pvcRef && volume.availableBytes !== undefined) usage.set(keyOf(volume.pvcRef), volumeReading(volume));
    });
    return usage;
  });
}

export interface UsageColumn {
  name: string;
  read: (object: Thing) => Reading | undefined;
}

function computeReading(name: Compute, metrics: Thing | undefined, object: Thing): Reading | undefined {
  if (!metrics) return undefined;
  const amount = items(metrics.containers ?? [metrics]).reduce((sum, { usage }) => sum + quantity(usage?.[name]), 0);
  const allocatable = quantity(object.status?.allocatable?.[name]);
  const text = computeText(name, amount);
  return allocatable
    ? { amount, text: `${text} (${percent(amount / allocatable)})`, share: amount / allocatable }
    : { amount, text };
}

/** The usage columns of these lists read more than the metadata. */
export function needsWholeObjects(place: Place): boolean {
  return ['nodes', 'persistentvolumes'].includes(fullName(place));
}

/** The columns that a list has beside the server's. `value` changes with each measurement. */
export function useUsageColumns(place: Place): Polled<unknown> & { columns: UsageColumn[] } {
  const name = fullName(place);
  const isStorage = name === 'persistentvolumeclaims' || name === 'persistentvolumes';
  const metrics = useMetrics(name === 'pods' || name === 'nodes' ? name : undefined, place.ns);
  const volumes = useVolumeUsage(isStorage ? 'all' : undefined);
  if (isStorage) {
    // A released volume still names its claim, and a new claim may have that name.
    const read = ({ metadata, spec, status }: Thing) =>
      volumes.value?.get(keyOf((status?.phase === 'Bound' && spec.claimRef) || metadata));
    return { ...volumes, columns: [{ name: 'File system usage', read }] };
  }
  const reader = (of: Compute) => (object: Thing) => computeReading(of, metrics.value?.get(keyOf(object.metadata)), object);
  return {
    ...metrics,
    columns: [
      { name: 'CPU', read: reader('cpu') },
      { name: 'Memory', read: reader('memory') },
    ],
  };
}
