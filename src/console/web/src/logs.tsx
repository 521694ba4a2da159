// What containers write, all of them in one, as it comes.

import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { lines, pause, Refusal, request } from './api';
import { items } from './facts';
import { Thing } from './feed';
import { Action } from './parts';
import { pathOf } from './route';

const KEPT = 5000; // lines
const TAIL = 500; // lines of each container to begin with
const GATHER = 60; // milliseconds until what has come is shown, in the order of time

interface Source {
  ns: string;
  pod: string;
  container: string;
  life: string; // another one after each start
  label: string;
}

/** Containers that have begun to write. */
function sourcesOf(pods: Thing[]): Source[] {
  return pods.flatMap(({ metadata, spec, status }) =>
    [status?.initContainerStatuses, status?.containerStatuses, status?.ephemeralContainerStatuses]
      .flatMap(items)
      .filter((each: Thing) => each.containerID)
      .map((each: Thing) => ({
        ns: metadata.namespace ?? '',
        pod: metadata.name,
        container: each.name as string,
        life: each.containerID as string,
        label:
          pods.length === 1
            ? (each.name as string)
            : spec.containers.length === 1
              ? metadata.name
              : `${metadata.name}/${each.name}`,
      })),
  );
}

interface Line {
  time: string;
  text: string;
  source: Source;
}

/** Colours and cursor moves of programs that think they have a terminal. */
const ESCAPES = /\x1b(?:\[[0-9;?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)|[@-Z\\-_])/g;

async function read(source: Source, previous: boolean, take: (line: Line) => void, signal: AbortSignal): Promise<void> {
  const { ns, pod, container } = source;
  const path = `${pathOf({ resource: 'pods', ns, name: pod })}/log`;
  let since = '';
  for (let wait = 250; !signal.aborted; wait = Math.min(wait * 2, 5000)) {
    const query = new URLSearchParams({ container, timestamps: 'true', follow: String(!previous) });
    if (previous) query.set('previous', 'true');
    if (since) query.set('sinceTime', since);
    else query.set('tailLines', String(TAIL));
    try {
      for await (const some of lines(`${path}?${query}`, '*/*', signal)) {
        for (const line of some) {
          const space = line.indexOf(' ');
          const time = line.slice(0, space);
          if (time <= since) continue; // seen before the connection was lost
          since = time;
          take({ time, text: line.slice(space + 1).replace(ESCAPES, ''), source });
        }
      }
      return; // the container has ended
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof Refusal && error.status < 500) {
        take({ time: '', text: error.message, source });
        return;
      }
      await pause(wait, signal);
    }
  }
}

/** Saves all that the nodes have of these logs, and not only the lines on the page. */
async function download(name: string, sources: Source[], previous: boolean): Promise<void> {
  const parts: BlobPart[] = [];
  for (const { ns, pod, container } of sources) {
    const path = `${pathOf({ resource: 'pods', ns, name: pod })}/log?container=${container}&previous=${previous}`;
    const log = request(path, { accept: '*/*' }).then((answer) => answer.blob());
    if (sources.length === 1) parts.push(await log);
    else parts.push(`==> ${pod}/${container} <==\n`, await log.catch((error: Error) => `not read: ${error.message}\n`), '\n');
  }
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob(parts));
  link.download = `${name}${previous ? '-previous' : ''}.log`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

/** Lines go into the page by hand: a busy log is no matter for a virtual DOM. */
class Paper {
  private readonly fresh: Line[] = [];
  private timer = 0;
  private wanted = '';

  constructor(
    private readonly frame: HTMLElement,
    private readonly colours: Map<string, number>,
  ) {}

  readonly take = (line: Line): void => {
    this.fresh.push(line);
    this.timer ||= window.setTimeout(() => this.print(), GATHER);
  };

  filter(text: string): void {
    this.wanted = text.toLowerCase();
    for (const line of this.frame.children) this.judge(line as HTMLElement);
  }

  end(): void {
    clearTimeout(this.timer);
    this.frame.replaceChildren();
  }

