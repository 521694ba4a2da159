// The backup jobs of a server, and what it reads out of the backups (mk/backup/service.h, mk/backup/reading.h).

import { ask, get } from './api';

const BACKUP = '/mk/v1/backup';
export const OPERATIONS = '/apis/storage.mk.io/v1/volumeoperations';

/** A volume in the result of a job, or in its plan. */
export interface JobItem {
  namespace?: string;
  claim?: string;
  node?: string;
  time?: string;
  bytes?: number;
  error?: string;
  skipped?: string;
  inconsistency?: string;
  lostCount?: number;
}

export interface JobResult {
  items?: JobItem[];
  notes?: string[];
  number?: number;
  error?: string;
  operations?: string[];
  omitted?: { kind: string; namespace?: string; claim?: string; reason: string }[];
  destinations?: JobResult[];
}

interface Job {
  finished: boolean;
  activity?: string;
  notes?: string[];
  error?: string;
  result?: JobResult;
}

export interface Destination {
  destination: string;
  time: string;
  madeElsewhere: boolean; // The time is then unknown.
  failing: boolean;
}

/** What one backup has of a claim. */
export interface ClaimCopy {
  number: number;
  time?: string;
  bytes?: number;
  state: string;
  why?: string;
}

export async function destinations(signal: AbortSignal): Promise<Destination[]> {
  return (await get<{ items: Destination[] }>(BACKUP, undefined, signal)).items;
}

/** The job continues on the server if the page is closed. Each answer waits a second for its end. */
export async function runJob(verb: string, request: object, show: (activity: string) => void): Promise<JobResult> {
  const { id } = JSON.parse(await ask(`${BACKUP}/${verb}`, { method: 'POST', body: JSON.stringify(request) })) as { id: string };
  for (;;) {
    const { finished, activity, notes = [], error, result } = await get<Job>(`${BACKUP}/${id}`);
    if (error) throw new Error(error);
    if (finished) return { ...result, notes: [...new Set([...notes, ...(result?.notes ?? [])])] };
    show(activity ?? '');
  }
}

interface OperationStatus {
  phase: string;
  stalled?: boolean;
  message?: string;
  volumes?: JobItem[];
}

async function lastStatus(name: string): Promise<OperationStatus> {
  for (;;) {
    const { status } = await get<{ status: OperationStatus }>(`${OPERATIONS}/${name}`);
    if (status.stalled || ['Succeeded', 'Failed', 'Cancelled'].includes(status.phase)) return status;
    await new Promise((resume) => setTimeout(resume, 500));
  }
}

/** Starts a restore or an undelete, and returns when each of its VolumeOperations has ended or stalled. */
export async function runOperation(spec: object): Promise<JobResult> {
  const started = await runJob('operation', spec, () => undefined);
  const ends = await Promise.all((started.operations ?? []).map(lastStatus));
  const errors = ends
    .filter(({ phase }) => phase !== 'Succeeded')
    .map(({ phase, stalled, message }) => `${stalled ? 'The server keeps trying' : phase}: ${message}`);
  const done = ends.flatMap(({ phase, volumes = [] }) => (phase === 'Succeeded' ? volumes : []));
  return { ...started, items: [...(started.items ?? []), ...done], error: errors.join(' ') };
}

export async function claimHistory(namespace: string, claim: string): Promise<ClaimCopy[]> {
  const call = async (verb: string, body: object) =>
    JSON.parse(await ask(`${BACKUP}/${verb}`, { method: 'POST', body: JSON.stringify(body), isReading: true })) as {
      id: string;
      base64?: string;
      last?: boolean;
    };
  const { id } = await call('read', { verb: 'history', namespace, claim });
  let bytes = '';
  try {
    for (let isLast = false; !isLast; ) {
      const { base64 = '', last = false } = await call('read-next', { id, offset: bytes.length });
      bytes += atob(base64);
      isLast = last;
    }
  } finally {
    await call('read-close', { id }).catch(() => undefined); // The server also closes an idle stream.
  }
  const text = new TextDecoder().decode(Uint8Array.from(bytes, (each) => each.charCodeAt(0)));
  return text
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line) as ClaimCopy);
}
