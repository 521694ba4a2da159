#pragma once

#include "cluster/space.h"

// The node on which a project runs, and the claims that it has there.
namespace mk::compose {

// What Docker had when mk last copied it or left it behind. A claim has a list of these in an annotation.
struct DockerRecord {
  std::string path;  // in the claim; "/NAME" stands for a container
  std::string state;
  bool is_copying = false;

  static void fields(auto&& field) {
    field("path", &DockerRecord::path);
    field("state", &DockerRecord::state);
    field("copying", &DockerRecord::is_copying);
  }
};
// Replaces the record of that path.
Result<void> write_docker_record(const Space& space, const std::string& claim, const DockerRecord& record);

struct HomeVolume {
  bool is_bound = false, has_lost_data = false;
  std::string directory;  // of a local volume, which need not exist yet
  std::vector<DockerRecord> records;
};

struct Home {
  api::Object node;
  Site site;
  std::map<std::string, HomeVolume> volumes;  // by the name of the claim
};
// A new project gets `wanted_node`, or else this machine, or else the only node.
Result<Home> find_home(const Space& space, const std::string& wanted_node);

// Absent while the claim is not bound.
Result<api::Object> volume_of(const Space& space, const api::Object& claim);

}  // namespace mk::compose
