// Small parts that several pages have.

import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';

import { Refusal } from './api';
import { Feed } from './feed';
import { Store, use } from './store';
import { age, mood, now } from './words';

export function Age({ since }: { since?: string }): JSX.Element {
  return (
    <time dateTime={since} title={since}>
      {age(since, use(now))}
    </time>
  );
}

export function State({ text }: { text: string }): JSX.Element {
  return <span class={`state ${mood(text)}`}>{text}</span>;
}

export function Section({ title, children, count }: { title: string; children: ComponentChildren; count?: number }): JSX.Element {
  return (
    <section>
      <h2>
        {title}
        {count === undefined ? null : <small> {count}</small>}
      </h2>
      {children}
    </section>
  );
}

/** What is shown instead of a list that is not there yet, or that this user may not have. */
export function Missing({ feed }: { feed?: Feed }): JSX.Element {
  if (feed?.refusal) return <Unavailable what="This list" error={feed.refusal} />;
  return feed?.loaded ? (
    <></>
  ) : (
    <p class="none" role="status">
      Loading
    </p>
  );
}

export function Problem({ error }: { error: unknown }): JSX.Element {
  return (
    <p class="problem" role="alert">
      {error instanceof Error ? error.message : String(error)}
    </p>
  );
}

/** Says why a part is missing that the page can do without. */
export function Unavailable({ what, error }: { what: string; error: unknown }): JSX.Element | null {
  const isForbidden = (error instanceof Refusal && error.status === 403) || error === 'you lack read permission';
  return error ? (
    <p class="why">
      <span class="state unknown">{isForbidden ? 'Not permitted' : 'Unknown'}</span> {what} is not available:{' '}
      {error instanceof Error ? error.message : String(error)}
    </p>
  ) : null;
}

interface ActionProps {
  text: string;
  run: () => Promise<unknown>;
  tone?: 'primary' | 'danger';
  disabled?: boolean;
  shortcut?: string;
}

/** A button for what takes a moment and may be refused. The second click of a double click does nothing. */
export function Action({ text, run, tone, disabled, shortcut }: ActionProps): JSX.Element {
  const [state, setState] = useState<{ busy?: boolean; error?: unknown }>({});
  const start = ({ detail }: MouseEvent) => {
    if (detail > 1) return;
    setState({ busy: true });
    run().then(
      () => setState({}),
      (error: unknown) => setState({ error }),
    );
  };
  return (
    <>
      <button class={tone} disabled={disabled || state.busy} data-key={shortcut} title={shortcut} onClick={start}>
        {text}
      </button>
      {state.error ? <Problem error={state.error} /> : null}
    </>
  );
}

/** The dialog of an action lives outside the page, so it keeps what it shows while the page follows the cluster. */
export const openDialog = new Store<JSX.Element | undefined>(undefined);
export const closeDialog = (): void => openDialog.set(undefined);

export function Opens({ text, tone, shortcut, children }: Omit<ActionProps, 'run'> & { children: JSX.Element }): JSX.Element {
  return (
    <button class={tone} data-key={shortcut} onClick={() => openDialog.set(children)}>
      {text}
    </button>
  );
}

interface DialogProps {
  title: string;
  close?: () => void;
  /** A click outside of it closes it too. */
  dismissible?: boolean;
  /** The buttons beside Close. */
  actions?: ComponentChildren;
  children: ComponentChildren;
}

/** It is open as long as it is rendered. */
export function Dialog({ title, close = closeDialog, dismissible, actions, children }: DialogProps): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  return (
    <dialog
      ref={dialog}
      aria-label={title}
      onClose={close}
      onClick={({ target }) => dismissible && target === dialog.current && close()}
    >
      <div>
        <h2>{title}</h2>
        {children}
        <div class="actions" hidden={dismissible}>
          <button onClick={close}>Close</button>
          {actions}
        </div>
      </div>
    </dialog>
  );
}

export function Copied({ text }: { text: string }): JSX.Element {
  const [done, setDone] = useState(false);
  useEffect(() => setDone(false), [text]);
  const copy = () => void navigator.clipboard.writeText(text).then(() => setDone(true));
  return (
    <span class="command">
      <code>{text}</code>
      <button onClick={copy} aria-label={`Copy ${text}`}>
        {done ? 'Copied' : 'Copy'}
      </button>
    </span>
  );
}

/** The first items, and the button that shows more. */
export function usePaged<T>(all: T[], pageSize: number): [T[], JSX.Element | null] {
  const [count, setCount] = useState(pageSize);
  const more = (
    <button class="more" onClick={() => setCount(count * 2)}>
      Show more ({all.length - count} left)
    </button>
  );
  return [all.slice(0, count), all.length > count ? more : null];
}
