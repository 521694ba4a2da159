// How values read.

import { Store } from './store';

/** The time, for ages; it goes on while somebody looks. */
export const now = new Store(Date.now());
setInterval(() => document.hidden || now.set(Date.now()), 10_000);
addEventListener('visibilitychange', () => now.set(Date.now()));

/** "5m", "3h", "12d": as kubectl has it, with one unit. */
export function age(since: string | undefined, until = Date.now()): string {
  if (!since) return '';
  const seconds = Math.max(0, Math.round((until - Date.parse(since)) / 1000));
  if (seconds < 120) return `${seconds}s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)}m`;
  if (seconds < 172_800) return `${Math.floor(seconds / 3600)}h`;
  return `${Math.floor(seconds / 86_400)}d`;
}

type Mood = 'bad' | 'busy' | 'fine' | '';

const BAD = /err|backoff|fail|notready|evicted|killed|invalid|lost|unknown|false|crash|unavailable|missing|differs|damaged/i;
const BUSY =
  /pending|(cre|termin|upd)ating|init:|initializ|disabled|waiting|progress|released|not ready|syncing|outdated|moving|restoring/i;
const FINE = /^(running|ready|bound|active|current|completed?|true)$/i;

/** Whether a state is a good one: red is for what is wrong alone. */
export function mood(state: string): Mood {
  return BAD.test(state) ? 'bad' : BUSY.test(state) ? 'busy' : FINE.test(state) ? 'fine' : '';
}

export function plural(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}

/** "1.5 GiB" */
export function bytes(count: number): string {
  let unit = 0;
  for (; count >= 1000 && unit < 5; unit++) count /= 1024;
  return `${count >= 100 || unit === 0 ? Math.round(count) : count.toFixed(1)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][unit]}`;
}

/** "250m" */
export function cores(count: number): string {
  return `${Math.round(count * 1000)}m`;
}

export function percent(share: number): string {
  return `${Math.round(share * 100)} %`;
}

/** The value of "250m", "1024Ki" or "1e6". */
export function quantity(text = ''): number {
  const [, digits = '0', unit = ''] = /^([\d.]+(?:[eE][-+]?\d+)?)(\w*)$/.exec(text) ?? [];
  const power = 'KMGTPE'.indexOf(unit.charAt(0).toUpperCase()) + 1;
  const fraction = ({ '': 1, m: 1e-3, u: 1e-6, n: 1e-9 } as Record<string, number | undefined>)[unit];
  return Number(digits) * (fraction ?? (unit.endsWith('i') ? 1024 : 1000) ** power);
}
