// A shell in a container.

import { FitAddon } from '@xterm/addon-fit';
import { ITheme, Terminal as Xterm } from '@xterm/xterm';
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { ask, mayChange, socket } from './api';
import { items } from './facts';
import { Thing } from './feed';
import { Copied } from './parts';
import { pathOf } from './route';
import { use } from './store';
import './style_element';

const INPUT = 0,
  OUTPUT = 1,
  ERRORS = 2,
  RESULT = 3,
  SIZE = 4; // channels of v5.channel.k8s.io
const SHELL = 'TERM=xterm-256color; export TERM; command -v bash > /dev/null && exec bash; exec sh';
const NO_SHELL = /\/bin\/sh.*(no such file|not found)/i; // the errors of runc and crun

const COLOURS = ['Black', 'Red', 'Green', 'Yellow', 'Blue', 'Magenta', 'Cyan', 'White'];

function themeOf(style: CSSStyleDeclaration): ITheme {
  const colour = (name: string) => style.getPropertyValue(`--${name}`).trim();
  const ansi = [...COLOURS.map((name) => name.toLowerCase()), ...COLOURS.map((name) => `bright${name}`)];
  return {
    ...Object.fromEntries(ansi.map((name, index) => [name, colour(`ansi${index}`)])),
    background: colour('paper'),
    foreground: colour('ink'),
    cursor: colour('ink'),
    cursorAccent: colour('paper'),
    selectionBackground: `${colour('link')}55`,
  };
}

/** Returns what ends it. */
function open(frame: HTMLElement, path: string, ended: (why: string) => void): () => void {
  const style = getComputedStyle(frame);
  const terminal = new Xterm({ fontFamily: style.fontFamily, fontSize: 13, scrollback: 2000, theme: themeOf(style) });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  terminal.open(frame);
  terminal.textarea!.setAttribute('aria-describedby', 'leave');
  terminal.attachCustomKeyEventHandler(({ key, shiftKey }) => !(key === 'Tab' && shiftKey));
  terminal.focus();
  fit.fit();

  const connection = socket(path, 'v5.channel.k8s.io');
  const text = new TextEncoder();
  const send = (channel: number, data: Uint8Array) => {
    if (connection.readyState === WebSocket.OPEN) connection.send(new Uint8Array([channel, ...data]));
  };
  const sendSize = () => send(SIZE, text.encode(JSON.stringify({ Width: terminal.cols, Height: terminal.rows })));
  terminal.onData((data) => send(INPUT, text.encode(data)));
  // Mouse reports in the X10 format are not UTF-8.
  terminal.onBinary((data) => send(INPUT, Uint8Array.from(data, (byte) => byte.charCodeAt(0))));
  terminal.onResize(sendSize);

  let result = '';
  connection.onopen = () => {
    connection.onclose = () => ended(result || 'The shell has ended.');
    sendSize();
  };
  connection.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
    const bytes = new Uint8Array(data);
    const content = bytes.subarray(1);
    if (bytes[0] === OUTPUT || bytes[0] === ERRORS) terminal.write(content);
    if (bytes[0] === RESULT) result = (JSON.parse(new TextDecoder().decode(content)) as { message?: string }).message ?? '';
  };
  // A browser hides why a WebSocket was refused. The same request without the upgrade tells, and starts nothing.
  connection.onclose = () => ask(path, { method: 'POST' }).catch(({ message }) => ended(`No shell has started: ${message}`));

  const resized = new ResizeObserver(() => frame.offsetParent && fit.fit());
  resized.observe(frame);
  const scheme = matchMedia('(prefers-color-scheme: dark)');
  scheme.onchange = () => (terminal.options.theme = themeOf(style));
  return () => {
    resized.disconnect();
    scheme.onchange = connection.onclose = null;
    connection.close();
    terminal.dispose();
  };
}

export function Terminal({ pod }: { pod: Thing }): JSX.Element {
  const containers = (pod.spec.containers as Thing[]).map((each) => each.name as string);
  const [container, setContainer] = useState(containers[0]!);
  const [why, setWhy] = useState('');
  const [turn, setTurn] = useState(0);
  const frame = useRef<HTMLDivElement>(null);
  const allowed = use(mayChange);
  const { namespace: ns, name, uid } = pod.metadata;
  const state = items(pod.status?.containerStatuses).find((each) => each.name === container)?.state;
  const idle = state?.running ? '' : ((state?.waiting ?? state?.terminated)?.reason ?? pod.status?.phase);

  useEffect(() => {
    if (!allowed) return undefined;
    setWhy('');
    const query = new URLSearchParams({ container, stdin: 'true', stdout: 'true', tty: 'true' });
    for (const word of ['/bin/sh', '-c', SHELL]) query.append('command', word);
    return open(frame.current!, `${pathOf({ resource: 'pods', ns, name })}/exec?${query}`, setWhy);
  }, [uid, container, turn, allowed]);

  if (!allowed) return <p class="none">A shell can modify the container. Allow changes first, at the top of the page.</p>;
  return (
    <div class="shell">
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
            {idle ? `The container does not run (${idle}).` : why}{' '}
            <button onClick={() => setTurn(turn + 1)}>Start another</button>
          </span>
        ) : null}
      </div>
      <div class="paper">
        <div ref={frame} />
      </div>
    </div>
  );
}
