#include "user_defaults.h"

#include <unistd.h>

#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/base/user_directories.h"

namespace mk::cmd {
namespace {

std::string parent_of(const std::string& path) {
  return path.substr(0, path.rfind('/'));
}

bool is_writable(const std::string& directory) {
  return sys::access(file_exists(directory) ? directory : parent_of(directory), W_OK) == 0;
}

void prefer_own_file(std::string& path, const std::string& own) {
  if (file_exists(own) || sys::access(path, R_OK) != 0) path = own;
}

}  // namespace

// A service that runs as its own user may own the machine's paths, or have the machine's configuration file.
void apply_user_defaults(instance::Options& options, bool starts_server) {
  const std::string config = user_config_directory(), data = user_data_directory();
  if (config.empty() || data.empty()) return;
  if (!starts_server && !file_exists(instance::DataDirectory(data).server())) return;
  if (!is_writable(options.data_dir)) options.data_dir = data;
  if (!is_writable(parent_of(options.write_kubeconfig))) options.write_kubeconfig = config + "/mk.yaml";
  prefer_own_file(options.config_file, config + "/config.yaml");
  prefer_own_file(options.private_registry, config + "/registries.yaml");
}

}  // namespace mk::cmd
