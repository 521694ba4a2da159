// The workloads outside kube-system, each with its state and the addresses that open it.

import type { JSX } from 'preact';
import { items, joined, link, Table } from './facts';
import { type Feed, objects, type Thing, useObjects } from './feed';
import { Missing, Section, State, usePaged } from './parts';

const WORKLOADS = [
  ['Deployment', 'deployments'],
  ['StatefulSet', 'statefulsets'],
  ['DaemonSet', 'daemonsets'],
] as const;
const WEB_PORTS = [80, 443, 3000, 8000, 8080, 8123, 8443];

/** Of the whole cluster; of one namespace for a user who may not see more. */
export function useVisible(root: string, resource: string, ns: string, query = ''): Feed | undefined {
  const all = useObjects(`${root}/${resource}${query}`);
  const some = useObjects(all?.refusal?.status === 403 && ns ? `${root}/namespaces/${ns}/${resource}${query}` : undefined);
  return some ?? all;
}

function balancerAddress({ status }: Thing): string | undefined {
  const [first] = items(status?.loadBalancer?.ingress);
  return first?.ip?.includes(':') ? `[${first.ip}]` : (first?.ip ?? first?.hostname);
}

/** Only a plain host and path become a link, so no object can choose another scheme or add credentials. */
function webAddress(isSecure: boolean, host: string | undefined, path = '/'): string[] {
  if (!host || !/^([a-z\d.-]+|\[[\da-f:]+\])(:\d+)?$/.test(host)) return [];
  return [`http${isSecure ? 's' : ''}://${host}${/^\/[\w./~-]+$/.test(path) ? path : ''}`];
}

function ofIngress(ingress: Thing, service: string): string[] {
  const { rules, tls, defaultBackend } = ingress.spec;
  const isSecure = (host?: string) => items(tls).some(({ hosts }) => !hosts || hosts.includes(host));
  const ofRules = items(rules).flatMap(({ host, http }) =>
    items(http?.paths)
      .filter(({ backend }) => backend?.service?.name === service)
      .flatMap(({ path }) => webAddress(isSecure(host), host ?? balancerAddress(ingress), path)),
  );
  return defaultBackend?.service?.name === service ? [...ofRules, ...webAddress(false, balancerAddress(ingress))] : ofRules;
}

function ofRoute({ metadata, spec }: Thing, service: string, gateways: Thing[]): string[] {
  const rule = items(spec.rules).find(({ backendRefs }) =>
    items(backendRefs).some(({ name, namespace = metadata.namespace }) => name === service && namespace === metadata.namespace),
  );
  const [parent] = items(spec.parentRefs);
  const gateway = gateways.find(
    (each) => each.metadata.name === parent?.name && each.metadata.namespace === (parent?.namespace ?? metadata.namespace),
  );
  const listener = items(gateway?.spec.listeners).find(
    ({ name, protocol }) => protocol.startsWith('HTTP') && (parent?.sectionName ?? name) === name,
  );
  if (!rule || !listener) return [];
  const port = [80, 443].includes(listener.port) ? '' : `:${listener.port}`;
  const hosts: (string | undefined)[] = spec.hostnames ?? [listener.hostname ?? items(gateway?.status?.addresses)[0]?.value];
  const path = items(rule.matches)[0]?.path?.value;
  return hosts.flatMap((host) => webAddress(listener.protocol === 'HTTPS', host && host + port, path));
}

function ofBalancer(service: Thing): string[] {
  const host = service.metadata.annotations?.['mk.io/local-name']?.split(',')[0]?.trim() ?? balancerAddress(service);
  if (!balancerAddress(service)) return [];
  return items(service.spec.ports)
    .filter(({ port, protocol, name = '', appProtocol = name }) => protocol === 'TCP' && (WEB_PORTS.includes(port) || /^(http|web)/.test(appProtocol)))
    .flatMap(({ port, name = '', appProtocol = name }) =>
      webAddress(port % 1000 === 443 || /^(https|websecure)/.test(appProtocol), [80, 443].includes(port) ? host : `${host}:${port}`),
    );
}

function selects({ spec: { selector } }: Thing, { spec: { template } }: Thing): boolean {
  const terms = Object.entries(selector ?? {});
  return terms.length > 0 && terms.every(([key, value]) => template.metadata?.labels?.[key] === value);
}

function replicas({ spec, status = {} }: Thing): [ready: number, wanted: number] {
  return [status.readyReplicas ?? status.numberReady ?? 0, spec.replicas ?? status.desiredNumberScheduled ?? 0];
}

function stateOf(workload: Thing): string {
  const [ready, wanted] = replicas(workload);
  return wanted === 0 ? 'Stopped' : ready >= wanted ? 'Ready' : ready > 0 ? 'Partly unavailable' : 'Unavailable';
}

export function Applications({ ns }: { ns: string }): JSX.Element {
  const feeds = [
    useVisible('/apis/apps/v1', WORKLOADS[0][1], ns),
    useVisible('/apis/apps/v1', WORKLOADS[1][1], ns),
    useVisible('/apis/apps/v1', WORKLOADS[2][1], ns),
  ];
  const services = objects(useVisible('/api/v1', 'services', ns));
  const ingresses = objects(useVisible('/apis/networking.k8s.io/v1', 'ingresses', ns));
  const routes = objects(useVisible('/apis/gateway.networking.k8s.io/v1', 'httproutes', ns));
  const gateways = objects(useObjects(routes.length ? '/apis/gateway.networking.k8s.io/v1/gateways' : undefined));
  const rank = (workload: Thing) => `${Number(!stateOf(workload).endsWith('navailable'))} ${workload.metadata.namespace} ${workload.metadata.name}`;
  const all = WORKLOADS.flatMap(([kind], index) => objects(feeds[index]).map((workload) => ({ kind, workload })))
    .filter(({ workload }) => workload.metadata.namespace !== 'kube-system')
    .sort((one, other) => rank(one.workload).localeCompare(rank(other.workload)));
  const [shown, more] = usePaged(all, 12);
  const rows = shown.map(({ kind, workload }) => {
    const { name, namespace } = workload.metadata;
    const isBeside = ({ metadata }: Thing) => metadata.namespace === namespace;
    const addresses = services
      .filter((service) => isBeside(service) && selects(service, workload))
      .flatMap((service) => [
        ...ingresses.filter(isBeside).flatMap((ingress) => ofIngress(ingress, service.metadata.name)),
        ...routes.filter(isBeside).flatMap((route) => ofRoute(route, service.metadata.name, gateways)),
        ...ofBalancer(service),
      ]);
    const links = [...new Set(addresses)].slice(0, 4).map((address) => (
      <a key={address} href={address} target="_blank" rel="noopener noreferrer">
        {address.replace(/^http:\/\//, '')}
      </a>
    ));
    return [
      link('apps/v1', kind, name, namespace),
      namespace,
      <State key="state" text={stateOf(workload)} />,
      replicas(workload).join(' of '),
      joined(links),
    ];
  });
  return (
    <Section title="Applications" count={feeds[0]?.loaded ? all.length : undefined}>
      {feeds[0]?.loaded ? <Table columns={['Name', 'Namespace', 'State', 'Ready pods', 'Open']} rows={rows} /> : <Missing feed={feeds[0]} />}
      {more}
    </Section>
  );
}
