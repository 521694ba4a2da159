# Valid objects of the groups networking.k8s.io and discovery.k8s.io.
seeds:
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    spec: {rules: [{host: a.test, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: a, port: {number: 80}}}}]}}]}
  - {apiVersion: networking.k8s.io/v1, kind: IngressClass, spec: {controller: a.test/b}}
  - {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, spec: {podSelector: {}}}
  - apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    spec:
      podSelector: {}
      egress: [{to: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}], ports: [{port: 80, endPort: 90}]}]
  - {apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, spec: {cidrs: [10.9.0.0/24]}}
  - {apiVersion: networking.k8s.io/v1, kind: IPAddress, metadata: {name: 10.8.0.1}, spec: {parentRef: {resource: as, name: a}}}
  - {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, endpoints: [{addresses: [10.0.0.7]}], ports: [{name: a, port: 80}]}
  - {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: FQDN}
