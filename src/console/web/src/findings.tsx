// The findings of `mk doctor`.

import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { get, mayChange, token } from './api';
import { Change, Confirm } from './confirm';
import { fullName, splitApiVersion } from './discovery';
import { Copied, Opens } from './parts';
import { pathOf, Place } from './route';
import { kept, Store, use } from './store';
import { now } from './words';

interface Reference {
  apiVersion: string;
  resource: string;
  namespace: string;
  name: string;
}

interface Statement {
  about: string; // "pod shop/front and 2 like it"
  what: string;
  reason: string;
  object?: Reference;
  alike?: Reference[];
}

export interface Finding extends Statement {
  cure: string; // "COMMAND" or "COMMAND    # what it changes"
  command?: string;
  severity: 'critical' | 'warning' | 'note';
  repairs?: boolean;
  decision?: boolean;
  requests?: Change[];
  consequences?: Statement[];
}

export interface Application {
  kind: string;
  namespace: string;
  name: string;
  state: string;
  ready: number;
  wanted: number;
  restarts: number;
  addresses: string[];
  data?: { state: string; time?: string; place?: string }; // absent if it writes to no place
}

/** What `mk status -o json` prints. */
export interface Status {
  problems: number;
  applications: Application[];
  nodes: { name: string; disk?: { percent: number; usedBytes: number; availableBytes: number } }[];
  onlyNamespace?: string;
  alerts?: {
    receivers: { name: string; error: string }[];
    items: { subject: string; reason: string; status: string; since: string; silenced: boolean }[];
    silences: { reason: string; namespace: string; until: string }[];
  };
  unknown: Record<string, string | undefined>; // why a part is missing
}

/** An item of `mk volume list -o json`. */
export interface Volume extends Record<'volume' | 'claim' | 'node' | 'state' | 'lastBackup' | 'backup', string> {
  notSavedReason?: string;
  copies?: { node: string; state: string; primary: boolean; outdatedSince: string; problem: string }[];
}

export interface Report {
  status: Status;
  volumes: Volume[];
  site: string;
  findings: Finding[];
  unread: string[]; // what this user may not read
  unchecked?: string[]; // what could not be examined for another reason
}

const SOON = 700; // milliseconds that changes are gathered for
const LATER = 30_000; // Time alone makes findings too, and no watch tells of that.
const TIMEOUT = 120_000; // of a request, and of its result

interface Examination {
  report?: Report;
  error?: unknown;
}

/** An examination reads the whole cluster. So all pages share the last one, and a longer pause follows each. */
const latest = new Store<Examination & { user?: string; time: number }>({ time: 0 });
/** The name of the cluster, as the last examination has told it. */
export const site = kept('site', '');
let wantedNamespace: string | undefined;
let isExamining = false;

/** The namespace of a service account's token. Those of `mk kubeconfig token` are all in kube-system. */
function namespaceOfToken(): string {
  try {
    const claims = JSON.parse(atob(token.value.split('.')[1]!.replaceAll('-', '+').replaceAll('_', '/')));
    return claims['kubernetes.io'].namespace.replace(/^kube-system$/, '');
  } catch {
    return '';
  }
}

async function examine(ns: string): Promise<void> {
  wantedNamespace = ns || namespaceOfToken();
  if (isExamining) return;
  isExamining = true;
  while (wantedNamespace !== undefined) {
    const user = token.value;
    const began = performance.now();
    const answer = get<Report>(`/console/findings?namespace=${wantedNamespace}`, undefined, AbortSignal.timeout(TIMEOUT));
    wantedNamespace = undefined;
    const result: Examination = await answer.then(
      (report) => ({ report }),
      (error: unknown) => ({ error }),
    );
    if (result.report) site.set(result.report.site);
    latest.set({ ...result, user, time: Date.now() });
    await new Promise((resolve) => setTimeout(resolve, Math.min(SOON + (performance.now() - began) * 5, LATER)));
  }
  isExamining = false;
}

/** It asks again when `version` changes. `ns` is examined for a user who may not see all namespaces. */
export function useReport(version: unknown, ns: string): Examination {
  const period = Math.floor(use(now) / LATER);
  useEffect(() => void examine(ns), [version, ns, period]);
  const last = use(latest);
  return last.user === token.value && Date.now() - last.time < TIMEOUT ? last : {};
}

/** For a part of a page that has asked for the report already. */
export function useLastReport(): Report | undefined {
  const last = use(latest);
  return last.user === token.value ? last.report : undefined;
}

function placeOf({ apiVersion, resource, namespace, name }: Reference): Place {
  return { ...splitApiVersion(apiVersion), resource, ns: namespace, name };
}

/** Whether the object is the finding's cause, is like it, or suffers from it. */
export function concerns({ object, alike = [], consequences = [] }: Finding, place: Place): boolean {
  return [object, ...alike, ...consequences.flatMap((each) => [each.object, ...(each.alike ?? [])])].some(
    (each) => each?.name === place.name && each.namespace === place.ns && fullName(placeOf(each)) === fullName(place),
  );
}

function Subject({ of: { about, object } }: { of: Statement }): JSX.Element {
  return object ? (
    <a data-row href={`#${pathOf(placeOf(object))}`}>
      {about}
    </a>
  ) : (
    <span>{about}</span>
  );
}

function Cure({ finding: { cure, command = '', repairs, decision, requests, object } }: { finding: Finding }): JSX.Element {
  const comment = cure.slice(command.length).replace(/^\s*# /, '');
  const isLog = object && command.includes(' logs ');
  const allowed = use(mayChange);
  return (
    <div class="cure">
      <b class={repairs ? 'fine' : decision ? 'busy' : ''}>{repairs ? 'Repair' : decision ? 'Decision' : 'Next step'}</b>
      <div>
        {comment ? <p class="why">{comment}</p> : null}
        {command ? <Copied text={command} /> : null}
        {allowed && requests ? (
          <Opens text="Dry run">
            <Confirm title={`The repair ${comment}`} verb="Apply the repair" requests={requests} />
          </Opens>
        ) : null}
        {isLog ? <a href={`#${pathOf(placeOf(object))}?logs`}>Open the log</a> : null}
      </div>
    </div>
  );
}

/** On a phone, the style sheet shortens each finding that is `brief`, until the user opens it. */
export function Findings({ findings = [], brief }: { findings?: Finding[]; brief?: boolean }): JSX.Element {
  const [opened, setOpened] = useState<string[]>([]);
  const isBrief = ({ about, reason }: Finding) => brief && !opened.includes(about + reason);
  return (
    <ul>
      {findings.map((finding) => (
        <li class={`finding ${finding.severity} ${isBrief(finding) ? 'brief' : ''}`} key={finding.about + finding.reason}>
          <h2>
            <Subject of={finding} /> <span class={finding.severity === 'note' ? 'state' : 'state bad'}>{finding.reason}</span>
            {finding.severity === 'warning' ? null : <small> {finding.severity}</small>}
          </h2>
          <p>{finding.what.startsWith(`${finding.reason}: `) ? finding.what.slice(finding.reason.length + 2) : finding.what}</p>
          <ul class="consequences" aria-label="Consequences">
            {finding.consequences?.map((each) => (
              <li>
                <Subject of={each} />: {each.what}
              </li>
            ))}
          </ul>
          {finding.cure ? <Cure finding={finding} /> : null}
          <button type="button" class="unfold" onClick={() => setOpened([...opened, finding.about + finding.reason])}>
            Show what to do
          </button>
        </li>
      ))}
    </ul>
  );
}
