// Splits a manifest into its objects, and applies them with server-side apply.

import { isMap, isSeq, parse, parseAllDocuments } from 'yaml';
import { ask, getIfExists, Refusal } from './api';
import { discover, findKind, splitApiVersion } from './discovery';
import { Thing } from './feed';
import { pathOf, Place } from './route';
import { comparable, readable, YAML } from './yaml';

interface Entry {
  object: Thing;
  /** The server gets the user's text, so that values such as 0644 and `yes` mean what they mean to kubectl. */
  text: string;
}

export interface Options {
  ns: string;
  force: boolean;
  dryRun: boolean;
}

export interface Outcome {
  subject: string;
  /** "unchecked": a dry run cannot check it, because it needs an object that the manifest creates. */
  result: 'created' | 'changed' | 'unchanged' | 'unchecked' | 'refused';
  message?: string;
  isConflict?: boolean;
  place?: Place;
  change?: { before: string; after: string };
}

/** What copying from a web page leaves in a manifest, and what the parser would not name. */
const PASTE_MISTAKES: [RegExp, string][] = [
  [/^```/m, 'is a code fence of Markdown; remove it'],
  [/^ *\u00a0/m, 'is indented with no-break spaces; use ordinary spaces'],
];

function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split('\n').length;
}

function entriesOf(node: unknown, object: Thing | null, source: string): Entry[] {
  if (object === null) return [];
  if (!isMap(node)) throw new Error('The manifest has a document that is not an object.');
  const list = node.get('items');
  if (String(object.kind).endsWith('List') && isSeq(list))
    return list.items.flatMap((item, index) => entriesOf(item, object.items[index], source));
  const [start, end] = node.range!;
  const { apiVersion, kind, metadata } = object;
  if (!kind && Object.values<Thing | null>(object.services ?? {}).some((service) => service?.image ?? service?.build))
    throw new Error('This is a Docker Compose file, not a Kubernetes manifest; `kompose convert -f FILE` converts it.');
  for (const [field, value] of Object.entries({ apiVersion, kind, 'metadata.name': metadata?.name ?? metadata?.generateName }))
    if (!value || typeof value !== 'string')
      throw new Error(
        `The object at line ${lineAt(source, start)} ${value ? `needs quotes around its ${field}` : `has no ${field}`}.`,
      );
  const column = start - source.lastIndexOf('\n', start) - 1;
  return [{ object, text: `${' '.repeat(column)}${source.slice(start, end)}` }];
}

function split(source: string): Entry[] {
  try {
    return parseAllDocuments(source, { merge: true }).flatMap((document) => {
      if (document.errors[0]) throw document.errors[0];
      return entriesOf(document.contents, document.toJS(), source);
    });
  } catch (error) {
    for (const [pattern, advice] of PASTE_MISTAKES)
      if (pattern.test(source)) throw new Error(`Line ${lineAt(source, source.search(pattern))} ${advice}.`);
    throw error;
  }
}

const DEFINITION_TRIES = 20;
const DEFINITION_PAUSE = 250; // milliseconds

/** A new CustomResourceDefinition is served a moment after it is created. */
async function waitForKind(group: string, kind: string): Promise<void> {
  for (let tries = 0; tries < DEFINITION_TRIES && !findKind(group, kind); tries++) {
    await new Promise((resolve) => setTimeout(resolve, DEFINITION_PAUSE));
    await discover();
  }
}

async function send(text: string, place: Place, { force, dryRun }: Options): Promise<Omit<Outcome, 'subject'>> {
  const path = pathOf(place);
  const query = `fieldManager=mk-console&fieldValidation=Strict${dryRun ? '&dryRun=All' : ''}`;
  const before = readable((place.name && (await getIfExists(path, YAML))) ?? '');
  const after = readable(
    place.name
      ? await ask(`${path}?${query}&force=${force}`, {
          method: 'PATCH',
          type: 'application/apply-patch+yaml',
          accept: YAML,
          body: text,
        })
      : await ask(`${path}?${query}`, { method: 'POST', type: YAML, accept: YAML, body: text }),
  );
  if (comparable(before) === comparable(after)) return { result: 'unchanged', place };
  const name = place.name || (parse(after) as Thing).metadata.name;
  return { result: before ? 'changed' : 'created', place: { ...place, name }, change: { before, after } };
}

/** `created` has the objects that the manifest has created before this one. */
async function applyEntry({ object, text }: Entry, created: Thing[], options: Options): Promise<Outcome> {
  const { apiVersion = '', kind = '', metadata } = object;
  const { group, version } = splitApiVersion(apiVersion);
  const isDefinedHere = created.some(
    (each) => each.kind === 'CustomResourceDefinition' && each.spec.group === group && each.spec.names.kind === kind,
  );
  if (isDefinedHere && !options.dryRun) await waitForKind(group, kind);
  const served = findKind(group, kind);
  const ns = served?.namespaced ? metadata.namespace || options.ns : '';
  const subject = `${kind} ${ns ? `${ns}/` : ''}${metadata.name ?? metadata.generateName}`;
  const isInNewNamespace = created.some((each) => each.kind === 'Namespace' && each.metadata.name === ns);
  if (options.dryRun && (isDefinedHere || isInNewNamespace))
    return {
      subject,
      result: 'unchecked',
      message: `The server can check it only after this manifest has created its ${isDefinedHere ? 'definition' : 'namespace'}.`,
    };
  if (!served) return { subject, result: 'refused', message: `The cluster has no kind ${kind} in ${apiVersion}.` };
  try {
    return {
      subject,
      ...(await send(text, { group, version, resource: served.resource, ns, name: metadata.name ?? '' }, options)),
    };
  } catch (error) {
    const isConflict = error instanceof Refusal && error.causes.some(({ reason }) => reason === 'FieldManagerConflict');
    return { subject, result: 'refused', message: (error as Error).message, isConflict };
  }
}

/** Like kubectl, it keeps the order and goes on after a refusal. It throws if the text is no manifest. */
export async function applyManifest(source: string, options: Options): Promise<Outcome[]> {
  const entries = split(source.replace(/^\ufeff/, ''));
  if (!entries.length) throw new Error('The manifest has no objects.');
  await discover();
  const outcomes: Outcome[] = [];
  const created: Thing[] = [];
  for (const entry of entries) {
    const outcome = await applyEntry(entry, created, options);
    if (outcome.result === 'created') created.push(entry.object);
    outcomes.push(outcome);
  }
  return outcomes;
}
