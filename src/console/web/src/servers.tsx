// The servers and their health, as `mk members` lists them.

import type { JSX } from 'preact';
import { get } from './api';
import { Section } from './parts';
import { usePolled } from './poll';

interface Server {
  id: string;
  apiAddress: string;
  peerAddress: string;
  witness?: boolean;
  role: string;
  reachable: boolean;
  problems?: string[];
  differs?: boolean;
  otherFlags?: string[];
}

function conditions(server: Server): string[] {
  return [
    ...(server.reachable ? (server.problems ?? []) : ['it is unreachable']),
    ...(server.differs ? ['its state differs from that of the other servers'] : []),
    ...(server.otherFlags ?? []).map((flag) => `a flag differs from the leader's: ${flag}`),
  ];
}

/** A single server has no conditions, and is not shown. */
export function Servers(): JSX.Element | null {
  const read = (signal: AbortSignal) => get<{ items: Server[] }>('/mk/v1/servers', undefined, signal);
  const servers = usePolled('servers', 3, read).value?.items ?? [];
  if (servers.length < 2) return null;
  return (
    <Section title="Servers" count={servers.length}>
      <ul class="events">
        {servers.map((server) => {
          const wrong = conditions(server).join('; ');
          return (
            <li key={server.id}>
              <b>{server.witness ? `witness at ${server.peerAddress}` : server.apiAddress}</b> {server.role} {server.id}:{' '}
              <span class={wrong ? 'bad' : 'fine'}>{wrong || 'healthy'}</span>
            </li>
          );
        })}
      </ul>
    </Section>
  );
}
