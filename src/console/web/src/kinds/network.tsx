// Services, the routes to them, and NetworkPolicies.

import type { ComponentChildren, JSX } from 'preact';
import { chips, items, joined, kindLink, KindView, link, pairs, Table } from '../facts';
import { objects, Thing, useObjects } from '../feed';
import { Related } from '../grid';
import { Missing, Section, State } from '../parts';
import { pathOf } from '../route';
import { labelQuery, termsOf } from '../selectors';
import { SelectedPods } from './workloads';

const GATEWAY = 'gateway.networking.k8s.io';

function loadBalancerAddresses(status?: Thing): string[] {
  return items(status?.loadBalancer?.ingress).map(({ ip, hostname }) => ip ?? hostname);
}

export function ingressPaths({ spec }: Thing): { host?: string; path?: string; pathType?: string; backend?: Thing }[] {
  const paths = items(spec.rules).flatMap(({ host, http }) => items(http?.paths).map((path) => ({ ...path, host })));
  return spec.defaultBackend ? [...paths, { pathType: 'default backend', backend: spec.defaultBackend }] : paths;
}

function Endpoints({ of: { metadata } }: { of: Thing }): JSX.Element {
  const query = labelQuery({ matchLabels: { 'kubernetes.io/service-name': metadata.name } });
  const feed = useObjects(
    `${pathOf({ group: 'discovery.k8s.io', resource: 'endpointslices', ns: metadata.namespace })}?${query}`,
  );
  const rows = objects(feed).flatMap((slice) =>
    items(slice.endpoints).map(({ addresses, conditions, targetRef, nodeName }) => [
      addresses.join(', '),
      items(slice.ports)
        .map(({ port }) => port)
        .join(', '),
      <State text={conditions?.ready === false ? 'NotReady' : 'Ready'} />,
      link('v1', targetRef?.kind, targetRef?.name, metadata.namespace),
      link('v1', 'Node', nodeName),
    ]),
  );
  return (
    <Section title="Endpoints">
      {feed?.loaded ? <Table columns={['Address', 'Ports', 'State', 'Pod', 'Node']} rows={rows} /> : <Missing feed={feed} />}
    </Section>
  );
}

export const service: KindView = {
  facts: ({ metadata, spec, status }) => [
    ['Type', spec.type],
    ['DNS name', `${metadata.name}.${metadata.namespace}.svc`],
    ['Address', spec.externalName ?? spec.clusterIPs?.join(', ')],
    ['From outside', [...loadBalancerAddresses(status), ...(spec.externalIPs ?? [])].join(', ')],
    ['External traffic', spec.externalTrafficPolicy],
    ['Selector', spec.selector ? chips(pairs(spec.selector)) : 'none'],
  ],
  Sections({ object }) {
    const { namespace: ns, name } = object.metadata;
    const { ports, selector } = object.spec;
    const rows = items(ports).map((port) => [port.name, `${port.port}/${port.protocol}`, port.targetPort, port.nodePort]);
    const isIngressToIt = (each: Thing) => ingressPaths(each).some(({ backend }) => backend?.service?.name === name);
    const isRouteToIt = ({ spec }: Thing) =>
      items(spec.rules).some((rule) => items(rule.backendRefs).some((to) => to.name === name && (to.namespace ?? ns) === ns));
    return (
      <>
        <Section title="Ports">
          <Table columns={['Name', 'Port', 'Target port', 'Node port']} rows={rows} />
        </Section>
        <Endpoints of={object} />
        <SelectedPods of={object} selector={selector && { matchLabels: selector }} />
        <Related title="Ingresses" group="networking.k8s.io" resource="ingresses" ns={ns} keep={isIngressToIt} optional />
        <Related title="Routes" group={GATEWAY} resource="httproutes" ns={ns} keep={isRouteToIt} optional />
      </>
    );
  },
};

export const ingress: KindView = {
  facts: ({ spec, status }) => [
    ['Class', link('networking.k8s.io/v1', 'IngressClass', spec.ingressClassName)],
    ['Address', loadBalancerAddresses(status).join(', ') || 'none'],
  ],
  Sections({ object }) {
    const ns = object.metadata.namespace;
    const rules = ingressPaths(object).map(({ host = '*', path, pathType, backend }) => [
      host,
      path,
      pathType,
      kindLink('v1', 'Service', backend?.service?.name, ns) ?? `${backend?.resource?.kind} ${backend?.resource?.name}`,
      backend?.service?.port?.number ?? backend?.service?.port?.name,
    ]);
    const tls = items(object.spec.tls).map(({ hosts = ['*'], secretName }) => [
      hosts.join(', '),
      kindLink('v1', 'Secret', secretName, ns) ?? 'the default certificate',
    ]);
    return (
      <>
        <Section title="Rules">
          <Table columns={['Host', 'Path', 'Match', 'Backend', 'Port']} rows={rules} />
        </Section>
        <Section title="TLS">
          <Table columns={['Hosts', 'Certificate']} rows={tls} />
        </Section>
      </>
    );
  },
};

