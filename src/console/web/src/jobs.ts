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

type Summary = { items: Destination[]; running?: { activity: string; doneBytes: number; totalBytes: number } };
export const backupSummary = (signal: AbortSignal): Promise<Summary> => get(BACKUP, undefined, signal);

/** The job continues on the server if the page is closed. Each answer waits a second for its end. */
export async function runJob(verb: string, request: object): Promise<JobResult> {
  const { id } = JSON.parse(await ask(`${BACKUP}/${verb}`, { method: 'POST', body: JSON.stringify(request) })) as { id: string };
  for (;;) {
    const { finished, notes = [], error, result } = await get<Job>(`${BACKUP}/${id}`);
    if (error) throw new Error(error);
    if (finished) return { ...result, notes: [...new Set([...notes, ...(result?.notes ?? [])])] };
  }
}

interface OperationStatus {
  phase: string;
  stalled?: boolean;
  progress?: string;
  message?: string;
  volumes?: JobItem[];
}

async function lastStatus(name: string, show: (progress: string) => void): Promise<OperationStatus> {
  for (;;) {
    const { status } = await get<{ status: OperationStatus }>(`${OPERATIONS}/${name}`);
    if (status.stalled || ['Succeeded', 'Failed', 'Cancelled'].includes(status.phase)) return status;
    show(`${status.phase} ${status.progress ?? ''}`);
    await new Promise((resume) => setTimeout(resume, 500));
  }
}

/** Starts a restore or an undelete, and returns when each of its VolumeOperations has ended or stalled. */
export async function runOperation(spec: object, show: (progress: string) => void): Promise<JobResult> {
  const started = await runJob('operation', spec);
  const ends = await Promise.all((started.operations ?? []).map((name) => lastStatus(name, show)));
  const errors = ends
    .filter(({ phase }) => phase !== 'Succeeded')
    .map(({ phase, stalled, message }) => `${stalled ? 'The server keeps trying' : phase}: ${message}`);
  const done = ends.flatMap(({ phase, volumes = [] }) => (phase === 'Succeeded' ? volumes : []));
  return { ...started, items: [...(started.items ?? []), ...done], error: errors.join(' ') };
}

export async function readBackups<Line>(request: object): Promise<Line[]> {
  const call = async (verb: string, body: object) =>
    JSON.parse(await ask(`${BACKUP}/${verb}`, { method: 'POST', body: JSON.stringify(body), isReading: true })) as {
      id: string;
      base64?: string;
      last?: boolean;
    };
  const { id } = await call('read', request);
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
    .map((line) => JSON.parse(line) as Line);
}
