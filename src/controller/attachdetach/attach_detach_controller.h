#pragma once

#include "kit/controller.h"

namespace mk::controller {

// Asks for volumes to be attached to the nodes whose pods use them: one VolumeAttachment for each volume of a
// CSI driver that needs attaching and each such node. Drivers' own attachers do the work. Detached when no
// pod on the node has the volume any more: a kubelet deletes its pods only after their volumes are unmounted,
// so a pod that is gone uses nothing. (A node that died keeps its volumes until its pods are deleted by
// force.) A finished pod gives up a volume when the volume has left the node's status.volumesInUse.
//
// A volume without an access mode for many nodes is attached to one node at a time. Keys are nodes; one
// worker handles them, so that two nodes cannot both find a volume free.
class AttachDetachController : public Controller {
 public:
  explicit AttachDetachController(Context& context);

 private:
  struct Use {
    api::Object volume;
    std::vector<api::Object> pods;  // those that have not finished; empty: the node is about to unmount it
  };

  rt::Task<Result<void>> reconcile(api::Key key) override;
  // The volumes that pods of the node use, by name of the attachment.
  std::map<std::string, Use> wanted(const std::string& node);
  rt::Task<Result<void>> attach(std::string name, std::string node, Use use);
  rt::Task<Result<bool>> attached_elsewhere(api::Object volume, std::string name, std::string node);
  void report_multi_attach(const Use& use, const std::string& node);
  std::vector<api::Object> pods_of_volume(const api::Object& volume);
  Keys attachment_changed(const api::Object& before, const api::Object& after);
  bool made_here(const api::Object& attachment);
  rt::Task<Result<void>> tell_node(api::Key node);
  Keys nodes_of_claim(const api::Object& claim);

  // Attachments that may have been created and are not in the cache yet, by the unique name of their volume.
  std::map<std::string, std::string> unseen_;
  client::Informer& pods_;
  client::Informer& claims_;
  client::Informer& volumes_;
  client::Informer& drivers_;
  client::Informer& attachments_;
  client::Informer& nodes_;
};

}  // namespace mk::controller
