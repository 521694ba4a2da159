#include "start_settings.h"

#include "api_options.h"
#include "components.h"
#include "controller_options.h"
#include "mk/api/cron.h"
#include "mk/backup/backup.h"
#include "mk/base/argument.h"
#include "mk/base/problems.h"
#include "mk/instance/cluster_secrets.h"
#include "mk/instance/disabled.h"
#include "mk/instance/host.h"
#include "mk/node/commands.h"
#include "server_alerts.h"
#include "source/settings.h"
#include "worker.h"

namespace mk::node {

Result<ServerSetup> read_server_setup(const instance::Options& options) {
  MK_TRY(as_setting(backup::check_settings(options)));
  MK_TRY(as_setting(alerts::check_settings(alert_settings(options))));
  MK_TRY(read_source_settings(options));
  ServerSetup out;
  MK_ASSIGN(out.network, instance::check_network(options));
  out.audit = {options.audit_log_path, options.audit_policy_file, options.audit_log_maxsize,
               options.audit_log_maxbackup, options.audit_log_maxage};
  MK_TRY(as_setting(read_api_arguments(options, out.audit, out.access)));
  out.controllers = controller_options(options, out.network);
  MK_TRY(as_setting(controller::read_arguments(options.kube_controller_manager_arg, out.controllers)));
  for (const auto* arguments : {&options.kube_controller_manager_arg, &options.kube_scheduler_arg})
    MK_TRY(component_address(*arguments, options.bind_address));
  for (const std::string& text : options.kube_scheduler_arg)
    if (const std::string name(Argument(text).name); name != "bind-address")
      report_unsupported_setting("--kube-scheduler-arg " + name + " has no effect in mk");
  instance::check_disabled(options);
  if (auto schedule = api::CronSchedule::parse(options.snapshot_schedule_cron);
      !schedule.ok() && !options.disable_snapshots && !options.snapshot_schedule_cron.empty())
    return std::move(schedule).error().wrap("--snapshot-schedule-cron");
  if (!instance::parse_file_mode(options.write_kubeconfig_mode))
    return Error(Failure::kBadSetting, "--write-kubeconfig-mode must be octal, like 600");
  return out;
}

Result<void> check_settings(instance::Options options, NodeRole role) {
  if (options.witness) return ok();
  if (role == NodeRole::kServer) {
    MK_TRY(instance::recall_settings(options));
    MK_TRY(read_server_setup(options));
  }
  MK_TRY(offline::parse_saving(options.offline_state));
  if (role == NodeRole::kServer && options.disable_agent) return ok();
  WorkerOptions worker;
  worker.node_name = options.node_name.empty() ? instance::host_name() : options.node_name;
  worker.node_ips = {"127.0.0.1"};  // a start finds the addresses and the cluster's ranges later
  worker.options = std::move(options);
  return check_worker_settings(worker);
}

}  // namespace mk::node
