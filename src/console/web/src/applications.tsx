// The workloads outside kube-system, each with its state, its addresses and the backup of its data, as `mk status` lists them.

import type { JSX } from 'preact';
import { ago, joined, link, Table } from './facts';
import { type Feed, useFeed } from './feed';
import type { Application, Status } from './findings';
import { Section, State, Unavailable, usePaged } from './parts';

/** Of the whole cluster; of one namespace for a user who may not see more. */
export function useVisible(root: string, resource: string, ns: string, query = ''): Feed | undefined {
  const all = useFeed(`${root}/${resource}${query}`);
  const some = useFeed(all?.refusal?.status === 403 && ns ? `${root}/namespaces/${ns}/${resource}${query}` : undefined);
  return some ?? all;
}

/** The server builds a URL only from a plain host and path. */
export function addressesOf(application: Application | undefined): JSX.Element[] {
  return joined(
    (application?.addresses ?? []).map((address) =>
      /^https?:\/\//.test(address) ? (
        <a key={address} href={address} target="_blank" rel="noopener noreferrer">
          {address.replace(/^http:\/\//, '')}
        </a>
      ) : (
        address
      ),
    ),
  );
}

function backupOf({ data }: Application): JSX.Element | string | undefined {
  if (data?.state === 'Saved') return <>Saved {ago(data.time)}</>;
  if (data?.state === 'NotSaved') return <span class="state bad">Not saved: {data.place}</span>;
  if (data?.state === 'Unknown') return <span class="state unknown">Backup unknown: you may not list volumes</span>;
  return data && 'Opted out';
}

export function Applications({ status }: { status?: Status }): JSX.Element | null {
  const [shown, more] = usePaged(status?.applications ?? [], 12);
  if (!status) return null;
  const rows = shown.map((each) => [
    link('apps/v1', each.kind, each.name, each.namespace),
    each.namespace,
    <State key="state" text={each.state} />,
    `${each.ready} of ${each.wanted}`,
    addressesOf(each),
    backupOf(each),
  ]);
  const { applications, addresses } = status.unknown;
  if (applications) return <Unavailable what="The list of applications" error={applications} />;
  return (
    <Section title="Applications" count={status.applications.length}>
      <Table compact columns={['Name', 'Namespace', 'State', 'Ready pods', 'Address', 'Backup']} rows={rows} />
      {more}
      <Unavailable what="The list of addresses" error={addresses} />
    </Section>
  );
}
