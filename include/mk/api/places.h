#pragma once

#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "mk/api/resource.h"
#include "mk/api/views/corev1.h"

// The places in which workloads keep data. Backups, moves, deletions, restores, the removal of a node, the
// doctor and the status all read this list. All pure.
namespace mk::api::places {

// Annotation of a local-path volume: the directory that `mk volume adopt` has made it of.
inline constexpr std::string_view kAdopted = "mk.io/adopted";
// The volume still has that directory, which mk never deletes. A move ends this.
bool is_adopted(const Object& volume);

// Annotation of a claim: the directory that it is meant to adopt. No new volume is provisioned for it.
inline constexpr std::string_view kAwaitsAdoption = "mk.io/awaits-adoption";
// Annotation of a new local-path volume: its node creates the directory before a pod needs it.
inline constexpr std::string_view kCreateDirectory = "mk.io/create-directory";

// What a node has at a path, for someone who may want to adopt it.
struct PathFacts {
  std::string real_path;
  bool is_directory = false;
  bool has_files = false;  // It is a directory or a file that is not empty.
  std::string obstacle;    // why it cannot be adopted; "" if nothing stands in the way

  static void fields(auto&& field) {
    field("realPath", &PathFacts::real_path);
    field("isDirectory", &PathFacts::is_directory);
    field("hasFiles", &PathFacts::has_files);
    field("obstacle", &PathFacts::obstacle);
  }
};

// Annotation of a Node, followed by a digest: "MACHINE:PATH", a hostPath that a pod has written to there.
inline constexpr std::string_view kHostPathRecord = "host-path.mk.io/";
// In place of MACHINE: the files were on a machine of another name, which is lost.
inline constexpr std::string_view kLostMachine = "lost:";
std::string_view recorded_path(std::string_view record);
std::set<std::string> recorded_paths(const Object& node);  // without those of a lost machine

// Without ".", "..", and doubled or final slashes.
std::string normal_path(std::string_view path);
// `path` is `directory` or lies in it. Paths are compared as text.
bool lies_within(std::string_view path, std::string_view directory);
// The path has sockets, devices, or files of the system or of a node's agents.
bool is_system_path(std::string_view path);
bool may_hold_data(corev1::HostPathVolumeSource source);

// A `local` or hostPath PersistentVolume that is not tied to one host name has other files on each node.
bool differs_by_node(const Object& volume);

// The annotation mk.io/backup of the object is "false".
bool opts_out(const Object& object);
// That annotation is "except A,B", and lists the place.
bool excepts(const Object& object, std::string_view place);
// The value that lists the place too.
std::string with_exception(const Object& object, std::string_view place);

struct Place {
  enum class Kind { kClaim, kHostPath, kShare, kEmptyDir };
  Kind kind = Kind::kClaim;
  std::string name;  // of the claim or the emptyDir; the path; "SERVER:PATH" of NFS
  bool is_written = false;
  bool is_opted_out = false;  // A claim's own objects decide this, so it is false for one.

  std::string text() const;  // "hostPath /srv/photos"
};
// The places behind one volume of the pod. A hostPath has one for each subPath.
std::vector<Place> places_of(corev1::Pod pod, corev1::Volume volume);

// A controller, or a pod that has none of a known kind.
struct Workload {
  std::string kind;  // in lower case
  Object object;
  Object model;              // a pod like the next one
  std::vector<Object> pods;  // those that exist, also ended ones
  // A pod for each set of claims that no existing pod has, and that a later one would use.
  std::vector<Object> stand_ins = {};
  std::vector<Place> places = {};  // of all of these

  std::string subject() const;  // "deployment shop/album"
};

// A name for the claim that could replace a hostPath.
std::string claim_name_for(const Workload& workload, const Place& place);

// A place that no volume of a backup contains.
struct Gap {
  const Workload* workload;
  const Place* place;
  std::set<std::string> nodes;  // that are known to have its files
};

class Site {
 public:
  // The lists that a site is made of. One that is absent counts as empty.
  static std::span<const Gvr> sources();
  using Lists = std::map<std::string, std::vector<Object>, std::less<>>;  // by resource
  explicit Site(Lists lists = {});

  const std::vector<Object>& all(std::string_view resource) const;
  // An absent object if there is none.
  Object find(std::string_view resource, std::string_view ns, std::string_view name) const;
  Object volume_of(std::string_view ns, std::string_view claim) const;

  // Only those that have a place.
  const std::vector<Workload>& workloads() const { return workloads_; }
  // The nodes on which this or another workload has written to the hostPath.
  std::set<std::string> nodes_with(const Workload& workload, const Place& place) const;
  // The nodes on which a pod has found files at a hostPath that it only reads.
  std::set<std::string> nodes_with_read(const Place& place) const;
  // The volume of a claim, or those in whose directories a hostPath lies on the nodes that have it.
  std::vector<Object> volumes_of(const Workload& workload, const Place& place) const;
  // The nodes on which its next pod may run, if they are Ready and have room.
  std::set<std::string> nodes_for(const Workload& workload) const;
  // A node on which the next pod would find other files at the hostPath than the last one; "" if there is
  // none.
  std::string stray_node(const Workload& workload, const Place& place) const;

  // The written places outside claims that have not opted out. A hostPath in a volume that `is_saved` is
  // none.
  std::vector<Gap> gaps(const std::function<bool(const Object& volume)>& is_saved) const;
  // The places that differ by node, also read-only ones, of the workloads that use one of these volumes.
  std::vector<Gap> left_behind(const std::vector<Object>& moved) const;
  // The pods, and the stand-ins that would write to a hostPath that the node has recorded, as pods of that
  // node.
  std::vector<Object> host_path_users(const Object& node) const;

  // The volume in whose directory the path lies on that node, or an absent object.
  Object volume_around(const std::string& node, const std::string& path) const;

 private:
  Lists lists_;
  std::map<std::string, Object, std::less<>> by_name_;
  std::map<std::string, Object> by_directory_;       // by the node's name, followed by the path
  std::map<std::string, std::string> link_targets_;  // by the same
  std::multimap<std::string, std::string> nodes_by_path_;
  std::vector<Workload> workloads_;
};

}  // namespace mk::api::places
