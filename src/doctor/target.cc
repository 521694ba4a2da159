#include "mk/doctor/target.h"

#include <filesystem>

#include "mk/base/finding.h"

namespace mk::doctor {

void name_target(Finding& finding, const Target& target) {
  AdviceReader reader{.context = target.context};
  if (!target.kubeconfig.empty()) reader.kubeconfig = std::filesystem::absolute(target.kubeconfig).string();
  finding.what = render_commands_in(finding.what, reader);
  for (AdviceStep& step : finding.advice.steps)
    if (step.kind == AdviceStep::Kind::kCluster && finding.advice.where.empty())
      step.command = render(Advice::next_step(step), reader).command;
  for (Finding& each : finding.consequences) name_target(each, target);
}

}  // namespace mk::doctor
