#pragma once

#include "kit/controller.h"

namespace mk::controller {

// Asks for volumes to be attached to the nodes whose pods use them: one VolumeAttachment for each volume of a
// CSI driver that needs attaching and each such node. Drivers' own attachers do the work.
//
// A volume is detached when no pod on the node needs it and it has left the node's status.volumesInUse. A
// volume that is still in use is detached only from a node that has the out-of-service taint, or that is not
// ready after the volume has been unwanted for six minutes. A kubelet that does not report volumesInUse
// confirms the unmount by deleting its pod.
//
// A volume without an access mode for many nodes is attached to one node at a time. Keys are nodes; one
// worker handles them, so that two nodes cannot both find a volume free.
class AttachDetachController : public Controller {
 public:
  explicit AttachDetachController(Context& context);

 private:
  struct Use {
    api::Object volume;
    std::vector<api::Object> pods;  // those that have not finished; empty: the node may not have unmounted it
  };
  enum class Detach { kWait, kUnmounted, kForced };

  rt::Task<Result<void>> reconcile(api::Key key) override;
  // The volumes that pods of the node use, by name of the attachment.
  std::map<std::string, Use> wanted(const std::string& node);
  rt::Task<Result<void>> attach(std::string name, std::string node, Use use);
  rt::Task<Result<bool>> attached_elsewhere(api::Object volume, std::string name, std::string node);
  void report_multi_attach(const Use& use, const std::string& node);
  std::vector<api::Object> pods_of_volume(const api::Object& volume);
  Keys attachment_changed(const api::Object& before, const api::Object& after);
  bool made_here(const api::Object& attachment);
  rt::Task<Result<void>> tell_node(api::Key node, const std::vector<api::Object>& leaving);
  Detach may_detach(const api::Object& attachment, const api::Object& node);
  rt::Task<Result<void>> detach(api::Key node, const std::vector<api::Object>& leaving);
  api::Object volume_of(const api::Object& attachment);
  api::Object last_known_node(const std::string& name);
  void report_progress(const api::Object& attachment, const Use& use);
  Keys pod_changed(const api::Object& before, const api::Object& after);
  Keys node_changed(const api::Object& before, const api::Object& after);
  Keys nodes_of_volume(const api::Object& volume);
  Keys nodes_of_claim(const api::Object& claim);

  // Attachments that may have been created and are not in the cache yet, by the unique name of their volume.
  std::map<std::string, std::string> unseen_;
  // These two are by the name of the attachment.
  std::map<std::string, rt::MonoTime> unwanted_since_;
  std::map<std::string, std::string> unreported_;  // the error that pods have not been told of; "": success
  // Deleting a Node does not unmount its volumes. The last version is kept while it has attachments.
  std::map<std::string, api::Object> deleted_nodes_;
  // By node: a pod was deleted by force while the node did not report volumesInUse, or its kubelet has just
  // been upgraded and may not have written the list yet.
  std::map<std::string, rt::MonoTime> in_doubt_since_;
  client::Informer& pods_;
  client::Informer& claims_;
  client::Informer& volumes_;
  client::Informer& drivers_;
  client::Informer& attachments_;
  client::Informer& nodes_;
};

}  // namespace mk::controller
