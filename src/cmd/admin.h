#pragma once

#include <string>
#include <vector>

#include "kubeconfig_choice.h"
#include "mk/api/json.h"
#include "mk/api/object.h"
#include "mk/net/client.h"
#include "mk/pki/kubeconfig.h"
#include "node_flags.h"

namespace mk::cmd {

inline constexpr const char* kSitePath = "/mk/v1/site";  // {"name", "url"}

struct Question {
  std::string method = "GET", path = {}, body = {};  // body: JSON or ""
  int patience_seconds = 60;
  std::string server = {};  // URL; "": the kubeconfig's
};

// Flags of a verb that talks to a server.
class AdminFlags : public NodeFlags {
 public:
  AdminFlags();
  // The first of these counts: --kubeconfig (or --write-kubeconfig), the server of --data-dir, kubectl's
  // files if --context is given, the variable KUBECONFIG, the server that runs here, and ~/.kube/config on a
  // machine without a node. If no flag has chosen among several clusters, the first call names the chosen
  // one.
  KubeconfigChoice kubeconfig() const;
  const std::string& context() const { return context_; }
  bool names_cluster() const;  // by --kubeconfig or --context

 private:
  std::string default_file() const;
  void tell_choice(const std::string& file) const;

  std::string kubeconfig_, context_;
  mutable bool has_told_ = false;
};

Result<pki::Kubeconfig> read_kubeconfig(const KubeconfigChoice& kubeconfig);

// Asks a server as the administrator whose kubeconfig this is. An answer that is no success is the Error it
// describes, which also says who was asked, and how to ask another.
Result<api::Json> ask_server(const KubeconfigChoice& kubeconfig, Question question);
// The same without that explanation.
Result<api::Json> ask_with(pki::Kubeconfig config, Question question);
// The items of the list at that path.
Result<std::vector<api::Object>> list_objects(const KubeconfigChoice& kubeconfig, std::string path);

// Prints "mk VERB: why" and returns 1.
int fail(const char* verb, const Error& error);

}  // namespace mk::cmd
