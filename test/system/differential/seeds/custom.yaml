# A CustomResourceDefinition to change, and a custom resource whose definition uses most schema keywords.
definitions:
  - metadata: {name: things.b.test}
    spec:
      group: b.test
      scope: Namespaced
      names: {plural: things, kind: Thing}
      versions:
        - name: v1
          served: true
          storage: true
          subresources: {status: {}}
          additionalPrinterColumns:
            - {name: Count, type: integer, jsonPath: .spec.count}
            - {name: List, type: string, jsonPath: .spec.list}
            - {name: Ratio, type: number, jsonPath: .spec.ratio}
          schema:
            openAPIV3Schema:
              type: object
              properties:
                status: {type: object, properties: {ready: {type: integer, minimum: 0}}}
                spec:
                  type: object
                  required: [word]
                  x-kubernetes-validations:
                    - {rule: self.count != 0, messageExpression: '"no " + self.word', fieldPath: .count}
                    - {rule: "!has(self.url) || isURL(self.url)"}
                  properties:
                    word: {type: string, maxLength: 9, pattern: "^[a-z]+$"}
                    count: {type: integer, default: 1, maximum: 9, x-kubernetes-validations: [{rule: self >= oldSelf}]}
                    mode: {type: string, enum: [A, B], default: A, nullable: true}
                    url: {type: string, maxLength: 99}
                    ip: {type: string, format: ipv4}
                    cidr: {type: string, format: cidr}
                    at: {type: string, format: date-time}
                    ratio: {type: number, multipleOf: 2, minimum: 0, exclusiveMinimum: true}
                    port: {x-kubernetes-int-or-string: true}
                    raw: {type: object, x-kubernetes-preserve-unknown-fields: true}
                    map: {type: object, maxProperties: 1, additionalProperties: {type: string, minLength: 1}}
                    set: {type: array, x-kubernetes-list-type: set, items: {type: string}}
                    one:
                      type: object
                      properties: {a: {type: string}, b: {type: string}}
                      oneOf: [{required: [a]}, {required: [b]}]
                    inner:
                      type: object
                      x-kubernetes-embedded-resource: true
                      properties: {kind: {type: string}, apiVersion: {type: string}}
                    list:
                      type: array
                      maxItems: 3
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys: [name]
                      items:
                        type: object
                        required: [name]
                        properties:
                          name: {type: string}
                          port:
                            type: integer
                            default: 80
                            x-kubernetes-validations: [{rule: self == oldSelf, reason: FieldValueForbidden}]
seeds:
  - {apiVersion: b.test/v1, kind: Thing, spec: {word: abc, count: 3, list: [{name: a}]}}
  - apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata: {name: as.a.test}
    spec:
      group: a.test
      scope: Cluster
      names: {plural: as, kind: A}
      versions:
        - name: v1
          served: true
          storage: true
          schema:
            openAPIV3Schema:
              type: object
              properties: {a: {type: string}, b: {type: array, items: {type: integer}}, c: {type: object}}