/** A reference of the Gateway API, whose schema has filled in the group and the kind. */
function referenceLink({ group, kind = '', name, namespace }: Thing, from: Thing): JSX.Element | undefined {
  return kindLink(group ? `${group}/v1` : 'v1', kind, name, namespace ?? from.metadata.namespace);
}

function matchText({ method, path, headers, queryParams }: Thing): string {
  const others = [headers, queryParams].flatMap(items).map(({ name, value }) => `${name}=${value}`);
  return [method, path?.type, path?.value, ...others].filter(Boolean).join(' ');
}

export const httpRoute: KindView = {
  facts: (route) => [
    ['Hosts', route.spec.hostnames?.join(', ') ?? '*'],
    ['Parents', joined(items(route.spec.parentRefs).map((parent) => referenceLink(parent, route)))],
  ],
  Sections({ object }) {
    const rules = items(object.spec.rules).map(({ matches, filters, backendRefs }) => [
      items(matches).map((match) => <div>{matchText(match)}</div>),
      items(filters)
        .map(({ type }) => type)
        .join(', '),
      items(backendRefs).map((to) => (
        <div>
          {joined([referenceLink(to, object), to.port && `port ${to.port}`, backendRefs.length > 1 && `weight ${to.weight}`])}
        </div>
      )),
    ]);
    const conditions = items(object.status?.parents).flatMap((parent) =>
      items(parent.conditions).map(({ type, status, reason, message }) => [
        parent.parentRef.name,
        type,
        <State text={status} />,
        message || reason,
      ]),
    );
    return (
      <>
        <Section title="Rules">
          <Table columns={['Matches', 'Filters', 'Backends']} rows={rules} />
        </Section>
        <Section title="Conditions">
          <Table columns={['Parent', 'Type', 'Status', 'Message']} rows={conditions} />
        </Section>
      </>
    );
  },
};

export const gateway: KindView = {
  facts: ({ spec, status }) => [
    ['Class', link(`${GATEWAY}/v1`, 'GatewayClass', spec.gatewayClassName)],
    [
      'Address',
      items(status?.addresses)
        .map(({ value }) => value)
        .join(', '),
    ],
  ],
  Sections({ object }) {
    const { namespace, name } = object.metadata;
    const rows = items(object.spec.listeners).map((listener) => [
      listener.name,
      `${listener.port}/${listener.protocol}`,
      listener.hostname ?? '*',
      joined(items(listener.tls?.certificateRefs).map((each) => referenceLink(each, object))),
      items(object.status?.listeners).find((each) => each.name === listener.name)?.attachedRoutes,
    ]);
    const namesIt = ({ metadata, spec }: Thing) =>
      items(spec.parentRefs).some((parent) => parent.name === name && (parent.namespace ?? metadata.namespace) === namespace);
    return (
      <>
        <Section title="Listeners">
          <Table columns={['Name', 'Port', 'Host', 'Certificates', 'Attached routes']} rows={rows} />
        </Section>
        <Related title="Routes" group={GATEWAY} resource="httproutes" keep={namesIt} />
      </>
    );
  },
};

function peerText({ ipBlock, podSelector, namespaceSelector }: Thing): string {
  if (ipBlock) return ipBlock.cidr + (ipBlock.except ? ` except ${ipBlock.except.join(', ')}` : '');
  const selected = (what: string, terms: string[]) => (terms.length ? `${what} with ${terms.join(', ')}` : `all ${what}`);
  return `${selected('pods', termsOf(podSelector))} in ${namespaceSelector ? selected('namespaces', termsOf(namespaceSelector)) : 'this namespace'}`;
}

function policyRows(direction: string, rules: Thing[]): ComponentChildren[][] {
  if (!rules.length) return [[direction, 'none', 'none']];
  return rules.map(({ from, to, ports }) => [
    direction,
    items(from ?? to)
      .map(peerText)
      .join('; ') || 'all',
    items(ports)
      .map(({ port = 'all', endPort, protocol }) => `${port}${endPort ? `-${endPort}` : ''}/${protocol}`)
      .join(', ') || 'all',
  ]);
}

export const networkPolicy: KindView = {
  facts: ({ spec }) => [['Applies to', peerText(spec)]],
  Sections({ object }) {
    const { spec } = object;
    const rows = (spec.policyTypes as string[]).flatMap((type) => policyRows(type, items(spec[type.toLowerCase()])));
    return (
      <>
        <Section title="Allowed traffic">
          <Table columns={['Direction', 'Peers', 'Ports']} rows={rows} />
        </Section>
        <SelectedPods of={object} selector={spec.podSelector ?? {}} />
      </>
    );
  },
};
