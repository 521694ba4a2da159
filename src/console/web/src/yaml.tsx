// An object as YAML, and changes of it: what the server would make of them is shown before it is done.

import type { JSX } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { ask, mayChange } from './api';
import { difference, shortened } from './diff';
import { patchOf } from './edits';
import { Thing } from './feed';
import { Action, Problem } from './parts';
import { usePolled } from './poll';
import { use, useDraft } from './store';

export const YAML = 'application/yaml';
export const JSON_PATCH = 'application/json-patch+json';

const FIRST = ['apiVersion', 'kind', 'metadata'];

/** In the usual order, and without the record of who manages which field: it is longer than the rest, and the server keeps it. */
export function readable(yaml: string): string {
  const parts = yaml.replace(/^  managedFields:\n(?:  - .*\n|   .*\n)*/m, '').split(/^(?=\w)/m);
  const rank = (part: string) => {
    const name = part.slice(0, part.indexOf(':'));
    return name === 'status' ? 9 : FIRST.includes(name) ? FIRST.indexOf(name) : 5;
  };
  return parts.sort((one, other) => rank(one) - rank(other)).join('');
}

/** What every write changes is no news. */
export function comparable(yaml: string): string {
  return yaml.replace(/^metadata:\n(?:(?: .*)?\n)*/m, (part) => part.replace(/^  (resourceVersion|generation): .*\n/gm, ''));
}

/** A controller may write the status between two answers. */
export const withoutStatus = (yaml: string): string => yaml.replace(/^status:.*\n(?:(?: .*)?\n)*/m, '');

export function Changes({ before, after }: { before: string; after: string }): JSX.Element {
  const lines = shortened(difference(comparable(before), comparable(after)));
  if (!lines.some((line) => line && line.sign !== ' ')) return <p class="none">This changes nothing.</p>;
  const kinds = { '+': 'added', '-': 'removed', ' ': '' };
  return (
    <pre class="diff" aria-label="Changes">
      {lines.map((line, index) =>
        line ? (
          <div key={index} class={kinds[line.sign]}>
            {line.sign} {line.text}
          </div>
        ) : (
          <div key={index}>...</div>
        ),
      )}
    </pre>
  );
}

export function Yaml({ path, object }: { path: string; object: Thing }): JSX.Element {
  const allowed = use(mayChange);
  const [draft, setDraft] = useDraft<{ base: string; text: string }>(path);
  const [plan, setPlan] = useState<{ before: string; after: string; body: string; text: string }>();
  const [isApplied, setApplied] = useState(false);
  const [isShown, setShown] = useState(object.kind !== 'Secret');
  const editor = useRef<HTMLTextAreaElement>(null);
  const read = async () => readable(await ask(path, { accept: YAML }));
  const { value: stored = '', error } = usePolled(isShown ? path : undefined, 10, read, object.metadata.resourceVersion);
  const { base, text } = draft ?? { base: stored, text: stored };

  // Strict: a field that is written wrongly is told of, and not left out.
  const write = (body: string, more = '') =>
    ask(`${path}?fieldManager=mk-console&fieldValidation=Strict${more}`, {
      method: 'PATCH',
      accept: YAML,
      type: JSON_PATCH,
      body,
    });
  const compare = async () => {
    editor.current?.focus();
    const before = await read();
    const body = JSON.stringify(patchOf(base, text, before).changes);
    const after = readable(await write(body, '&dryRun=All'));
    const shown = (yaml: string) => (body.includes('"path":"/status') ? yaml : withoutStatus(yaml));
    setPlan({ before: shown(before), body, text, after: shown(after) });
  };
  const checked = draft && plan?.text === text ? plan : undefined;
  const apply = async () => {
    const { guard, changes } = patchOf(base, text, await read());
    if (JSON.stringify(changes) !== checked!.body) throw new Error('The object has changed meanwhile. Show what changes again.');
    await write(JSON.stringify([guard, ...changes]));
    if (editor.current?.value === text) setDraft(undefined);
    setPlan(undefined);
    setApplied(true);
  };
  if (!isShown)
    return (
      <p>
        <button onClick={() => setShown(true)}>Show the YAML with all values</button>
      </p>
    );
  return (
    <div class="yaml">
      <div class="tools">
        {allowed ? <Action text="Show what changes" shortcut="Ctrl-Enter" disabled={!draft} run={compare} /> : null}
        {allowed && checked ? <Action text="Apply" tone="primary" run={apply} /> : null}
        {draft ? <button onClick={() => confirm('Discard what you have typed?') && setDraft(undefined)}>Discard</button> : null}
        <span role="status">{draft ? 'Your edit is not saved yet.' : isApplied && 'The change is saved.'}</span>
      </div>
      {error ? <Problem error={error} /> : null}
      {checked ? <Changes {...checked} /> : null}
      <textarea
        ref={editor}
        aria-label="YAML"
        readOnly={!allowed || !base}
        spellcheck={false}
        wrap="off"
        value={text}
        onInput={({ currentTarget: { value } }) => setDraft(value === base ? undefined : { base, text: value })}
      />
    </div>
  );
}
