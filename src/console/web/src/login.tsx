// Who has no token yet: one is written here, or an OpenID issuer gives it (authorization code with PKCE, RFC 7636).

import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { base64url, isLocal, sessionEnd, token } from './api';
import { Action, Problem } from './parts';

interface SignIn {
  issuer: string; // "": there is none
  client: string;
}

interface Endpoints {
  authorization_endpoint: string;
  token_endpoint: string;
}

const STATE = 'sign-in'; // what this tab remembers while it is away

const here = () => location.origin + location.pathname;

const random = () => base64url(crypto.getRandomValues(new Uint8Array(32)));

async function json<T>(url: string, options?: RequestInit): Promise<T> {
  const answer = await fetch(url, options);
  if (!answer.ok) throw new Error(`${new URL(url, location.href).host} answered with ${answer.status}`);
  return (await answer.json()) as T;
}

const endpointsOf = ({ issuer }: SignIn) => json<Endpoints>(`${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`);

async function leave(signIn: SignIn): Promise<void> {
  const { authorization_endpoint: endpoint } = await endpointsOf(signIn);
  const state = random(),
    verifier = random();
  sessionStorage.setItem(STATE, JSON.stringify({ state, verifier }));
  const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(verifier));
  const url = new URL(endpoint);
  const asked = {
    response_type: 'code',
    client_id: signIn.client,
    redirect_uri: here(),
    scope: 'openid profile email groups',
    state,
    code_challenge: base64url(new Uint8Array(digest)),
    code_challenge_method: 'S256',
  };
  for (const [name, value] of Object.entries(asked)) url.searchParams.set(name, value);
  location.assign(url);
}

/** With the code that the issuer has sent this tab back with. */
async function comeBack(signIn: SignIn, answer: URLSearchParams): Promise<void> {
  const { state, verifier } = JSON.parse(sessionStorage.getItem(STATE) ?? '{}') as { state?: string; verifier?: string };
  sessionStorage.removeItem(STATE);
  history.replaceState(null, '', location.pathname);
  if (!verifier || answer.get('state') !== state) throw new Error('This sign-in was not started in this tab. Try again.');
  if (answer.has('error')) throw new Error(answer.get('error_description') ?? answer.get('error')!);
  const body = new URLSearchParams({
    grant_type: 'authorization_code',
    code: answer.get('code') ?? '',
    redirect_uri: here(),
    client_id: signIn.client,
    code_verifier: verifier,
  });
  const { token_endpoint: endpoint } = await endpointsOf(signIn);
  const { id_token: given } = await json<{ id_token: string }>(endpoint, { method: 'POST', body });
  await signInWith(given);
}

async function signInWith(given: string): Promise<void> {
  if (/[^!-~]/.test(given)) throw new Error('The token has a space or a character that no token has. Copy all of it again.');
  const answer = await fetch('/apis/authentication.k8s.io/v1/selfsubjectreviews', {
    method: 'POST',
    headers: { Authorization: `Bearer ${given}`, 'Content-Type': 'application/json' },
    body: JSON.stringify({ apiVersion: 'authentication.k8s.io/v1', kind: 'SelfSubjectReview' }),
  });
  if (answer.status === 401) throw new Error('The server refuses the token: it is incomplete, has expired or was revoked.');
  if (!answer.ok && answer.status !== 403) throw new Error(`The server answered with ${answer.status}. Try again.`);
  // What the last user has typed is kept only for that user.
  const { username = random(), uid = '' } = answer.ok ? (await answer.json()).status.userInfo : {};
  const user = `${username} ${uid}`;
  const isOther = (sessionStorage.getItem('user') ?? user) !== user;
  const hasDrafts = Object.entries(sessionStorage).some(([key, text]) => key.startsWith('draft ') && text);
  if (isOther && hasDrafts && !confirm('This token is of another user. Discard what was typed in this tab?')) return;
  if (isOther) sessionStorage.clear();
  sessionStorage.setItem('user', user);
  token.set(given);
  if (isOther) location.reload();
}

/** Nothing of this user stays in the tab. */
export function signOut(): void {
  sessionStorage.clear();
  location.reload();
}

export function Login(): JSX.Element {
  const [signIn, setSignIn] = useState<SignIn>();
  const [error, setError] = useState<unknown>(sessionEnd.value);
  useEffect(() => {
    if (isLocal) return;
    const answer = new URLSearchParams(location.search);
    json<SignIn>('/console/login')
      .then((found) => {
        setSignIn(found);
        return answer.has('state') ? comeBack(found, answer) : undefined;
      })
      .catch(setError);
  }, []);
  if (isLocal)
    return (
      <main class="login">
        <h1>mk</h1>
        <p>
          Open the address that <code>mk console</code> has printed.
        </p>
      </main>
    );
  const enter = (event: SubmitEvent) => {
    event.preventDefault();
    const typed = String(new FormData(event.target as HTMLFormElement).get('token'));
    signInWith(typed.trim().replace(/^Bearer\s+/i, '')).catch(setError);
  };
  return (
    <main class="login">
      <h1>mk</h1>
      {error ? <Problem error={error} /> : null}
      {signIn?.issuer ? (
        <p>
          <Action text={`Sign in at ${new URL(signIn.issuer).host}`} run={() => leave(signIn)} />
        </p>
      ) : null}
      <form onSubmit={enter}>
        <label>
          Token <input name="token" type="password" autocomplete="off" required />
        </label>
        <button>Sign in</button>
      </form>
      <p>
        On a server, <code>mk kubeconfig token --role view</code> prints a token. It stays in this tab.
      </p>
    </main>
  );
}
