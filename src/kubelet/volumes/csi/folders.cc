#include "volumes/csi/folders.h"

#include "files/fs.h"
#include "mk/api/json.h"
#include "mk/base/files.h"

namespace mk::kubelet {

namespace {
constexpr char kNote[] = "/vol_data.json";
std::string plugin_folder(const std::string& data_dir, const std::string& pod_uid) {
  return data_dir + "/pods/" + pod_uid + "/volumes/kubernetes.io~csi";
}
}  // namespace

CsiFolder::CsiFolder(const std::string& data_dir, const std::string& pod_uid, const std::string& volume)
    : path_(plugin_folder(data_dir, pod_uid) + "/" + volume) {}

Result<void> CsiFolder::write(const Note& note) const {
  MK_TRY(make_dirs(path_, 0750));
  api::JsonObject json;
  json["driverName"] = note.driver;
  json["volumeHandle"] = note.handle;
  json["staged"] = note.staged;
  json["attached"] = note.attached;
  return replace_file(path_ + kNote, api::to_json(json));
}

std::vector<std::string> CsiFolder::of_pod(const std::string& data_dir, const std::string& pod_uid) {
  const auto folder = plugin_folder(data_dir, pod_uid);
  std::vector<std::string> out;
  for (const auto& name : names_in(folder)) out.push_back(folder + "/" + name);
  return out;
}

CsiFolder::Note CsiFolder::read(const std::string& path) {
  Note out;
  const auto text = read_file(path + kNote);
  const auto json = text.ok() ? api::parse_json(*text) : Result<api::Json>(api::Json());
  if (!json.ok()) return out;
  out.driver = api::str(*json, "driverName");
  out.handle = api::str(*json, "volumeHandle");
  out.staged = api::flag(*json, "staged");
  out.attached = api::flag(*json, "attached", true);  // earlier releases did not record it
  return out;
}

std::map<std::string, CsiFolder::Note> CsiFolder::read_all(const std::string& data_dir) {
  std::map<std::string, Note> out;
  for (const auto& uid : names_in(data_dir + "/pods"))
    for (const auto& path : of_pod(data_dir, uid)) out[path] = read(path);
  return out;
}

bool CsiFolder::used_elsewhere(const std::string& data_dir, const std::string& path, const Note& note) {
  for (const auto& [other, theirs] : read_all(data_dir))
    if (other != path && theirs.driver == note.driver && theirs.handle == note.handle) return true;
  return false;
}

}  // namespace mk::kubelet
