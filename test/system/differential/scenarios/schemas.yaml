# Schemas of CustomResourceDefinitions, each put into one definition as a dry run.
shared:
  - &keyed {type: array, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [k]}
  - &one {type: object, properties: {a: {type: string}}}
  - &schema {op: replace, path: /spec/versions/0/schema/openAPIV3Schema}
definitions:
  - metadata: {name: schemas.e.test}
    spec:
      group: e.test
      scope: Cluster
      names: {plural: schemas, kind: Schema}
      versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: *one}}]
steps:
  - request: PATCH /apis/apiextensions.k8s.io/v1/customresourcedefinitions/schemas.e.test?dryRun=All
    patch: json
    bodies:
      - [{<<: *schema, value: {type: object, properties: {a: {type: object, properties: {b: {type: string}}, additionalProperties: true}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {type: object, properties: {b: {type: string}}, additionalProperties: false}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {type: object, additionalProperties: false}}}}]
      - [{<<: *schema, value: {type: object, additionalProperties: {type: string}}}]
      - [{<<: *schema, value: {x-kubernetes-preserve-unknown-fields: true}}]
      - [{<<: *schema, value: {type: object, properties: {kind: {type: integer}}}}]
      - [{<<: *schema, value: {type: object, properties: {kind: {type: string, default: A}}}}]
      - [{<<: *schema, value: {type: object, properties: {metadata: {type: object, properties: {name: {type: string, maxLength: 9}}}}}}]
      - [{<<: *schema, value: {type: object, properties: {metadata: {type: object, properties: {labels: {type: object}}}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {type: string}}, anyOf: [{required: [a]}, {properties: {b: {minLength: 1}}}]}}]
      - [{<<: *schema, value: {type: object, properties: {a: {type: object, anyOf: [{properties: {b: {minLength: 1}}}]}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {x-kubernetes-int-or-string: true, anyOf: [{type: integer}, {type: string}]}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {x-kubernetes-int-or-string: true, anyOf: [{type: string}, {type: integer}]}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {x-kubernetes-int-or-string: true, allOf: [{anyOf: [{type: integer}, {type: string}]}]}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {type: string, oneOf: [{description: a}, {pattern: '('}]}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {type: array, x-kubernetes-list-type: set, items: {type: object}}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {type: array, x-kubernetes-list-type: set, items: {type: object, x-kubernetes-map-type: atomic}}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {type: array, x-kubernetes-list-type: set, items: {type: string, nullable: true}}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {<<: *keyed, items: {type: object, required: [k], properties: {k: {type: object}}}}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {<<: *keyed, items: {type: object, properties: {k: {type: string}}}}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {<<: *keyed, items: {type: object, properties: {k: {type: string, default: a}}}}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {<<: *keyed, items: {type: object}}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {type: object, default: {b: 1}}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {type: object, default: {}, required: [b], properties: {b: {type: string, default: a}}}}}}]
      - [{<<: *schema, value: {type: object, properties: {a: {type: integer, default: 1, x-kubernetes-validations: [{rule: self > 1}]}}}}]
      - [{<<: *schema, value: {<<: *one, x-kubernetes-validations: [{rule: 'true', fieldPath: .a}]}}]
      - [{<<: *schema, value: {<<: *one, x-kubernetes-validations: [{rule: 'true', fieldPath: "['a']"}]}}]
      - [{<<: *schema, value: {<<: *one, x-kubernetes-validations: [{rule: 'true', fieldPath: .b}]}}]
      - [{<<: *schema, value: {<<: *one, x-kubernetes-validations: [{rule: 'true', reason: Other}]}}]
      - [{<<: *schema, value: {<<: *one, x-kubernetes-validations: [{rule: 'true', message: "a\nb"}]}}]
      - [{<<: *schema, value: {<<: *one, x-kubernetes-validations: [{rule: "true ||\nfalse"}]}}]
      - [{<<: *schema, value: {<<: *one, x-kubernetes-validations: [{rule: "self.a.matches('(')"}]}}]
      - [{<<: *schema, value: {<<: *one, x-kubernetes-validations: [{rule: "duration('a') > duration('1s')"}]}}]
      - [{<<: *schema, value: {<<: *one, x-kubernetes-validations: [{rule: "timestamp('a') > timestamp(0)"}]}}]
      - [{<<: *schema, value: {<<: *one, x-kubernetes-validations: [{rule: self.b == 1}]}}]
      - [{<<: *schema, value: {<<: *one, x-kubernetes-validations: [{rule: self.a}]}}]
