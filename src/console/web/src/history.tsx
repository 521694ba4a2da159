// The timeline of an application, as `mk history` has it.

import type { JSX } from 'preact';
import { get } from './api';
import type { Application } from './findings';
import { Age, Section, Unavailable, usePaged } from './parts';
import { usePolled } from './poll';

interface Timeline {
  items: { time: string; count: number; what: string; node?: string; pod?: string; image?: string; output?: string }[];
  unchecked?: string[];
  outputHidden?: boolean;
}

/** Another `version` reads it again. */
export function History({ of: { namespace, name }, version }: { of: Application; version: unknown }): JSX.Element {
  const path = `/console/history?${new URLSearchParams({ namespace, name })}`;
  const { value, error } = usePolled(path, 30, (signal) => get<Timeline>(path, undefined, signal), version);
  const [shown, more] = usePaged([...(value?.items ?? [])].reverse(), 10);
  return (
    <Section title="History" count={value?.items.length}>
      <ul class="events">
        {shown.map(({ time, count, what, node, pod, image, output }) => (
          <li key={time + what + pod}>
            <Age since={time} /> {what}{' '}
            <small>{[count > 1 && `${count} times`, pod, image, node].filter(Boolean).join(', ')}</small>
            {output ? <pre class="text">{output}</pre> : null}
          </li>
        ))}
      </ul>
      {more}
      <Unavailable what="The history" error={error} />
      <Unavailable what="A part of the history" error={value?.unchecked?.join('; ')} />
      <Unavailable what="The output of containers" error={value?.outputHidden && 'you lack read permission'} />
    </Section>
  );
}
