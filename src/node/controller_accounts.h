#pragma once

#include "mk/apiserver/server.h"
#include "mk/controller/manager.h"
#include "mk/instance/component_thread.h"

namespace mk::node {

// Kubernetes runs each controller as a service account of kube-system, so that RBAC limits what each may do.
// What it returns is for the controllers' thread.
class ControllerAccounts {
 public:
  ControllerAccounts(apiserver::ApiServer& api, rt::Loop& api_loop, instance::ComponentThread& thread)
      : api_(api), api_loop_(api_loop), thread_(thread) {}

  client::Client& client(const std::string& controller) const {
    // The shared informers read as the manager itself.
    return thread_.client(controller == "kube-controller-manager"
                              ? api_.client_as("system:" + controller, {})
                              : api_.client_as(user(controller), groups()));
  }

  controller::AggregatedAccess aggregated(const std::string& controller) const {
    auto get = [api = &api_, loop = &api_loop_, name = user(controller)](std::string target) {
      return rt::run_on<Result<std::optional<api::Json>>>(
          *loop, [api, name, target] { return api->get_aggregated(name, groups(), target); });
    };
    return {std::move(get), &thread_.client(api_.aggregated_client_as(user(controller), groups()))};
  }

 private:
  static std::string user(const std::string& controller) {
    return "system:serviceaccount:kube-system:" + controller;
  }
  static std::vector<std::string> groups() {
    return {"system:serviceaccounts", "system:serviceaccounts:kube-system"};
  }

  apiserver::ApiServer& api_;
  rt::Loop& api_loop_;
  instance::ComponentThread& thread_;
};

}  // namespace mk::node
