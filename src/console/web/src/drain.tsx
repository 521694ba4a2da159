// The dialog that drains a node.

import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { mergePatch, send } from './confirm';
import { Consent, evictAll, Eviction, planDrain, Verdict } from './eviction';
import { items } from './facts';
import { Thing } from './feed';
import { useLastReport } from './findings';
import { isReady, keyOf } from './metrics';
import { Action, Dialog, Problem } from './parts';
import { pathOf } from './route';
import { kept } from './store';
import { plural } from './words';

const QUESTIONS: [Consent, string][] = [
  ['ignore-daemonsets', 'Leave the pods of DaemonSets running'],
  ['delete-emptydir-data', 'Delete the data in emptyDir volumes'],
  ['force', 'Delete pods that no controller will replace'],
];

const MOODS = { Waiting: 'busy', Terminating: 'busy', Evicted: 'fine', Failed: 'bad' };

/** The node's uid and the consents of the drain that runs in this tab, whose dialog returns after a reload. */
const running = kept('drain', '');

export function draining({ metadata }: Thing): Consent[] | undefined {
  const [uid, ...consents] = running.value.split(' ');
  return uid === metadata.uid ? (consents as Consent[]) : undefined;
}

function names(verdicts: Verdict[]): string {
  return verdicts.map(({ pod }) => keyOf(pod.metadata)).join(', ');
}

function Plan({ plan, given, give }: { plan: Verdict[]; given: Consent[]; give: (all: Consent[]) => void }): JSX.Element {
  const evicted = plan.filter(({ evict }) => evict);
  const local = useLastReport()?.volumes.flatMap(({ claim, node, copies }) => (node && !copies ? [claim] : []));
  const tied = evicted.filter(({ pod: { metadata, spec } }) =>
    items(spec.volumes).some((each) => local?.includes(`${metadata.namespace}/${each.persistentVolumeClaim?.claimName}`)),
  );
  const toggle = (consent: Consent) =>
    give(given.includes(consent) ? given.filter((each) => each !== consent) : [...given, consent]);
  return (
    <>
      <p>This cordons the node and evicts {plural(evicted.length, 'pod')}, as fast as the disruption budgets allow.</p>
      <details>
        <summary>Pods to evict</summary>
        {names(evicted)}
      </details>
      {tied.length ? (
        <p class="busy">These pods have data on this node, so they stay Pending until it is uncordoned: {names(tied)}</p>
      ) : null}
      {QUESTIONS.map(([consent, question]) => {
        const concerned = plan.filter(({ needs }) => needs.includes(consent));
        return concerned.length ? (
          <div class="consent" key={consent}>
            <label>
              <input type="checkbox" checked={given.includes(consent)} onChange={() => toggle(consent)} /> {question}
            </label>
            <p class="why">{names(concerned)}</p>
          </div>
        ) : null;
      })}
    </>
  );
}

function Progress({ evictions }: { evictions: Eviction[] }): JSX.Element {
  return (
    <ul class="events">
      {evictions.map(({ pod, state, message }) => (
        <li key={pod.metadata.uid}>
          {keyOf(pod.metadata)} <span class={`state ${MOODS[state]}`}>{state}</span>
          {message ? <p class="why">{message}</p> : null}
        </li>
      ))}
    </ul>
  );
}

export function Drain({ node: object }: { node: Thing }): JSX.Element {
  const node = object.metadata.name;
  const [plan, setPlan] = useState<Verdict[]>();
  const [error, setError] = useState<unknown>();
  const [given, setGiven] = useState(draining(object) ?? []);
  const [wasInterrupted] = useState(Boolean(draining(object)));
  const [isRunning, setRunning] = useState(false);
  const [evictions, setEvictions] = useState<Eviction[]>();
  const [isDrained, setDrained] = useState(false);
  const [end] = useState(() => new AbortController());
  useEffect(() => {
    planDrain(node).then(setPlan).catch(setError);
    return () => {
      end.abort();
      running.set('');
    };
  }, []);
  const isAgreed = (verdicts: Verdict[]) => verdicts.every(({ needs }) => needs.every((each) => given.includes(each)));
  const drain = async () => {
    setEvictions(undefined);
    await send(mergePatch(pathOf({ resource: 'nodes', name: node }), { spec: { unschedulable: true } })[0]);
    const current = await planDrain(node); // Pods may have arrived before the cordon.
    setPlan(current);
    if (!isAgreed(current)) throw new Error('The node is cordoned, but it has new pods that need your consent.');
    const pods = current.filter(({ evict }) => evict).map(({ pod }) => pod);
    if (!(await evictAll(node, pods, setEvictions, end.signal))) throw new Error('Some pods could not be evicted.');
    running.set('');
    setDrained(true);
  };
  const start = () => {
    running.set([object.metadata.uid, ...given].join(' '));
    setRunning(true);
    return drain().finally(() => setRunning(false));
  };
  const button = <Action text="Drain" tone="danger" disabled={isRunning || !plan || !isAgreed(plan)} run={start} />;
  return (
    <Dialog title={`Drain ${node}`} actions={!isDrained && button}>
      {isReady(object) ? null : <p class="busy">The node is NotReady, so its pods stay Terminating until it returns.</p>}
      {wasInterrupted && !evictions ? <p class="busy">The drain was interrupted, and these pods are left.</p> : null}
      {error ? <Problem error={error} /> : null}
      {evictions ? <Progress evictions={evictions} /> : plan && <Plan plan={plan} given={given} give={setGiven} />}
      <p role="status" class={isDrained ? 'fine' : 'none'}>
        {isDrained
          ? 'The node is drained.'
          : evictions && 'If you close this dialog, the drain stops and the node stays cordoned.'}
      </p>
    </Dialog>
  );
}
