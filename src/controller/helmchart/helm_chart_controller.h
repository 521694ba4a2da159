#pragma once

#include "helmchart/plan.h"
#include "kit/conditions.h"
#include "kit/controller.h"

namespace mk::controller {

// Installs, upgrades and removes what HelmChart objects ask for, as k3s does: a Job runs the real Helm, and
// is made anew whenever anything that it runs with has changed. Takes over charts of a cluster that was k3s',
// with their finalizer.
class HelmChartController : public Controller {
 public:
  explicit HelmChartController(Context& context);
  void start() override;

 private:
  rt::Task<> begin();
  rt::Task<Result<void>> reconcile(api::Key key) override;
  rt::Task<Result<void>> uninstall(api::Object chart);
  rt::Task<Result<std::string>> followed_secrets(std::string ns,
                                                 std::vector<helmchart::ValuesSecret> secrets);
  rt::Task<Result<void>> prepare(helmchart::Plan plan);
  rt::Task<Result<void>> apply(api::Gvr resource, api::Json wanted);
  // The Job as it is; no object while an earlier one is on its way out.
  rt::Task<Result<api::Object>> run(api::Object chart, api::Json job);
  rt::Task<Result<void>> end(api::Object job);
  // The status of the newest revision of the Job's release, such as "deployed"; "" if there is none.
  rt::Task<Result<std::string>> release_status(api::Object job);
  // Reports a Job that has succeeded although Helm has failed, and replaces it after a delay.
  rt::Task<Result<void>> repeat(api::Object chart, api::Object job, std::string status);
  rt::Task<Result<void>> tell(api::Object chart, api::Object job, Condition failed);

  client::Informer charts_, configs_;
  client::Informer& jobs_;
  std::map<std::string, std::string> proxies_;
};

}  // namespace mk::controller