  private judge(line: HTMLElement): void {
    line.hidden = !line.textContent!.toLowerCase().includes(this.wanted);
  }

  private print(): void {
    this.timer = 0;
    const { frame } = this;
    const atEnd = frame.scrollTop + frame.clientHeight >= frame.scrollHeight - 30;
    const page = document.createDocumentFragment();
    this.fresh.sort((one, other) => (one.time < other.time ? -1 : one.time > other.time ? 1 : 0));
    for (const { time, text, source } of this.fresh.splice(0).slice(-KEPT)) {
      const line = document.createElement('div');
      line.title = time;
      if (this.colours.size > 1) {
        const from = document.createElement('b');
        from.className = `source${(this.colours.get(source.label) ?? 0) % 6}`;
        from.textContent = source.label;
        line.append(from, ' ');
      }
      line.append(text);
      this.judge(line);
      page.append(line);
    }
    frame.append(page);
    while (frame.childElementCount > KEPT) frame.firstElementChild!.remove();
    if (atEnd) frame.scrollTop = frame.scrollHeight;
  }
}

export function Logs({ name, pods }: { name: string; pods: Thing[] }): JSX.Element {
  const frame = useRef<HTMLDivElement>(null);
  const paper = useRef<Paper>(undefined);
  const readers = useRef(new Map<string, AbortController>());
  const colours = useRef(new Map<string, number>());
  const [only, setOnly] = useState('');
  const [previous, setPrevious] = useState(false);
  const [filter, setFilter] = useState('');
  const sources = sourcesOf(pods);
  const labels = [...new Set(sources.map(({ label }) => label))];
  const wanted = sources.filter(({ label }) => !only || label === only);

  useEffect(() => {
    paper.current = new Paper(frame.current!, colours.current);
    paper.current.filter(filter);
    return () => {
      for (const reader of readers.current.values()) reader.abort();
      readers.current.clear();
      paper.current!.end();
    };
  }, [only, previous]);

  // A container that starts again is read beside what the old one has left.
  useEffect(() => {
    for (const label of labels) if (!colours.current.has(label)) colours.current.set(label, colours.current.size);
    for (const source of wanted) {
      if (readers.current.has(source.life)) continue;
      const reader = new AbortController();
      readers.current.set(source.life, reader);
      void read(source, previous, paper.current!.take, reader.signal);
    }
  }, [wanted.map(({ life }) => life).join(), only, previous]);

  const waiting = pods.flatMap(({ metadata, status }) => {
    const reasons = items(status?.containerStatuses).map(
      ({ name, state }) => state?.waiting && `${name}: ${state.waiting.reason}`,
    );
    return (reasons.length ? reasons.filter(Boolean) : [status?.phase]).map((reason) => `${metadata.name} (${reason})`);
  });
  const search = (text: string) => {
    setFilter(text);
    paper.current?.filter(text);
  };
  return (
    <div class="logs">
      <div class="tools">
        <label>
          <span>Container</span>
          <select value={only} onChange={(event) => setOnly(event.currentTarget.value)}>
            <option value="">all</option>
            {[...new Set([...labels, only || []].flat())].map((label) => (
              <option key={label}>{label}</option>
            ))}
          </select>
        </label>
        <input
          type="search"
          placeholder="Filter"
          aria-label="Filter lines"
          data-key="/"
          value={filter}
          onInput={(event) => search(event.currentTarget.value)}
        />
        <label>
          <input type="checkbox" checked={previous} onChange={() => setPrevious(!previous)} /> before the last restart
        </label>
        <Action text="Download" disabled={!wanted.length} run={() => download(name, wanted, previous)} />
      </div>
      {only && !wanted.length ? <p class="busy">{only} is gone, so its log has ended. Choose another container.</p> : null}
      {waiting.length ? <p class="busy">Not running: {waiting.slice(0, 5).join(', ')}</p> : null}
      <div class="paper" role="log" aria-live="off" aria-label="Log" tabIndex={0} ref={frame} />
    </div>
  );
}
