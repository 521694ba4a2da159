// What a node uses, as plots of the last hours: from a Prometheus where there is one, else from the node itself, which remembers
// them since somebody first looked. A user without nodes/proxy gets processor and memory from the metrics API.

import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ask, get, pause, Refusal } from './api';
import { Facts, Meter } from './facts';
import { Thing } from './feed';
import { Status, useLastReport } from './findings';
import { Section, Unavailable } from './parts';
import { Plot, Series } from './plot';
import { bytes, percent, quantity } from './words';

const EVERY = 15; // seconds between two looks
const HOURS = 3;

interface Measure {
  title: string;
  /** Of Kubernetes' nodes, all under the cgroup "/". */
  metric: string;
  grows: boolean; // a counter, of which the speed counts
  limit?: string; // another metric
  write: (value: number) => string;
}

const MEASURES: Measure[] = [
  { title: 'Processor', metric: 'container_cpu_usage_seconds_total', grows: true, limit: 'machine_cpu_cores', write: percent },
  { title: 'Memory', metric: 'container_memory_working_set_bytes', grows: false, limit: 'machine_memory_bytes', write: percent },
  { title: 'Disk used', metric: 'container_fs_usage_bytes', grows: false, write: bytes },
  { title: 'Disk writes', metric: 'container_fs_writes_bytes_total', grows: true, write: (value) => `${bytes(value)}/s` },
];

const samples = new Map<string, Map<string, Series>>(); // by node and metric

/** The node's own values among those of all its containers. */
function valuesOf(text: string): Map<string, number> {
  const out = new Map<string, number>();
  for (const line of text.split('\n')) {
    const found = /^(?:(container_\w+)\{(?:[^}]*,)?id="\/"[^}]*\}|(machine_\w+)(?:\{\})?) (\S+)/.exec(line);
    const name = found?.[1] ?? found?.[2];
    if (name) out.set(name, (out.get(name) ?? 0) + Number(found![3]));
  }
  return out;
}

/** Processor and memory under cAdvisor's names. The metrics API gives a rate, from which this continues the counter. */
async function askMetricsApi(node: Thing, signal: AbortSignal): Promise<Map<string, number>> {
  const { name } = node.metadata;
  const path = `/apis/metrics.k8s.io/v1beta1/nodes/${name}`;
  const { usage } = await get<{ usage: { cpu: string; memory: string } }>(path, undefined, signal);
  const capacity = node.status.capacity as { cpu: string; memory: string };
  const now = Date.now() / 1000;
  const [before, total] = samples.get(name)?.get('container_cpu_usage_seconds_total')?.at(-1) ?? [now, 0];
  return new Map([
    ['container_cpu_usage_seconds_total', total + quantity(usage.cpu) * (now - before)],
    ['machine_cpu_cores', quantity(capacity.cpu)],
    ['container_memory_working_set_bytes', quantity(usage.memory)],
    ['machine_memory_bytes', quantity(capacity.memory)],
  ]);
}

async function askKubelet(node: Thing, signal: AbortSignal): Promise<Map<string, number>> {
  return valuesOf(await ask(`/api/v1/nodes/${node.metadata.name}/proxy/metrics/cadvisor`, { accept: '*/*', signal }));
}

function record(node: string, values: Map<string, number>): void {
  const kept = samples.get(node) ?? new Map<string, Series>();
  samples.set(node, kept);
  const time = Date.now() / 1000;
  for (const [name, value] of values) {
    const series = kept.get(name) ?? [];
    series.push([time, value]);
    if (series[0]![0] < time - HOURS * 3600) series.shift();
    kept.set(name, series);
  }
}

function speed(series: Series): Series {
  return series.slice(1).map(([time, value], index) => {
    const [before, last] = series[index]!;
    return [time, Math.max(0, (value - last) / (time - before))];
  });
}

/** As a share of the limit, where there is one. */
function curve({ metric, grows, limit }: Measure, kept: Map<string, Series> | undefined): Series {
  const series = kept?.get(metric) ?? [];
  const most = limit ? (kept?.get(limit)?.at(-1)?.[1] ?? 1) : 1;
  return (grows ? speed(series) : series).map(([time, value]) => [time, limit ? Math.min(value / most, 1) : value]);
}

interface Answer {
  data: { result: { metric: Record<string, string>; values: [number, string][] }[] };
}

