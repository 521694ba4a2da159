// A shell in a container.

import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { mayChange, socket } from './api';
import { Thing } from './feed';
import { Copied } from './parts';
import { pathOf } from './route';
import { Cell, Screen, Style } from './screen';
import { use } from './store';

const INPUT = 0,
  OUTPUT = 1,
  ERRORS = 2,
  RESULT = 3,
  SIZE = 4; // channels of v5.channel.k8s.io
const SHELL = 'TERM=xterm-256color; export TERM; command -v bash > /dev/null && exec bash; exec sh';
const NO_SHELL = /\/bin\/sh.*(no such file|not found)/i; // the errors of runc and crun

const KEYS: Record<string, string> = {
  Enter: '\r',
  Backspace: '\x7f',
  Tab: '\t',
  Escape: '\x1b',
  Delete: '\x1b[3~',
  PageUp: '\x1b[5~',
  PageDown: '\x1b[6~',
  ArrowUp: 'A',
  ArrowDown: 'B',
  ArrowRight: 'C',
  ArrowLeft: 'D',
  Home: 'H',
  End: 'F',
};

/** What a key sends; undefined: it writes its character, or is the browser's. */
function sentBy(event: KeyboardEvent, screen: Screen): string | undefined {
  const { key, ctrlKey, altKey, metaKey, shiftKey } = event;
  if (metaKey || (ctrlKey && shiftKey) || (key === 'Tab' && shiftKey)) return undefined;
  const known = KEYS[key];
  if (known) return known.length === 1 && /[A-H]/.test(known) ? (screen.applicationKeys ? '\x1bO' : '\x1b[') + known : known;
  if (ctrlKey && key.length === 1 && /[a-z@[\\\]^_ ]/i.test(key))
    return String.fromCharCode(key.toUpperCase().charCodeAt(0) & 31);
  return altKey && key.length === 1 ? `\x1b${key}` : undefined;
}

function colour(name: string): string {
  if (!name || name.startsWith('#')) return name;
  const number = Number(name);
  if (number < 16) return `var(--ansi${number})`;
  const grey = 8 + (number - 232) * 10;
  if (number >= 232) return `rgb(${grey} ${grey} ${grey})`;
  const level = (step: number) => (step % 6 ? (step % 6) * 40 + 55 : 0);
  const cube = number - 16;
  return `rgb(${level(Math.floor(cube / 36))} ${level(Math.floor(cube / 6))} ${level(cube)})`;
}

function draw(row: Cell[], cursor: number): HTMLElement {
  const line = document.createElement('div');
  let run: { text: string; style: Style; cursor: boolean } | undefined;
  const close = () => {
    if (!run) return;
    const piece = document.createElement('span');
    const { fg, bg, bold, underline, inverse } = run.style;
    piece.textContent = run.text;
    piece.className = `${bold ? 'bold ' : ''}${underline ? 'under ' : ''}${run.cursor ? 'cursor' : ''}`;
    piece.style.color = colour(inverse ? bg : fg) || (inverse ? 'var(--paper)' : '');
    piece.style.backgroundColor = colour(inverse ? fg : bg) || (inverse ? 'var(--ink)' : '');
    line.append(piece);
  };
  row.forEach((cell, x) => {
    if (run && run.style === cell.style && x !== cursor && !run.cursor) {
      run.text += cell.text;
      return;
    }
    close();
    run = { text: cell.text, style: cell.style, cursor: x === cursor };
  });
  close();
  return line;
}

