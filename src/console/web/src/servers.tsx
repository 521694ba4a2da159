// The servers and their health, as `mk members` lists them.

import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { get, pause } from './api';
import { Section } from './parts';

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

const PERIOD = 3000; // milliseconds; health is not an object, so it has no watch

/** Empty while the list cannot be read, because old health would mislead. */
function useServers(): Server[] {
  const [servers, setServers] = useState<Server[]>([]);
  useEffect(() => {
    const end = new AbortController();
    const { signal } = end;
    const run = async () => {
      while (!signal.aborted) {
        const list = await get<{ items: Server[] }>('/mk/v1/servers', undefined, signal).catch(() => undefined);
        if (!signal.aborted) setServers(list?.items ?? []);
        await pause(list && list.items.length > 1 ? PERIOD : 20 * PERIOD, signal);
      }
    };
    void run();
    return () => end.abort();
  }, []);
  return servers;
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
  const servers = useServers();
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
