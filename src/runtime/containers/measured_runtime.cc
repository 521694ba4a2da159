#include "mk/runtime/measured_runtime.h"

namespace mk::runtime {
namespace {

constexpr double kOperationSeconds[] = {0.005,
                                        0.0125,
                                        0.03125,
                                        0.078125,
                                        0.1953125,
                                        0.48828125,
                                        1.220703125,
                                        3.0517578125,
                                        7.62939453125,
                                        19.073486328125,
                                        47.6837158203125,
                                        119.20928955078125,
                                        298.0232238769531,
                                        745.0580596923828};
constexpr Metric kOperations{"kubelet_runtime_operations_total", "counter",
                             "Cumulative number of runtime operations by operation type."};
constexpr Metric kErrors{"kubelet_runtime_operations_errors_total", "counter",
                         "Cumulative number of runtime operation errors by operation type."};
constexpr Metric kDuration{"kubelet_runtime_operations_duration_seconds", "histogram",
                           "Duration in seconds of runtime operations. Broken down by operation type.",
                           kOperationSeconds};
constexpr Metric kRelist{"kubelet_pleg_relist_duration_seconds", "histogram",
                         "Duration in seconds for relisting pods in PLEG.", kRequestSeconds};
constexpr Metric kInterval{"kubelet_pleg_relist_interval_seconds", "histogram",
                           "Interval in seconds between relisting in PLEG.", kRequestSeconds};

class MeasuredRuntime : public ContainerRuntime {
 public:
  MeasuredRuntime(std::unique_ptr<ContainerRuntime> runtime, rt::Clock& clock, MetricSet& metrics)
      : runtime_(std::move(runtime)), clock_(clock), metrics_(metrics), looked_at_(clock.mono()) {}

  rt::Task<Result<void>> start() override { return runtime_->start(); }
  void limit_logs(std::int64_t size, int files) override { runtime_->limit_logs(size, files); }
  rt::Task<std::vector<PodSnapshot>> snapshot() override { return looked(runtime_->snapshot()); }
  rt::Task<std::optional<PodSnapshot>> pod(std::string pod_uid) override {
    return looked(runtime_->pod(std::move(pod_uid)));
  }
  void on_change(std::function<void(const std::string& pod_uid)> handler) override {
    runtime_->on_change(std::move(handler));
  }
  rt::Task<Result<SandboxStatus>> run_sandbox(SandboxConfig config) override {
    return counted("run_podsandbox", runtime_->run_sandbox(std::move(config)));
  }
  rt::Task<Result<void>> stop_sandbox(std::string sandbox_id) override {
    return counted("stop_podsandbox", runtime_->stop_sandbox(std::move(sandbox_id)));
  }
  rt::Task<Result<void>> remove_sandbox(std::string sandbox_id) override {
    return counted("remove_podsandbox", runtime_->remove_sandbox(std::move(sandbox_id)));
  }
  rt::Task<Result<std::string>> create_container(std::string sandbox_id, ContainerConfig config) override {
    return counted("create_container", runtime_->create_container(std::move(sandbox_id), std::move(config)));
  }
  rt::Task<Result<void>> start_container(std::string id) override {
    return counted("start_container", runtime_->start_container(std::move(id)));
  }
  void finish_post_start(const std::string& id) override { runtime_->finish_post_start(id); }
  rt::Task<Result<void>> stop_container(std::string id, rt::Duration grace) override {
    return counted("stop_container", runtime_->stop_container(std::move(id), grace));
  }
  rt::Task<Result<void>> remove_container(std::string id) override {
    return counted("remove_container", runtime_->remove_container(std::move(id)));
  }
  rt::Task<> reclaim() override { return runtime_->reclaim(); }
  rt::Task<Result<void>> update_resources(std::string id, LinuxResources resources) override {
    return counted("update_container", runtime_->update_resources(std::move(id), std::move(resources)));
  }
  rt::Task<Result<void>> update_sandbox_resources(std::string sandbox_id, LinuxResources resources) override {
    return counted("update_podsandbox",
                   runtime_->update_sandbox_resources(std::move(sandbox_id), std::move(resources)));
  }
  rt::Task<Result<void>> update_group(std::string cgroup, LinuxResources resources) override {
    return runtime_->update_group(std::move(cgroup), std::move(resources));
  }
  rt::Task<Result<void>> set_cpus(std::string id, std::string cpus) override {
    return runtime_->set_cpus(std::move(id), std::move(cpus));
  }
  rt::Task<Result<void>> deny_device(std::string id, std::string number) override {
    return runtime_->deny_device(std::move(id), std::move(number));
  }
  rt::Task<Result<void>> reopen_log(std::string id) override {
    return counted("reopen_container_log", runtime_->reopen_log(std::move(id)));
  }
  rt::Task<Result<ExecResult>> exec_sync(std::string id, std::vector<std::string> argv, rt::Duration timeout,
                                         std::size_t output_max) override {
    return counted("exec_sync", runtime_->exec_sync(std::move(id), std::move(argv), timeout, output_max));
  }
  rt::Task<Result<std::unique_ptr<ExecSession>>> exec(std::string id, ExecOptions options) override {
    return counted("exec", runtime_->exec(std::move(id), std::move(options)));
  }
  rt::Task<Result<std::unique_ptr<ExecSession>>> attach(std::string id, ExecOptions options) override {
    return counted("attach", runtime_->attach(std::move(id), std::move(options)));
  }
  rt::Task<std::vector<PodUsage>> usage(UsageDetail detail) override { return runtime_->usage(detail); }
  rt::Task<Result<rt::AsyncFd>> dial(std::string sandbox_id, int port) override {
    return counted("port_forward", runtime_->dial(std::move(sandbox_id), port));
  }

 private:
  double since(rt::MonoTime start) const {
    return std::chrono::duration<double>(clock_.mono() - start).count();
  }

  template <class T>
  rt::Task<Result<T>> counted(const char* operation, rt::Task<Result<T>> work) {
    const rt::MonoTime start = clock_.mono();
    Result<T> done = co_await std::move(work);
    const std::string label = metric_label("operation_type", operation);
    metrics_.add(kOperations, label);
    metrics_.add(kErrors, label, done.ok() ? 0 : 1);
    metrics_.observe(kDuration, label, since(start));
    co_return done;
  }

  template <class T>
  rt::Task<T> looked(rt::Task<T> look) {
    const rt::MonoTime start = clock_.mono();
    metrics_.observe(kInterval, "", since(std::exchange(looked_at_, start)));
    T seen = co_await std::move(look);
    metrics_.observe(kRelist, "", since(start));
    co_return seen;
  }

  const std::unique_ptr<ContainerRuntime> runtime_;
  rt::Clock& clock_;
  MetricSet& metrics_;
  rt::MonoTime looked_at_;
};

}  // namespace

std::unique_ptr<ContainerRuntime> make_measured_runtime(std::unique_ptr<ContainerRuntime> runtime,
                                                        rt::Clock& clock, MetricSet& metrics) {
  return std::make_unique<MeasuredRuntime>(std::move(runtime), clock, metrics);
}

}  // namespace mk::runtime
