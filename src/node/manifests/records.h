#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "manifests/manifest.h"
#include "mk/client/client.h"

// Which file has which objects. The ConfigMap kube-system/mk-manifests has a record for each file, and an
// object is in the record of the file that has applied it last.
namespace mk::node {

inline constexpr const char* kManifestManager = "mk-manifests";  // of fields

struct RecordedObject {
  api::Gvk gvk;
  api::Key key;

  static std::optional<RecordedObject> parse(std::string_view text);  // "apps/v1 Deployment shop/web"
  std::string str() const;
  // It is the same in each version of the object's API.
  std::string identity() const;
};

// The objects that some manifests have.
class Declared {
 public:
  Declared() = default;
  explicit Declared(const ManifestSet& set);
  void add(const Manifest& manifest);
  bool has(std::string_view recorded) const;

 private:
  std::set<std::string> identities_;
};

struct AppliedFile {
  std::vector<std::string> objects;  // An object is recorded before it is applied.
  std::vector<std::string> kept;     // those that the file has lost, and that mk has not deleted
  std::string error;
  std::string sum;  // of a file that an earlier release has applied; the ledger replaces it

  static void fields(auto&& field) {
    field("objects", &AppliedFile::objects);
    field("kept", &AppliedFile::kept);
    field("sum", &AppliedFile::sum);
    field("error", &AppliedFile::error);
  }
  bool operator==(const AppliedFile&) const = default;
};
using Records = std::map<std::string, AppliedFile>;

// The name of a file as a key of the ConfigMap.
std::string record_key(std::string_view path);
// The keys of the source's files begin with this, and no other key does.
inline constexpr std::string_view kSourceKeyPrefix = "_source.";
std::string path_of_key(std::string_view key);

// Merges `data` into the ConfigMap or the Secret kube-system/mk-manifests. A null removes its key.
rt::Task<Result<void>> patch_own_data(client::Client& admin, api::Gvr resource, api::JsonObject data);
rt::Task<Result<Records>> load_records(client::Client& admin);
// Writes only what differs from `before`, because other servers write the records of their own files.
rt::Task<Result<void>> save_records(client::Client& admin, const Records& before, const Records& after);

}  // namespace mk::node
