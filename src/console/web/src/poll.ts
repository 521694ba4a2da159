// Reading what has no watch.

import { useEffect, useState } from 'preact/hooks';
import { pause, Refusal } from './api';

export interface Polled<T> {
  value?: T;
  error?: unknown;
}

/** Calls `read` every `seconds` while the tab is visible. Another `key` starts again, and undefined reads nothing.
 * Another `version` reads at once, and keeps the last result meanwhile. */
export function usePolled<T>(
  key: string | undefined,
  seconds: number,
  read: (signal: AbortSignal) => Promise<T>,
  version?: unknown,
): Polled<T> {
  const [state, setState] = useState<Polled<T> & { key?: string }>({});
  useEffect(() => {
    if (key === undefined) return undefined;
    const end = new AbortController();
    const { signal } = end;
    const run = async () => {
      while (!signal.aborted) {
        const result = await read(signal).then(
          (value) => ({ value }),
          (error: unknown) => ({ error }),
        );
        if (!signal.aborted) setState({ key, ...result });
        if (seconds === Infinity || ('error' in result && result.error instanceof Refusal && result.error.status === 403)) return;
        do await pause(seconds * 1000, signal);
        while (document.hidden && !signal.aborted);
      }
    };
    void run();
    return () => end.abort();
  }, [key, version]);
  return state.key === key ? state : {};
}

const WORKERS = 4; // A browser opens six connections to `mk console`, and the rest of the page needs some.

export async function inParallel<T>(items: T[], work: (item: T) => Promise<void>): Promise<void> {
  const queue = items.values();
  const worker = async () => {
    for (const item of queue) await work(item);
  };
  await Promise.all(Array.from({ length: WORKERS }, worker));
}
