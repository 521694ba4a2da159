// Keyboard shortcuts. An element names its key in `data-key`, and the links that j and k visit have `data-row`.

import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import { Dialog, openDialog } from './parts';
import { search } from './search';

const HELP: [keys: string[], action: string][] = [
  [['Ctrl-K', ':'], 'Search all kinds'],
  [['/'], 'Filter the list or the log'],
  [['n'], 'Choose the namespace'],
  [['1 to 9'], 'Open a page of the menu'],
  [['j', 'k'], 'Go to the next or previous row; Enter opens it'],
  [['[', ']'], 'Open the previous or next tab'],
  [['o', 'l', 's', 'y'], "Open an object's overview, logs, shell or YAML"],
  [['u'], "Go up to the object's list"],
  [['r'], 'Edit the number of replicas'],
  [['Delete'], 'Delete the object, after a question'],
  [['c'], 'Create objects from a manifest'],
  [['Ctrl-Enter'], 'Show the dry run of a manifest or an edit'],
  [['Esc'], 'Leave a field, or close a dialog'],
];

const FIELDS = 'input:not([type=checkbox]), textarea, select';

function neighbour(selector: string, current: string, step: number): HTMLElement | undefined {
  const all = [...document.querySelectorAll<HTMLElement>(selector)];
  return all[Math.max(0, all.findIndex((each) => each.matches(current)) + step)];
}

/** Tells whether the key is a shortcut on this page. */
function press(key: string): boolean {
  const element = document.querySelector<HTMLElement>(`[data-key="${CSS.escape(key)}"]`);
  if (element?.matches(FIELDS)) {
    element.focus();
    if (element instanceof HTMLInputElement) element.select();
  } else if (element) element.click();
  else if (['Ctrl-k', ':', '/'].includes(key)) search.set('');
  else if (key === 'j' || key === 'k') neighbour('[data-row]', ':focus', key === 'j' ? 1 : -1)?.focus();
  else if (key === '[' || key === ']') neighbour('.tabs a', '[aria-current]', key === ']' ? 1 : -1)?.click();
  else return false;
  return true;
}

function onKeyDown(event: KeyboardEvent): void {
  const target = event.target as HTMLElement;
  if (event.defaultPrevented || event.isComposing || target.closest('.xterm') || document.querySelector('dialog[open]')) return;
  // Many layouts type brackets with Option or AltGr, and Windows reports AltGr as Ctrl-Alt.
  if (event.altKey && !'[]'.includes(event.key)) return;
  const hasControl = (event.ctrlKey || event.metaKey) && !event.altKey;
  let key = hasControl ? `Ctrl-${event.key}` : event.key;
  if (target.matches(FIELDS) && !hasControl) {
    if (key === 'Escape') target.blur();
    if (target.dataset.key !== '/' || (key !== 'Enter' && key !== 'ArrowDown')) return;
    key = 'j'; // from the filter to its first result
  }
  if (press(key)) event.preventDefault();
}

export function Shortcuts(): JSX.Element {
  useEffect(() => {
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, []);
  const help = (
    <Dialog title="Keyboard shortcuts" dismissible>
      <dl class="keys">
        {HELP.flatMap(([keys, action]) => [<dt>{keys.map((key) => <kbd>{key}</kbd>)}</dt>, <dd>{action}</dd>])}
      </dl>
    </Dialog>
  );
  return (
    <button class="wide" data-key="?" aria-label="Keyboard shortcuts" onClick={() => openDialog.set(help)}>
      ?
    </button>
  );
}
