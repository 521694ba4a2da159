// A value over time, with axes.

import type { JSX } from 'preact';
import { plural } from './words';

export type Series = [seconds: number, value: number][];

interface Props {
  title: string;
  series: Series;
  write: (value: number) => string;
  /** The end of the value axis. By default it is a power of two, which suits bytes. */
  top?: number;
  isStale: boolean;
}

const SHORTEST_SPAN = 60; // seconds
const GAP = 150; // seconds without a sample, across which no line is drawn

function clock(seconds: number, span: number): string {
  return new Date(seconds * 1000).toLocaleTimeString([], { hourCycle: 'h23', timeStyle: span < 300 ? 'medium' : 'short' });
}

function duration(seconds: number): string {
  if (seconds < 90) return plural(Math.round(seconds), 'second');
  const minutes = Math.round(seconds / 60);
  return minutes >= 120 ? plural(Math.round(minutes / 60), 'hour') : plural(minutes, 'minute');
}

export function Plot({ title, series, write, top, isStale }: Props): JSX.Element {
  const [end, latest] = series.at(-1) ?? [Date.now() / 1000, undefined];
  const start = series[0]?.[0] ?? end;
  const span = Math.max(end - start, SHORTEST_SPAN);
  const most = Math.max(...series.map(([, value]) => value), 0);
  const ceiling = top ?? 2 ** Math.ceil(Math.log2(Math.max(most, 1024)));
  const x = (time: number) => (100 - ((end - time) / span) * 100).toFixed(2);
  const step = (time: number, index: number) => (time - (series[index - 1]?.[0] ?? 0) > GAP ? 'M' : 'L');
  const line = series.map(
    ([time, value], index) => `${step(time, index)}${x(time)} ${(100 - (value / ceiling) * 100).toFixed(2)}`,
  );
  return (
    <li>
      <b>{title}</b> {isStale ? 'unknown now' : latest === undefined ? 'measuring' : write(latest)}{' '}
      {series.length > 1 ? (
        <small>
          at most {write(most)} in {duration(end - start)}
        </small>
      ) : null}
      <div class="plot" aria-hidden="true">
        <div class="values">
          {[1, 0.5, 0].map((part) => (
            <span>{write(ceiling * part)}</span>
          ))}
        </div>
        <svg viewBox="0 0 100 100" preserveAspectRatio="none">
          <path d="M0 0H100M0 50H100M50 0V100M100 0V100" />
          <path class="curve" d={line.join('')} />
        </svg>
        <div class="times">
          {[1, 0.5, 0].map((part) => (
            <span>{clock(end - span * part, span)}</span>
          ))}
        </div>
      </div>
    </li>
  );
}