/** A Service of the cluster that is a Prometheus, by the label that its charts give it. */
async function findPrometheus(signal: AbortSignal): Promise<string> {
  const { items } = await get<{ items: Thing[] }>(
    '/api/v1/services?labelSelector=app.kubernetes.io%2Fname%3Dprometheus',
    undefined,
    signal,
  );
  const found = items.find(({ spec }) => spec.clusterIP !== 'None') ?? items[0];
  if (!found) return '';
  const port = ((found.spec.ports ?? []) as Thing[])[0]?.port as number;
  return `/api/v1/namespaces/${found.metadata.namespace}/services/${found.metadata.name}:${port}/proxy/api/v1/query_range`;
}

interface Memory {
  metrics: string[];
  samples: number[][];
}

async function askNode(node: string, signal: AbortSignal): Promise<Map<string, Series>> {
  const { metrics, samples: looks } = await get<Memory>(`/api/v1/nodes/${node}/proxy/metrics/history`, undefined, signal);
  return new Map(looks.length ? metrics.map((name, index) => [name, looks.map((look) => [look[0]!, look[index + 1]!])]) : []);
}

async function askPrometheus(prometheus: string, node: Thing, signal: AbortSignal): Promise<Map<string, Series>> {
  const names = [node.metadata.name, ...((node.status?.addresses ?? []) as Thing[]).map(({ address }) => address as string)];
  const end = Math.round(Date.now() / 1000);
  const kept = new Map<string, Series>();
  for (const name of MEASURES.flatMap(({ metric, limit }) => (limit ? [metric, limit] : [metric]))) {
    const query = name.startsWith('container_') ? `sum by (instance, node) (${name}{id="/"})` : name;
    const asked = new URLSearchParams({ query, start: String(end - HOURS * 3600), end: String(end), step: '60' });
    const { data } = await get<Answer>(`${prometheus}?${asked}`, undefined, signal);
    const own = data.result.find(
      ({ metric }) => names.includes(metric.node ?? '') || names.includes((metric.instance ?? '').replace(/:\d+$/, '')),
    );
    if (own)
      kept.set(
        name,
        own.values.map(([time, value]) => [time, Number(value)]),
      );
  }
  return kept;
}

async function recall(node: Thing, signal: AbortSignal): Promise<void> {
  const { name } = node.metadata;
  const prometheus = await findPrometheus(signal).catch(() => '');
  const known = prometheus ? await askPrometheus(prometheus, node, signal).catch(() => undefined) : undefined;
  const kept = known?.size ? known : await askNode(name, signal);
  if (kept.size) samples.set(name, kept);
}

export function diskOf(node: string, site: Status | undefined): JSX.Element | undefined {
  const disk = site?.nodes.find(({ name }) => name === node)?.disk;
  return disk && <Meter share={disk.percent / 100} text={`${disk.percent} % full, ${bytes(disk.availableBytes)} free`} />;
}

export function Usage({ node }: { node: Thing }): JSX.Element {
  const { name } = node.metadata;
  const [, setTurn] = useState(0);
  const [error, setError] = useState<unknown>();
  const [limited, setLimited] = useState(false); // to the metrics API
  useEffect(() => {
    const end = new AbortController();
    const { signal } = end;
    const run = async () => {
      await recall(node, signal).catch(() => undefined); // then it begins now, or goes on
      setTurn((turn) => turn + 1);
      let source = askKubelet;
      while (!signal.aborted) {
        try {
          record(name, await source(node, AbortSignal.any([signal, AbortSignal.timeout(10_000)])));
          setError(undefined);
        } catch (problem) {
          const status = problem instanceof Refusal ? problem.status : 503;
          if (status === 403 && source === askKubelet) {
            source = askMetricsApi;
            setLimited(true);
            continue;
          }
          // The metrics API answers 404 until it has measured the node.
          if (status < 500 && !(status === 404 && source === askMetricsApi)) throw problem;
          if (status >= 500) setError(problem);
        }
        setTurn((turn) => turn + 1);
        await pause((samples.get(name)?.get(MEASURES[0]!.metric)?.length ?? 0) < 2 ? 2000 : EVERY * 1000, signal);
      }
    };
    run().catch((problem: unknown) => signal.aborted || setError(problem));
    return () => end.abort();
  }, [name]);
  return (
    <Section title="Usage">
      <Facts facts={[['Disk', diskOf(name, useLastReport()?.status)]]} />
      <Unavailable what="The present usage" error={error} />
      <ul class={error ? 'plots stale' : 'plots'}>
        {MEASURES.filter(({ metric }) => !limited || samples.get(name)?.has(metric)).map((measure) => (
          <Plot
            key={measure.title}
            title={measure.title}
            write={measure.write}
            isStale={Boolean(error)}
            top={measure.limit ? 1 : undefined}
            series={curve(measure, samples.get(name))}
          />
        ))}
      </ul>
    </Section>
  );
}
