// What a user has changed in an object, as a JSON patch (RFC 6902) for the object's present state.

import { parseDocument, type Tags, visit } from 'yaml';

type Fields = Record<string, unknown>;

/** Like kubectl, it reads YAML 1.1 without timestamps and numbers in base 60. */
function fieldsOf(text: string): Fields {
  const customTags = (tags: Tags) =>
    tags.filter((each) => typeof each === 'string' || !(each.tag.endsWith(':timestamp') || each.format === 'TIME'));
  const document = parseDocument(text, { version: '1.1', customTags });
  if (document.errors[0]) throw document.errors[0];
  // The library takes "." for a number, and "<<" for a merge.
  visit(document, {
    Scalar(key, node) {
      if (Number.isNaN(node.value) || (typeof node.value === 'symbol' && key !== 'key')) node.value = node.source;
    },
  });
  const fields: unknown = document.toJS();
  if (!isMap(fields) || !isMap(fields.metadata)) throw new Error('The text is not an object with metadata.');
  return fields;
}

function isMap(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

const same = (one: unknown, other: unknown) => JSON.stringify(one) === JSON.stringify(other);

function operations(path: string, base: unknown, mine: unknown, present: unknown): object[] {
  if (same(base, mine) || same(mine, present)) return [];
  if (isMap(mine) && isMap(present)) {
    const old = isMap(base) ? base : {};
    const step = (key: string) => `${path}/${key.replaceAll('~', '~0').replaceAll('/', '~1')}`;
    return Object.keys({ ...old, ...mine }).flatMap((key) => operations(step(key), old[key], mine[key], present[key]));
  }
  const names = (list: unknown) => Array.isArray(list) && list.map((each) => each?.name ?? each);
  if (
    Array.isArray(base) &&
    Array.isArray(mine) &&
    Array.isArray(present) &&
    same(names(base), names(mine)) &&
    same(names(base), names(present)) &&
    (same(base, present) || new Set(base.map((each) => each?.name)).size === base.length)
  )
    return mine.flatMap((each, index) => operations(`${path}/${index}`, base[index], each, present[index]));
  // Such a value is written whole, which would undo the other change.
  const hasParts = (value: unknown) => typeof value === 'object' || String(value).includes('\n');
  if ([base, present].some(hasParts) && !same(base, present))
    throw new Error(`Somebody else has changed ${path} meanwhile. Copy your change, discard, and edit again.`);
  if (present === undefined) return [{ op: 'add', path, value: mine }];
  return [
    { op: 'test', path, value: present },
    mine === undefined ? { op: 'remove', path } : { op: 'replace', path, value: mine },
  ];
}

/** The user has turned `base` into `edited`. The changes hold only for `present`, so `guard` must precede them. */
export function patchOf(base: string, edited: string, present: string): { guard: object; changes: object[] } {
  const [old, mine, now] = [fieldsOf(base), fieldsOf(edited), fieldsOf(present)];
  const { uid, resourceVersion } = now.metadata as Fields;
  if (uid !== (old.metadata as Fields).uid) throw new Error('The object was deleted and created again since your edit began.');
  (mine.metadata as Fields).resourceVersion = resourceVersion;
  const guard = { op: 'test', path: '/metadata/resourceVersion', value: resourceVersion };
  return { guard, changes: operations('', old, { status: old.status, ...mine }, now) };
}
