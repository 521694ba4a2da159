#include "destination/spare_files.h"

#include <algorithm>

#include "mk/api/record.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "mk/restic/format.h"

namespace mk::backup {
namespace {

// The contents are in base64. restic has encrypted them.
struct SpareFiles {
  std::string config = {}, config_digest = {};
  std::vector<std::string> keys = {}, key_names = {};

  static void fields(auto&& field) {
    field("config", &SpareFiles::config);
    field("configDigest", &SpareFiles::config_digest);
    field("keys", &SpareFiles::keys);
    field("keyNames", &SpareFiles::key_names);
  }
};

// The contents of the intact keys, and the names of all.
Result<SpareFiles> read_keys(const FileStore& store, const std::string& repository,
                             std::vector<std::string>& all) {
  MK_ASSIGN(auto files, store.list(repository + "/keys"));
  std::ranges::sort(files, {}, &FileStore::File::name);
  SpareFiles out;
  for (const FileStore::File& file : files) {
    if (!restic::is_file_id(file.name)) continue;
    all.push_back(file.name);
    const std::string bytes = store.read(repository + "/keys/" + file.name).value_or("");
    if (pki::sha256_hex(bytes) != file.name) continue;
    out.keys.push_back(base64_encode(bytes));
    out.key_names.push_back(file.name);
  }
  return out;
}

}  // namespace

Result<void> keep_spare_files(const FileStore& store, const std::string& repository) {
  std::vector<std::string> names;
  MK_ASSIGN(SpareFiles files, read_keys(store, repository, names));
  MK_ASSIGN(const std::string config, store.read(repository + "/config"));
  if (files.key_names != names) return ok();  // The copy may have the only intact version of a key.
  files.config = base64_encode(config);
  files.config_digest = pki::sha256_hex(config);
  const std::string text = api::to_json(api::record::encode(files)), path = repository + "/spare";
  return store.read(path).value_or("") == text ? ok() : store.write(path, text);
}

Result<bool> restore_spare_files(const FileStore& store, const std::string& repository) {
  const auto spare = api::record::parse<SpareFiles>(store.read(repository + "/spare").value_or(""),
                                                    {limits::kDestinationResponse, "backups"});
  if (!spare.ok()) return false;
  bool has_restored = false;
  const std::string config = base64_decode(spare->config).value_or("");
  if (pki::sha256_hex(config) == spare->config_digest &&
      store.read(repository + "/config").value_or("") != config) {
    MK_TRY(store.write(repository + "/config", config));
    has_restored = true;
  }
  std::vector<std::string> names;
  MK_ASSIGN(const SpareFiles intact, read_keys(store, repository, names));
  for (const std::string& encoded : spare->keys) {
    const std::string key = base64_decode(encoded).value_or(""), name = pki::sha256_hex(key);
    // A key that is missing beside another one was removed on purpose, with `restic key passwd`.
    const bool is_lost =
        names.empty() || (std::ranges::count(names, name) > std::ranges::count(intact.key_names, name));
    if (!is_lost || std::ranges::count(spare->key_names, name) == 0) continue;
    MK_TRY(store.write(repository + "/keys/" + name, key));
    has_restored = true;
  }
  return has_restored;
}

}  // namespace mk::backup
