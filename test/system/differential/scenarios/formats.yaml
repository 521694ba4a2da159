# String formats and other rules of a CRD's schema that generated values do not reach.
definitions:
  - metadata: {name: formats.d.test}
    spec:
      group: d.test
      scope: Cluster
      names: {plural: formats, kind: Format}
      versions:
        - name: v1
          served: true
          storage: true
          subresources: {scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}}
          selectableFields: [{jsonPath: .spec.word}]
          schema:
            openAPIV3Schema:
              type: object
              properties:
                spec: {type: object, properties: {replicas: {type: integer}, word: {type: string}}}
                long: {type: string, format: duration, x-kubernetes-validations: [{rule: "self > duration('24h')"}]}
                open: {type: object, properties: {a: {type: string}}, additionalProperties: true}
                inner: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}
                duration: {type: string, format: duration}
                ipv4: {type: string, format: ipv4}
                ipv6: {type: string, format: ipv6}
                cidr: {type: string, format: cidr}
                mac: {type: string, format: mac}
                hostname: {type: string, format: hostname}
                email: {type: string, format: email}
                uri: {type: string, format: uri}
                date: {type: string, format: date}
                date-time: {type: string, format: date-time}
                uuid: {type: string, format: uuid}
                byte: {type: string, format: byte}
                k8s-short-name: {type: string, format: k8s-short-name}
steps:
  - request: POST /apis/d.test/v1/formats
    body: &format {apiVersion: d.test/v1, kind: Format, metadata: {name: a}, spec: {word: a}}
  - {request: "GET /apis/d.test/v1/formats?fieldSelector=spec.", suffixes: [word=a, word=b, replicas=1]}
  - {request: PATCH /apis/d.test/v1/formats/a, patch: strategic, body: {}}
  - request: PATCH /apis/d.test/v1/formats/a?dryRun=All
    patch: merge
    bodies:
      - spec: {replicas: -1}
      - long: 2 days
      - long: 1d
      - open: {a: b, c: d}
      - inner: {apiVersion: v1, kind: A, metadata: {name: a, labels: {a: b}}}
      - inner: {apiVersion: v1, kind: A, metadata: {name: a/b, labels: {"b c": d}}}
      - inner: {apiVersion: v1}
      - duration: "1h30m"
      - duration: "1d"
      - duration: "3 days"
      - duration: "2 Weeks and 1hr"
      - duration: "1"
      - duration: "a"
      - duration: "5 parsecs"
      - duration: "-1.5s"
      - duration: ""
      - ipv4: "10.0.0.7"
      - ipv4: "010.0.0.1"
      - ipv4: "::ffff:10.0.0.7"
      - ipv4: "fd00::7"
      - ipv4: "10.0.0.256"
      - ipv4: "10.0.0"
      - ipv6: "fd00::7"
      - ipv6: "::ffff:10.0.0.7"
      - ipv6: "10.0.0.7"
      - ipv6: "fd00::7%a"
      - cidr: "10.0.0.7/24"
      - cidr: "010.0.0.0/8"
      - cidr: "fd00::/64"
      - cidr: "10.0.0.0/33"
      - cidr: "10.0.0.0/+8"
      - cidr: "10.0.0.7"
      - mac: "00:00:5e:00:53:01"
      - mac: "00-00-5E-00-53-01"
      - mac: "0000.5e00.5301"
      - mac: "00:00:5e:00:53"
      - mac: "a"
      - hostname: "a"
      - hostname: "a-b"
      - hostname: "ab-c"
      - hostname: "a.test"
      - hostname: "a.b"
      - hostname: "a-b.c1.test"
      - hostname: "bücher.test"
      - hostname: "-a.test"
      - hostname: "a_b.test"
      - hostname: "10.0.0.7"
      - hostname: "a.test."
      - email: "a@b.test"
      - email: "a@b"
      - email: "A B <a@b.test>"
      - email: "a.b+c@b.test"
      - email: "a"
      - email: "@b"
      - email: "a b@c"
      - email: "a..b@c"
      - uri: "https://a.test/b?c#d"
      - uri: "https://a.test/b c"
      - uri: "/a"
      - uri: "*"
      - uri: "mailto:a@b"
      - uri: "a/b"
      - uri: "a"
      - uri: "https://a b/"
      - uri: ""
      - date: "2020-01-31"
      - date: "2020-02-31"
      - date: "2020-1-1"
      - date-time: "2020-01-01T00:00:00Z"
      - date-time: "2020-01-01t00:00:00.5z"
      - date-time: "2020-01-01T00:00:00+02:00"
      - date-time: "2020-01-01T24:00:00Z"
      - date-time: "2020-01-01T00:00:00"
      - date-time: "2020-01-01"
      - uuid: "20200000-0000-4000-8000-00000000000A"
      - uuid: "2020000000004000800000000000000a"
      - uuid: "a"
      - byte: "YQ=="
      - byte: "YQ"
      - byte: "a!"
      - k8s-short-name: "a-b"
      - k8s-short-name: "a.b"
      - k8s-short-name: "A"
