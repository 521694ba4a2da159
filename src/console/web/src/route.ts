// Where the user is: behind the # stands a page's name, or the API path of what is shown.

import { token } from './api';
import { findKind, splitApiVersion } from './discovery';
import { Store } from './store';

/** A list or an object of the API. */
export interface Place {
  group: string; // "" for the core
  version: string;
  resource: string; // "pods"
  ns: string;
  name: string; // "": the list
}

export interface Route {
  path: string;
  view: string; // part of an object's page: "logs"
  place?: Place;
}

const PLACE = /^\/api(?:s\/([^/]+))?\/([^/]+)(?:\/namespaces\/([^/]+)(?=\/))?\/([^/]+)(?:\/([^/]+))?$/;

function placeOf(path: string): Place | undefined {
  const found = PLACE.exec(path);
  if (!found) return undefined;
  const [group = '', version = '', ns = '', resource = '', name = ''] = found.slice(1).map((part) => decode(part));
  return { group, version, ns, resource, name };
}

function decode(part: string | undefined): string | undefined {
  try {
    return part && decodeURIComponent(part);
  } catch {
    return part;
  }
}

export function pathOf({ group, version, resource, ns, name }: Partial<Place>): string {
  const parts = [...(group ? ['apis', group] : ['api']), version ?? 'v1'];
  if (ns) parts.push('namespaces', ns);
  parts.push(resource ?? '');
  if (name) parts.push(name);
  return parts.map((part) => `/${encodeURIComponent(part)}`).join('');
}

/** The address that `mk console` prints has the key to it; nothing of it stays in the history. */
function read(): Route {
  const key = /^#key=(\w+)/.exec(location.hash)?.[1];
  if (key) {
    token.set(key);
    history.replaceState(null, '', location.pathname);
  }
  const [path = '', view = ''] = location.hash.slice(1).split('?');
  return { path: path || '/', view, place: placeOf(path) };
}

export const route = new Store(read());
addEventListener('hashchange', () => route.set(read()));

export function go(path: string): void {
  location.hash = path;
}

/** The plural is a guess until discovery has answered. */
export function linkTo(apiVersion: string, kind: string, name: string, ns = ''): string {
  const { group, version } = splitApiVersion(apiVersion);
  const { resource = `${kind}s`.toLowerCase(), namespaced = true } = findKind(group, kind) ?? {};
  return `#${pathOf({ group, version, resource, ns: namespaced ? ns : '', name })}`;
}
