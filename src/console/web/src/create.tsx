// The page on which a user pastes a manifest, sees its dry run, and applies it.

import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { mayChange } from './api';
import { space, Spaces } from './lists';
import { applyManifest, Outcome } from './manifest';
import { Action } from './parts';
import { pathOf } from './route';
import { use, useDraft } from './store';
import { Changes } from './yaml';

const MOODS = { created: 'fine', changed: 'busy', unchanged: '', unchecked: '', refused: 'bad' };

function Result({
  outcome: { subject, result, message, place, change },
  dryRun,
}: {
  outcome: Outcome;
  dryRun: boolean;
}): JSX.Element {
  return (
    <li>
      {place && !dryRun ? (
        <a data-row href={`#${pathOf(place)}`}>
          {subject}
        </a>
      ) : (
        <b>{subject}</b>
      )}{' '}
      <span class={`state ${MOODS[result]}`}>{dryRun && change ? `would be ${result}` : result}</span>
      {message ? <p class={result === 'refused' ? 'problem' : 'why'}>{message}</p> : null}
      {dryRun && change ? (
        <details open={result === 'changed' && place?.resource !== 'secrets'}>
          <summary>Changes</summary>
          <Changes {...change} />
        </details>
      ) : null}
    </li>
  );
}

export function CreatePage(): JSX.Element {
  const allowed = use(mayChange);
  const [empty] = useState({ text: '', ns: space.value || 'default', force: false });
  const [input = empty, setInput] = useDraft<typeof empty>('manifest');
  const [last, setLast] = useState<{ input: typeof input; dryRun: boolean; outcomes: Outcome[] }>();
  const editor = useRef<HTMLTextAreaElement>(null);
  useEffect(() => editor.current?.focus(), []);
  const run = async (dryRun: boolean) => {
    editor.current?.focus();
    setLast({ input, dryRun, outcomes: await applyManifest(input.text, { ...input, dryRun }) });
  };
  // A dry run counts only for the input that it has checked.
  const shown = last?.input === input ? last : undefined;
  const refused = shown?.outcomes.filter(({ result }) => result === 'refused') ?? [];
  // An object that the dry run refuses may only lack an earlier one, as a pod lacks its service account.
  const mayApply = allowed && shown?.dryRun && refused.length < shown.outcomes.length;
  return (
    <>
      <h1>Create or update objects</h1>
      <div class="tools">
        <Spaces ns={input.ns} choose={(ns) => setInput({ ...input, ns: ns || 'default' })} onlyOne />
        <Action text="Dry run" shortcut="Ctrl-Enter" disabled={!allowed} run={() => run(true)} />
        <Action
          text={mayApply && refused.length ? 'Apply anyway' : 'Apply'}
          tone={refused.length ? 'danger' : 'primary'}
          disabled={!mayApply}
          run={() => run(false)}
        />
        {input.force || refused.some(({ isConflict }) => isConflict) ? (
          <label>
            <input type="checkbox" checked={input.force} onChange={() => setInput({ ...input, force: !input.force })} /> Take over
            conflicting fields
          </label>
        ) : null}
        {allowed ? null : <span class="none">Allow changes first.</span>}
      </div>
      <div class="create">
        <textarea
          ref={editor}
          aria-label="Manifest"
          placeholder="Paste YAML or JSON. Separate objects with ---"
          spellcheck={false}
          autocapitalize="off"
          wrap="off"
          value={input.text}
          onInput={(event) => setInput({ ...input, text: event.currentTarget.value })}
        />
        {shown ? (
          <section role="status">
            <h2>{shown.dryRun ? 'Dry run: nothing is saved yet' : 'Result'}</h2>
            <ul class="events">
              {shown.outcomes.map((outcome) => (
                <Result outcome={outcome} dryRun={shown.dryRun} />
              ))}
            </ul>
          </section>
        ) : null}
      </div>
    </>
  );
}
