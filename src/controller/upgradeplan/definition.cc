#include "upgradeplan/definition.h"

namespace mk::controller::upgradeplan {

const char* const kDefinition = R"(
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: plans.upgrade.mk.io}
  spec:
    group: upgrade.mk.io
    names: {kind: Plan, listKind: PlanList, plural: plans, singular: plan}
    scope: Cluster
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
      - {name: Version, type: string, jsonPath: .spec.version}
      - {name: Complete, type: string, jsonPath: ".status.conditions[?(@.type=='Complete')].status"}
      - {name: Message, type: string, jsonPath: ".status.conditions[?(@.type=='Complete')].message"}
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              description: The release to install, and the nodes that get it. Servers upgrade before agents.
              type: object
              required: [url, version]
              properties:
                url:
                  description: The URL at which the release's files are served. An http:// URL needs publicKey.
                  type: string
                  pattern: ^https?://.+$
                version:
                  description: The version to install, as `mk version` prints it. Nodes that run it are skipped.
                  type: string
                  pattern: ^v[0-9].*$
                publicKey:
                  description: A public key in PEM that must verify the signature of the release's checksums. By
                    default a node uses the key that its install script has saved, if any.
                  type: string
                concurrency:
                  description: The number of nodes that upgrade at the same time. The default is 1.
                  type: integer
                  minimum: 1
                  default: 1
                nodeSelector:
                  description: Selects the nodes to upgrade by their labels. By default all are upgraded.
                  type: object
                  properties:
                    matchLabels: {type: object, additionalProperties: {type: string}}
                    matchExpressions:
                      type: array
                      items:
                        type: object
                        required: [key, operator]
                        properties:
                          key: {type: string}
                          operator: {type: string, enum: [In, NotIn, Exists, DoesNotExist]}
                          values: {type: array, items: {type: string}}
            status:
              type: object
              properties:
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status]
                    properties:
                      type: {type: string}
                      status: {type: string}
                      reason: {type: string}
                      message: {type: string}
                      lastTransitionTime: {type: string}
)";

}  // namespace mk::controller::upgradeplan
