// What a user has changed in an object, as a JSON patch (RFC 6902) for the object's present state.

import { parse, type Tags } from 'yaml';

type Fields = Record<string, unknown>;

/** Like kubectl, it reads YAML 1.1 without timestamps and numbers in base 60. */
function fieldsOf(text: string): Fields {
  const customTags = (tags: Tags) =>
    tags.filter((each) => typeof each === 'string' || !(each.tag.endsWith(':timestamp') || each.format === 'TIME'));
  const fields: unknown = parse(text, { version: '1.1', customTags });
  if (!isMap(fields) || !isMap(fields.metadata)) throw new Error('The text is not an object with metadata.');
  delete fields.metadata.resourceVersion;
  return fields;
}

function isMap(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

const same = (one: unknown, other: unknown) => JSON.stringify(one) === JSON.stringify(other);

/** Each operation tests the value that it replaces, so the server refuses it if that value changes after the preview. */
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
    same(names(base), names(present))
  )
    return mine.flatMap((each, index) => operations(`${path}/${index}`, base[index], each, present[index]));
  if (present === undefined) return [{ op: 'add', path, value: mine }];
  return [
    { op: 'test', path, value: present },
    mine === undefined ? { op: 'remove', path } : { op: 'replace', path, value: mine },
  ];
}

/** The user has turned `base` into `edited`, and the server has `present`. */
export function patchOf(base: string, edited: string, present: string): string {
  const [old, now] = [fieldsOf(base), fieldsOf(present)];
  const identity = { op: 'test', path: '/metadata/uid', value: (now.metadata as Fields).uid };
  return JSON.stringify([identity, ...operations('', old, { status: old.status, ...fieldsOf(edited) }, now)]);
}
