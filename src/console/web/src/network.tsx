// The network as a picture: what comes in by which route, to which service, to which pods; and who may speak to whom.

import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { get } from './api';
import { items, link, Table } from './facts';
import { objects, Thing, useFeed, useObjects } from './feed';
import { concerns, Finding, useReport } from './findings';
import { ingressPaths } from './kinds/network';
import { keyOf } from './metrics';
import { Missing, Section, Unavailable } from './parts';
import { usePolled } from './poll';
import { linkTo } from './route';

/** As doctor::connections_of() has them. */
interface Peer {
  namespace?: string; // of a pod
  name: string;
  ports: string;
  unknownPorts?: string;
  cause?: string;
}

interface Connections {
  pods: { namespace: string; name: string; state: string }[];
  unknown: string[];
  ingress?: Peer[];
  egress?: Peer[];
}

interface Box {
  id: string;
  title: string;
  note: string;
  link: string;
  to: string[]; // boxes of the next column
  problem?: string; // why no traffic takes this way
}

function servicesOf(services: Thing[], slices: Thing[]): Box[] {
  return services.map(({ metadata, spec }) => ({
    id: `${metadata.namespace}/${metadata.name}`,
    title: metadata.name,
    note: ((spec.ports ?? []) as Thing[]).map(({ port }) => port).join(', '),
    link: linkTo('v1', 'Service', metadata.name, metadata.namespace),
    to: slices
      .filter(
        (each) =>
          keyOf({ ...each.metadata, name: each.metadata.labels?.['kubernetes.io/service-name'] ?? '' }) === keyOf(metadata),
      )
      .flatMap(({ endpoints }) => items(endpoints).flatMap(({ targetRef }) => (targetRef ? [keyOf(targetRef)] : []))),
  }));
}

/** The findings of an Ingress that gets no traffic. */
const CLOSING = ['NotServed', 'PortUnavailable'];

function problemOfRoute({ status }: Thing): string | undefined {
  const conditions = ((status?.parents ?? []) as Thing[]).flatMap((parent) => (parent.conditions ?? []) as Thing[]);
  return conditions.some((each) => each.type === 'Accepted' && each.status === 'True') ? undefined : 'has no Gateway';
}

/** Ingresses, HTTPRoutes, and Services that are open to the outside by themselves. */
function entrancesOf(ingresses: Thing[], routes: Thing[], services: Thing[], findings: Finding[] = []): Box[] {
  const named = (apiVersion: string, kind: string, { metadata }: Thing, hosts: string[], names: string[]): Box => ({
    id: `${kind}/${metadata.namespace}/${metadata.name}`,
    title: hosts.filter(Boolean).join(', ') || metadata.name,
    note: kind,
    link: linkTo(apiVersion, kind, metadata.name, metadata.namespace),
    to: names.map((name) => (name.includes('/') ? name : `${metadata.namespace}/${name}`)),
  });
  return [
    ...ingresses.map((each) => {
      const paths = ingressPaths(each);
      const names = paths.flatMap(({ backend }) => backend?.service?.name ?? []);
      const hosts = [...new Set(paths.map(({ host = '' }) => host))];
      const { namespace: ns = '', name } = each.metadata;
      const place = { group: 'networking.k8s.io', version: 'v1', resource: 'ingresses', ns, name };
      const problem = findings.find((finding) => CLOSING.includes(finding.reason) && concerns(finding, place))?.reason;
      return { ...named('networking.k8s.io/v1', 'Ingress', each, hosts, names), problem };
    }),
    ...routes.map((each) => {
      const backends = ((each.spec.rules ?? []) as Thing[]).flatMap((rule) => (rule.backendRefs ?? []) as Thing[]);
      const names = backends.map(({ name, namespace }) => (namespace ? `${namespace}/${name}` : name) as string);
      const box = named('gateway.networking.k8s.io/v1', 'HTTPRoute', each, each.spec.hostnames ?? [], names);
      return { ...box, problem: problemOfRoute(each) };
    }),
    ...services
      .filter(({ spec }) => ['LoadBalancer', 'NodePort'].includes(spec.type))
      .map((each) => {
        const ports = ((each.spec.ports ?? []) as Thing[]).map(
          (port) => `:${each.spec.type === 'NodePort' ? port.nodePort : port.port}`,
        );
        return { ...named('v1', 'Service', each, ports, [each.metadata.name]), note: each.spec.type };
      }),
  ];
}

/** Each box near those that it leads to, so that few lines cross. */
function ordered(boxes: Box[], next: { id: string }[]): Box[] {
  const places = new Map(next.map(({ id }, index) => [id, index]));
  const middle = ({ to }: Box) =>
    to.reduce((sum, id) => sum + (places.get(id) ?? 0), 0) / to.length || (to.length ? 0 : Infinity);
  return boxes.sort((one, other) => middle(one) - middle(other) || (one.id < other.id ? -1 : 1));
}

const STEP = 46; // pixels from one box to the next

