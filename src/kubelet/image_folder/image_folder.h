#pragma once

#include <map>
#include <string>

#include "context/context.h"
#include "mk/base/problems.h"
#include "mk/host/folder_watch.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"

namespace mk::kubelet {

// Tarballs of images that somebody puts into a folder of the node are imported, each once: `imported` in the
// same folder says which were. What is taken out of the folder stays imported. A file *.txt lists
// images to pull.
class ImageFolder {
 public:
  ImageFolder(Context& context, std::string folder);
  void start(rt::Group& group);

 private:
  using Tarballs = std::map<std::string, std::string>;  // name to size and time of change

  rt::Task<> run();
  rt::Task<> look();
  rt::Task<> pull_lists();
  rt::Task<bool> pull_list(std::string path);
  rt::Task<bool> whole(std::string path);
  void report(const std::string& path, const FindingReason& reason, std::string what) const;
  Tarballs remembered() const;
  void remember() const;

  Context& context_;
  std::string folder_;
  FolderWatch watch_;
  Tarballs known_;  // imported, or refused since mk started
  Tarballs imported_;
  Tarballs lists_;  // whose images are not all here yet
  rt::Event lists_changed_;
  ProblemReporter problems_;  // by the path of the file
};

}  // namespace mk::kubelet
