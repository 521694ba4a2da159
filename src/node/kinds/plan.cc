#include "kinds/definitions.h"

namespace mk::node {
namespace {

constexpr const char* kPlan = R"(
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
      - {name: Version, type: string, jsonPath: .status.latestVersion}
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
              x-kubernetes-validations:
              - rule: 'has(self.version) ? has(self.url) : has(self.channel) && !has(self.url)'
                message: set channel, or version and url
              - rule: >-
                  has(self.publicKey) && self.publicKey != '' || (has(self.version) ?
                  !has(self.url) || self.url.startsWith('https://') :
                  !has(self.channel) || self.channel.startsWith('https://'))
                message: an http:// URL needs publicKey, because anyone on the network path could replace the
                  release; use https://, or sign the release and set publicKey
              properties:
                channel:
                  description: The URL of a release channel, whose current release the nodes install. The
                    controller reads it every 15 minutes, unless version is set. A channel downgrades no node.
                    An http:// URL needs publicKey.
                  type: string
                  pattern: ^https?://[^?#]+$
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
                  properties: &selector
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
                window:
                  description: The times at which a node may begin its upgrade. By default it may always.
                  type: object
                  properties:
                    days:
                      description: The days of the week. By default the window is open on all.
                      type: array
                      minItems: 1
                      items:
                        type: string
                        enum: ['0', su, sun, sunday, '1', mo, mon, monday, '2', tu, tue, tuesday, '3', we, wed,
                          wednesday, '4', th, thu, thursday, '5', fr, fri, friday, '6', sa, sat, saturday]
                    startTime: {description: 'A time such as 22:30 or 10pm.', type: string}
                    endTime: {description: If it precedes startTime then the window spans midnight., type: string}
                    timeZone: {description: A name such as Europe/Berlin. The default is UTC., type: string}
                cordon:
                  description: Cordons each node during its upgrade.
                  type: boolean
                drain:
                  description: Cordons and drains each node before its upgrade. The fields are flags of kubectl
                    drain. ignoreDaemonSets and deleteEmptydirData are true by default.
                  type: object
                  properties:
                    timeout: {x-kubernetes-int-or-string: true}
                    gracePeriod: {type: integer}
                    deleteLocalData: {type: boolean}
                    deleteEmptydirData: {type: boolean}
                    ignoreDaemonSets: {type: boolean}
                    force: {type: boolean}
                    disableEviction: {type: boolean}
                    skipWaitForDeleteTimeout: {type: integer}
                    podSelector: {type: object, properties: *selector}
            status:
              type: object
              properties:
                latestVersion:
                  description: The version to install, from spec.version or from the channel.
                  type: string
                latestURL:
                  description: The URL of the files of latestVersion.
                  type: string
                observedGeneration:
                  description: The generation of the Plan to which latestVersion and latestURL belong.
                  type: integer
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

}  // namespace

api::Json plan_definitions() {
  return api::parse_yaml(kPlan).value();
}

}  // namespace mk::node