/** Returns what ends it. */
function open(frame: HTMLElement, input: HTMLTextAreaElement, path: string, ended: (why: string) => void): () => void {
  const ruler = document.createElement('span');
  ruler.textContent = 'm'.repeat(20);
  ruler.style.display = 'inline-block'; // as high as a line
  frame.append(ruler);
  const { width, height } = ruler.getBoundingClientRect();
  ruler.remove();
  const past = document.createElement('div'),
    now = document.createElement('div');
  frame.replaceChildren(past, now);
  const size = () => ({
    Width: Math.max(20, Math.floor((frame.clientWidth - 16) / (width / 20))),
    Height: Math.max(5, Math.floor((frame.clientHeight - 12) / height)),
  });
  const first = size();
  const screen = new Screen(first.Width, first.Height);
  const connection = socket(path, 'v5.channel.k8s.io');
  const text = new TextEncoder(),
    output = new TextDecoder();
  const send = (channel: number, data: string) => {
    if (connection.readyState === WebSocket.OPEN) connection.send(new Uint8Array([channel, ...text.encode(data)]));
  };
  screen.reply = (data) => send(INPUT, data);

  let frameAsked = 0;
  const show = () => {
    frameAsked = 0;
    while (screen.history.length) past.append(draw(screen.history.shift()!, -1));
    while (past.childElementCount > 2000) past.firstElementChild!.remove();
    now.replaceChildren(...screen.rows.map((row, y) => draw(row, screen.cursorShown && y === screen.y ? screen.x : -1)));
    frame.scrollTop = frame.scrollHeight;
  };
  const redraw = () => void (frameAsked ||= requestAnimationFrame(show));

  let result = '';
  connection.onopen = () => {
    send(SIZE, JSON.stringify(first));
    redraw();
  };
  connection.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
    const bytes = new Uint8Array(data);
    const content = bytes.subarray(1);
    if (bytes[0] === OUTPUT || bytes[0] === ERRORS) screen.write(output.decode(content, { stream: true }));
    if (bytes[0] === RESULT) result = (JSON.parse(new TextDecoder().decode(content)) as { message?: string }).message ?? '';
    redraw();
  };
  connection.onclose = () => ended(result || 'The shell has ended.');

  const resized = new ResizeObserver(() => {
    const next = size();
    if (next.Width === screen.width && next.Height === screen.height) return;
    screen.resize(next.Width, next.Height);
    send(SIZE, JSON.stringify(next));
    redraw();
  });
  resized.observe(frame);
  input.onkeydown = (event) => {
    const data = event.isComposing ? undefined : sentBy(event, screen);
    if (data === undefined) return;
    event.preventDefault();
    send(INPUT, data);
  };
  input.oninput = (event) => {
    if ((event as InputEvent).isComposing) return;
    send(INPUT, input.value.replace(/\n/g, '\r'));
    input.value = '';
  };
  const composed = () => {
    send(INPUT, input.value);
    input.value = '';
  };
  input.addEventListener('compositionend', composed);
  input.onpaste = (event) => {
    event.preventDefault();
    const pasted = (event.clipboardData?.getData('text') ?? '').replace(/\r?\n/g, '\r');
    send(INPUT, screen.bracketedPaste ? `\x1b[200~${pasted}\x1b[201~` : pasted);
  };
  frame.onmouseup = () => getSelection()?.isCollapsed && input.focus();
  input.focus();
  return () => {
    resized.disconnect();
    input.removeEventListener('compositionend', composed);
    cancelAnimationFrame(frameAsked);
    connection.onclose = null;
    connection.close();
  };
}

export function Terminal({ pod }: { pod: Thing }): JSX.Element {
  const containers = (pod.spec.containers as Thing[]).map((each) => each.name as string);
  const [container, setContainer] = useState(containers[0]!);
  const [why, setWhy] = useState('');
  const [turn, setTurn] = useState(0);
  const frame = useRef<HTMLDivElement>(null);
  const input = useRef<HTMLTextAreaElement>(null);
  const allowed = use(mayChange);
  const { namespace: ns, name, uid } = pod.metadata;

  useEffect(() => {
    if (!allowed) return undefined;
    setWhy('');
    const query = new URLSearchParams({ container, stdin: 'true', stdout: 'true', tty: 'true' });
    for (const word of ['/bin/sh', '-c', SHELL]) query.append('command', word);
    return open(frame.current!, input.current!, `${pathOf({ resource: 'pods', ns, name })}/exec?${query}`, setWhy);
  }, [uid, container, turn, allowed]);

  if (!allowed) return <p class="none">A shell can change things. Allow changes first, at the top of the page.</p>;
  return (
    <div class="terminal">
      <div class="tools">
        <label>
          <span>Container</span>
          <select value={container} onChange={(event) => setContainer(event.currentTarget.value)}>
            {containers.map((each) => (
              <option key={each}>{each}</option>
            ))}
          </select>
        </label>
        <small id="leave">Shift+Tab leaves the terminal</small>
        {NO_SHELL.test(why) ? (
          <span role="alert">
            The image has no /bin/sh. A debug container brings a shell:{' '}
            <Copied text={`mk kubectl debug -n ${ns} ${name} -it --image=busybox --target=${container}`} />
          </span>
        ) : why ? (
          <span role="alert">
            {why} <button onClick={() => setTurn(turn + 1)}>Start another</button>
          </span>
        ) : null}
      </div>
      <div class="paper" ref={frame} />
      <textarea
        ref={input}
        aria-label="Terminal"
        aria-describedby="leave"
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
      />
    </div>
  );
}
