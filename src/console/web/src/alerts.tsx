// The receivers, alerts and silences, as `mk alert list` shows them.

import type { JSX } from 'preact';
import { ago, Facts, Table } from './facts';
import type { Status } from './findings';
import { Section, Unavailable, usePaged } from './parts';

export function Alerts({ status }: { status?: Status }): JSX.Element | null {
  const { receivers = [], items = [], silences = [] } = status?.alerts ?? {};
  const [shown, more] = usePaged(items, 5);
  if (!status) return null;
  const names = receivers.map(({ name, error }) => (
    <div key={name} class={error ? 'bad' : ''}>
      {error ? `cannot send to ${name}: ${error}` : name}
    </div>
  ));
  const silent = silences.map(({ reason, namespace, until }) => (
    <div key={`${reason} ${namespace}`} class="busy">
      {reason || 'all reasons'}
      {namespace ? ` in namespace ${namespace}` : ''} until {new Date(until).toLocaleString()}
    </div>
  ));
  const rows = shown.map((each) => [each.subject, each.reason, each.silenced ? `${each.status}, silenced` : each.status, ago(each.since)]);
  if (status.unknown.alerts) return <Unavailable what="The list of alerts" error={status.unknown.alerts} />;
  return (
    <Section title="Alerts" count={items.length}>
      <Facts
        facts={[
          ['Receivers', names.length ? names : <span class="busy">none; the setting alert-receiver adds one</span>],
          ['Silences', silent],
        ]}
      />
      {rows.length ? <Table compact columns={['Subject', 'Reason', 'State', 'Since']} rows={rows} /> : null}
      {more}
    </Section>
  );
}
