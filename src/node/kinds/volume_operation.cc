#include "kinds/definitions.h"
#include "mk/api/record.h"
#include "mk/volumes/operation.h"

namespace mk::node {
namespace {

constexpr const char* kVolumeOperation = R"(
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: volumeoperations.storage.mk.io}
  spec:
    group: storage.mk.io
    names: {kind: VolumeOperation, listKind: VolumeOperationList, plural: volumeoperations, singular: volumeoperation}
    scope: Cluster
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
      - {name: Type, type: string, jsonPath: .spec.type}
      - {name: Namespace, type: string, jsonPath: .spec.namespace}
      - {name: Claim, type: string, jsonPath: .spec.claim}
      - {name: Phase, type: string, jsonPath: .status.phase}
      - {name: Progress, type: string, jsonPath: .status.progress}
      - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      - {name: Message, type: string, jsonPath: .status.message}
      schema:
        openAPIV3Schema:
          description: A move, a conversion, a restore or an undelete of volumes. Deleting the object cancels it.
          type: object
          required: [spec]
          properties:
            spec:
              description: The request. The fields correspond to the flags of `mk volume` and `mk backup restore`.
              type: object
              required: [type]
              x-kubernetes-validations: [{rule: self == oldSelf, message: spec is immutable}]
            status:
              description: The phase, the conditions Complete and Failed, and the plan and the stage of each volume.
              type: object
              x-kubernetes-preserve-unknown-fields: true
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: namespacerestores.storage.mk.io}
  spec:
    group: storage.mk.io
    names: {kind: NamespaceRestore, listKind: NamespaceRestoreList, plural: namespacerestores, singular: namespacerestore}
    scope: Cluster
    versions:
    - name: v1
      served: true
      storage: true
      additionalPrinterColumns:
      - {name: Backup, type: integer, jsonPath: .spec.backup}
      - {name: Phase, type: string, jsonPath: .spec.phase}
      - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      - {name: Message, type: string, jsonPath: .spec.message}
      schema:
        openAPIV3Schema:
          description: The unfinished restore of a namespace. mk creates the object, and deleting it cancels the restore.
          type: object
          required: [spec]
          properties:
            spec:
              description: The request, its backup, and the steps that remain.
              type: object
              x-kubernetes-preserve-unknown-fields: true
              properties:
                backup: {description: The number of the backup., type: integer}
                phase: {description: Running or Failed., type: string}
                message: {description: Why the restore waits or has failed., type: string}
)";

}  // namespace

api::Json volume_operation_definitions() {
  api::Json out = api::parse_yaml(kVolumeOperation).value();
  api::Json& schema = out.at(0).at("spec").at("versions").at(0).at("schema").at("openAPIV3Schema");
  schema.at("properties").at("spec").as_object()["properties"] =
      api::record::schema_of<volumes::OperationSpec>().at("properties");
  return out;
}

}  // namespace mk::node
