#pragma once

#include <string>

namespace mk::cmd {

// The cluster that a command works on.
struct KubeconfigChoice {
  std::string file;          // "": the files that the variable KUBECONFIG lists, merged as kubectl does
  std::string context = {};  // "": the current one
  std::string server = {};   // the URL of another server of that cluster; "": the context's

  std::string describe() const {
    return (file.empty() ? "KUBECONFIG" : file) + (context.empty() ? "" : ", context " + context);
  }
};

}  // namespace mk::cmd
