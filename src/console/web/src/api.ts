// The way to the Kubernetes API: by `mk console` on this machine, which has the credentials, or straight to a server with
// the token of who has signed in.

import { parse } from 'yaml';
import { kept, Store } from './store';

/** `mk console` serves plain HTTP on loopback, a server always HTTPS. */
export const isLocal = location.protocol === 'http:';

/** Of `mk console` or of the API; it never leaves this tab but in requests to where the page is from. */
export const token = kept('token', '');

/** "yes" while changes are allowed: for this visit, after somebody has said so. */
export const mayChange = kept('change', '');
token.listen(() => mayChange.set(''));

/** Why the last session has ended. */
export const sessionEnd = new Store('');

export const TABLE = 'application/json;as=Table;v=v1;g=meta.k8s.io,application/json';

/** What the API says no to. */
export class Refusal extends Error {
  constructor(
    readonly status: number,
    message: string,
    readonly causes: { reason?: string; message?: string }[] = [],
  ) {
    super(message);
  }
}

interface Options {
  method?: string;
  accept?: string;
  type?: string;
  body?: string;
  signal?: AbortSignal;
  /** It changes nothing, although its method is not GET. */
  isReading?: boolean;
}

function headers(accept: string): Record<string, string> {
  return token.value ? { Accept: accept, Authorization: `Bearer ${token.value}` } : { Accept: accept };
}

async function refusal(answer: Response): Promise<Refusal> {
  const text = await answer.text();
  let status: { message?: string; details?: { causes?: Refusal['causes'] } } | undefined;
  try {
    status = parse(text); // JSON or YAML
  } catch {
    // It is plain text.
  }
  const message = status?.message ?? (text.trim() || `the server answered with ${answer.status}`);
  if (answer.status === 401 && !isLocal) {
    sessionEnd.set('The token has expired or was revoked. Sign in again; what you have typed is kept for the same user.');
    token.set('');
  }
  return new Refusal(answer.status, message, status?.details?.causes);
}

/** Whatever could change something needs the user's word first. */
export async function request(path: string, options: Options = {}): Promise<Response> {
  const { method = 'GET', accept = 'application/json', type = 'application/json', body, signal } = options;
  if (method !== 'GET' && !options.isReading && !mayChange.value)
    throw new Refusal(0, 'the console is read-only: allow changes first');
  const asked = body === undefined ? headers(accept) : { ...headers(accept), 'Content-Type': type };
  const answer = await fetch(path, { method, headers: asked, body, signal });
  if (!answer.ok) throw await refusal(answer);
  return answer;
}

/** The text of an answer. */
export async function ask(path: string, options?: Options): Promise<string> {
  return (await request(path, options)).text();
}

export async function getIfExists(path: string, accept?: string): Promise<string | undefined> {
  try {
    return await ask(path, { accept });
  } catch (error) {
    if (error instanceof Refusal && error.status === 404) return undefined;
    throw error;
  }
}

export async function get<T>(path: string, accept?: string, signal?: AbortSignal): Promise<T> {
  return JSON.parse(await ask(path, { accept, signal })) as T;
}

export function base64url(bytes: Uint8Array): string {
  return btoa(String.fromCharCode(...bytes)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

/** A WebSocket, which has no headers: the token goes among the protocols, as Kubernetes has it. */
export function socket(path: string, protocol: string): WebSocket {
  const url = new URL(path, location.href);
  url.protocol = isLocal ? 'ws:' : 'wss:';
  url.hash = '';
  const encoded = base64url(new TextEncoder().encode(token.value));
  const out = new WebSocket(url, [protocol, `base64url.bearer.authorization.k8s.io.${encoded}`]);
  out.binaryType = 'arraybuffer';
  return out;
}

/** An answer by a stream of `mk console` (src/console/door.cc says why). */
function openLocally(path: string, accept: string, signal: AbortSignal): Promise<Response> {
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    const stream = socket(`/console/stream?${new URLSearchParams({ path, accept })}`, 'mk.stream');
    const end = () => stream.close();
    let body: ReadableStreamDefaultController<Uint8Array>;
    const content = new ReadableStream<Uint8Array>({ start: (made) => void (body = made), cancel: end });
    signal.addEventListener('abort', end, { once: true });
    stream.onmessage = ({ data }: MessageEvent<string | ArrayBuffer>) => {
      if (typeof data === 'string') resolve(new Response(content, { status: Number(data) }));
      else body.enqueue(new Uint8Array(data));
    };
    stream.onclose = ({ code }) => {
      signal.removeEventListener('abort', end);
      const lost = new TypeError('the connection was lost');
      reject(lost);
      try {
        if (code === 1000) body.close();
        else body.error(lost);
      } catch {
        // Whoever read it has left.
      }
    };
  });
}

/** Lines of an answer as they come, several at a time; ends when the server ends it, and throws when it is lost. */
export async function* lines(path: string, accept: string, signal: AbortSignal): AsyncGenerator<string[]> {
  const answer = isLocal ? await openLocally(path, accept, signal) : await fetch(path, { headers: headers(accept), signal });
  if (!answer.ok) throw await refusal(answer);
  const reader = answer.body!.getReader();
  const text = new TextDecoder();
  let rest = '';
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) break;
      const parts = (rest + text.decode(value, { stream: true })).split('\n');
      rest = parts.pop()!;
      if (parts.length) yield parts;
    }
    if (rest) yield [rest];
  } finally {
    void reader.cancel().catch(() => undefined);
  }
}

/** Waits, less long if the machine's network comes back meanwhile. */
export function pause(milliseconds: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      removeEventListener('online', end);
      signal.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, milliseconds);
    addEventListener('online', end);
    signal.addEventListener('abort', end);
  });
}