function Lines({ from, to, column }: { from: Box[]; to: { id: string }[]; column: number }): JSX.Element {
  const places = new Map(to.map(({ id }, index) => [id, index]));
  const y = (index: number) => index * STEP + 20;
  return (
    <svg
      class="lines"
      style={{ gridColumn: column }}
      height={Math.max(from.length, to.length) * STEP}
      viewBox={`0 0 100 ${Math.max(from.length, to.length, 1) * STEP}`}
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      {from.flatMap((box, index) =>
        box.to
          .filter((id) => places.has(id) && !box.problem)
          .map((id) => {
            const end = y(places.get(id)!);
            return <path key={box.id + id} d={`M0 ${y(index)} C50 ${y(index)} 50 ${end} 100 ${end}`} />;
          }),
      )}
    </svg>
  );
}

function Peers({ title, peers }: { title: string; peers: Peer[] }): JSX.Element {
  const rows = peers.map((peer) => [
    peer.namespace ? link('v1', 'Pod', peer.name, peer.namespace, keyOf(peer)) : peer.name,
    peer.ports,
    peer.cause && (
      <>
        <span class="state unknown">perhaps {peer.unknownPorts}</span> {peer.cause}
      </>
    ),
  ]);
  return (
    <div class="bounded">
      <h3>{title}</h3>
      <Table columns={['Peer', 'Ports', 'Unknown']} rows={rows} />
    </div>
  );
}

export function Network({ ns }: { ns: string }): JSX.Element {
  const at = (group: string, resource: string) => `${group}${ns ? `/namespaces/${ns}` : ''}/${resource}`;
  const slices = useObjects(at('/apis/discovery.k8s.io/v1', 'endpointslices'));
  const services = useObjects(at('/api/v1', 'services'));
  const ingresses = useObjects(at('/apis/networking.k8s.io/v1', 'ingresses'));
  const routes = useObjects(at('/apis/gateway.networking.k8s.io/v1', 'httproutes'));
  const rules = useFeed(at('/apis/networking.k8s.io/v1', 'networkpolicies'));
  const count = useFeed(at('/api/v1', 'pods'))?.rows.size;
  const { report } = useReport(`${services?.version} ${ingresses?.version}`, ns);
  const [chosen, setChosen] = useState('');
  const [namespace = '', name = ''] = (chosen || `${ns}/`).split('/');
  const read = async (signal: AbortSignal) => ({
    ...(await get<Connections>(`/console/connections?${new URLSearchParams({ namespace, name })}`, undefined, signal)),
    chosen,
  });
  const { value, error } = usePolled(ns, 15, read, `${chosen} ${rules?.version} ${count}`);
  if (error) return <Unavailable what="The picture" error={error} />;
  if (!services?.loaded || !value) return <Missing feed={services?.loaded ? undefined : services} />;

  const pods = value.pods.filter((each) => !ns || each.namespace === ns).map((each) => ({ ...each, id: keyOf(each) }));
  const middle = ordered(servicesOf(objects(services), objects(slices)), pods);
  const left = ordered(entrancesOf(objects(ingresses), objects(routes), objects(services), report?.findings), middle);
  const { ingress, egress } = value.chosen === chosen ? value : ({} as Connections);
  const sources = new Set(ingress?.map(keyOf));
  const where = (id: string) => (ns ? '' : `${id.split('/').at(-2)}: `);
  const box = (each: Box) => (
    <li key={each.id}>
      <a href={each.link}>{each.title}</a>
      <small class={each.problem ? 'bad' : ''}>
        {where(each.id)}
        {each.note} {each.problem}
      </small>
    </li>
  );
  return (
    <Section title="Who reaches what">
      <div class="picture">
        <h3>From outside</h3>
        <span />
        <h3>Services</h3>
        <span />
        <h3>Pods</h3>
        <ul>{left.map(box)}</ul>
        <Lines from={left} to={middle} column={2} />
        <ul>{middle.map(box)}</ul>
        <Lines from={middle} to={pods} column={4} />
        <ul>
          {pods.map(({ id, name, state }) => (
            <li key={id} class={id === chosen ? 'chosen' : !ingress ? '' : sources.has(id) ? 'may' : 'not'}>
              <button aria-pressed={id === chosen} onClick={() => setChosen(id === chosen ? '' : id)}>
                {name}
              </button>
              <small>
                {where(id)}
                {state}
              </small>
            </li>
          ))}
        </ul>
      </div>
      {ingress && egress ? (
        <div class="pair peers" role="status">
          <Peers title={`May connect to ${name}`} peers={ingress} />
          <Peers title={`${name} may connect to cluster DNS, and to`} peers={egress} />
        </div>
      ) : (
        <p class="none">Select a pod to see which connections the NetworkPolicies allow.</p>
      )}
      <Unavailable
        what={`The list of ${value.unknown.join(' and ')}`}
        error={value.unknown.length > 0 && 'you lack read permission'}
      />
    </Section>
  );
}
