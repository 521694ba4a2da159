#include "comparison_worker.h"

#include <fmt/core.h>

#include "copy_worker.h"
#include "mk/base/finding_reasons.h"

namespace mk::mirror {
namespace {

constexpr char kComparisonFails[] = "fails", kBlocksReplaced[] = "replaced";  // the keys of problems
constexpr int kFailuresUnreported = 4;
constexpr std::size_t kRequestMax = 32;

}  // namespace

ComparisonWorker::ComparisonWorker(NodeContext& context, CopyName name)
    : context_(context), name_(std::move(name)), comparer_(new_comparer()) {}

Comparer ComparisonWorker::new_comparer() const {
  return {CopyFiles(context_.directory, name_),
          [resource = Resource(context_.directory, name_)](std::int64_t from, std::int64_t to) {
            return resource.compare(from, to);
          }};
}

void ComparisonWorker::see(const Observation& seen) {
  const Device device = seen.device.value_or(Device());
  if (!device.is_mirrored()) ++interruptions_;
  if (!device.is_primary) ++demotions_;
  if (is_busy_ || seen.key == key_) return;
  key_ = seen.key;
  comparer_ = new_comparer();
  problems_.resolve(kBlocksReplaced);
}

void ComparisonWorker::advance(const api::Object& volume, const Assignment& assignment,
                               const DeviceStatus& status, const std::string& secret) {
  Comparer::Input input{assignment,
                        status,
                        std::string(volume.annotation(api::mirror::kVerifyRequest).substr(0, kRequestMax)),
                        std::string(volume.annotation(api::mirror::kKeepRequest)),
                        secret,
                        interruptions_,
                        demotions_,
                        context_.clock.now(),
                        context_.clock.mono()};
  // The request becomes a part of the record.
  std::erase_if(input.verify_request, [](char c) { return c < ' ' || c > '~'; });
  if (input.mono < retry_at_) return;
  if (!comparer_.has_work(input)) {
    if (std::exchange(failures_, 0) > 0) problems_.resolve(kComparisonFails);
    return;
  }
  is_busy_ = true;
  context_.tasks.spawn("compare a mirrored volume", run_step(shared_from_this(), std::move(input)));
}

rt::Task<> ComparisonWorker::run_step(std::shared_ptr<ComparisonWorker> /*alive*/, Comparer::Input input) {
  auto work = [comparer = comparer_, input]() mutable {
    Result<void> done = comparer.step(input);
    return std::pair(std::move(comparer), std::move(done));
  };
  auto [next, done] = co_await context_.pool.run(std::move(work));
  comparer_ = std::move(next);
  is_busy_ = false;
  failures_ = done.ok() ? 0 : std::min(failures_, kFailuresUnreported) + 1;
  retry_at_ = context_.clock.mono() + std::chrono::seconds(failures_);
  if (done.ok()) problems_.resolve(kComparisonFails);
  if (failures_ > kFailuresUnreported)
    problems_.report(kComparisonFails,
                     {"", "MirrorProblem",
                      fmt::format("it cannot compare its replica of the mirrored volume {}: {}", name_.volume,
                                  done.error().message())});
  if (comparer_.retired().empty())
    problems_.resolve(kBlocksReplaced);
  else
    problems_.report(
        kBlocksReplaced,
        {"", "MirrorRepaired",
         fmt::format("its replica of the mirrored volume {} differed from the other one, so one of the disks "
                     "has lost or changed data. The blocks that were replaced are in {}; delete that "
                     "directory when you have checked the application's data",
                     name_.volume, comparer_.retired().back()),
         Advice::next_step(AdviceStep::on_machine("dmesg --level=err,warn")).on("both machines")});
}

}  // namespace mk::mirror
