#include "cluster/arrival.h"

#include <fcntl.h>
#include <fmt/core.h>

#include <algorithm>

#include "mk/api/editors/corev1.h"
#include "mk/api/volume_matching.h"
#include "mk/base/files.h"
#include "mk/base/sys.h"
#include "mk/base/sys_error.h"
#include "mk/host/copy_tree.h"
#include "mk/host/open_below.h"
#include "mk/host/relative_path.h"
#include "mk/volumes/placement.h"

namespace mk::compose {
namespace {

using api::volume::kClaims;

Result<void> create_claim(const TakeoverInputs& in, const Claim& claim) {
  const std::string node(in.home.node.name());
  MK_ASSIGN(const api::Object present, in.space.find(kClaims, claim.name));
  if (!present) {
    const api::Object plain = claim_object(in.project, claim);
    api::Draft<api::corev1::PersistentVolumeClaim> draft(plain);
    if (claim.directory.empty()) draft.metadata().annotations()[api::volume::kSelectedNode].set(node);
    MK_TRY(in.space.create(draft.finish(), Space::Effect::kStored));
  }
  if (claim.directory.empty()) return ok();
  if (claim.lacks_directory) MK_TRY(make_dirs(claim.directory));
  MK_TRY(in.space.access.run_job(
      "adopt",
      {{"namespace", in.space.name}, {"claim", claim.name}, {"node", node}, {"path", claim.directory}}));
  in.space.access.say(fmt::format("the claim {} has the directory {}", claim.name, claim.directory));
  return ok();
}

// Returns the directory of the claim's volume, once its node has created it.
Result<std::string> await_directory(const Space& space, const std::string& name) {
  for (Pause pause; pause.elapsed() < std::chrono::minutes(1); pause()) {
    MK_ASSIGN(const api::Object claim, space.find(kClaims, name));
    MK_ASSIGN(const api::Object volume, volume_of(space, claim));
    if (!volume) continue;
    if (volume.annotation(api::volume::kLocalPathData) == api::volume::kDataPresent)
      return volumes::directory_of(volume);
    if (!volume.find_annotation(api::places::kCreateDirectory))
      MK_TRY(space.annotate(volume, api::places::kCreateDirectory, "true"));
  }
  return Error(Reason::kTimeout,
               fmt::format("the claim {}/{} gets no directory; run `mk doctor`", space.name, name));
}

// The pods of other services may already write to the claim, so no link in it is followed.
Result<void> copy_into_claim(const Space& space, const Transfer& transfer) {
  MK_ASSIGN(const std::string directory, await_directory(space, transfer.claim));
  space.access.say(fmt::format("copying {} into the claim {}", transfer.from, transfer.claim));
  MK_ASSIGN(const auto below, host::RelativePath::parse(transfer.sub_path));
  const UniqueFd root(sys::open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!root) return sys_error("open", directory);
  const UniqueFd target = below.open_directory(root.get(), host::RelativePath::Links::kRefused, {{0755}});
  if (!target) return sys_error("create", directory + "/" + transfer.sub_path);
  return host::fill_if_empty(transfer.from, host::descriptor_path(target.get()));
}

Result<void> carry_out(const Space& space, const Transfer& transfer) {
  // The containers have stopped, so this is the state that the copy has.
  const DockerRecord finished{transfer.sub_path, state_of_tree(transfer.from), false};
  if (transfer.action == Transfer::Action::kCopy) {
    MK_TRY(write_docker_record(space, transfer.claim, {finished.path, finished.state, true}));
    MK_TRY(copy_into_claim(space, transfer));
  } else {
    space.access.say(fmt::format("leaving {} behind", transfer.from));
  }
  return write_docker_record(space, transfer.claim, finished);
}

Result<void> retire_all(const TakeoverInputs& inputs, std::vector<const EngineContainer*> retired) {
  // Compose stops a service before those that it depends on.
  std::ranges::sort(retired, std::greater(), [&inputs](const EngineContainer* each) {
    return std::ranges::find(inputs.project.services, each->service, &Service::name);
  });
  for (const EngineContainer* container : retired) {
    inputs.space.access.say(
        fmt::format("stopping the container {} in {}", container->name, container->program));
    MK_TRY(retire(*container));
  }
  return ok();
}

Result<void> move_data(const TakeoverInputs& inputs, const Takeover& takeover) {
  if (inputs.home.site.is_this_machine) MK_TRY(check_no_process_writes(inputs.project));
  for (const Claim& claim : inputs.claims)
    if (!claim.exists) MK_TRY(create_claim(inputs, claim));
  for (const Transfer& transfer : takeover.transfers) MK_TRY(carry_out(inputs.space, transfer));
  for (const EngineContainer* container : takeover.arriving)
    MK_TRY(write_docker_record(inputs.space, std::string(kAnonymousClaim), record_of_run(*container)));
  return ok();
}

}  // namespace

Result<void> arrive(const TakeoverInputs& inputs, const Takeover& planned) {
  if (planned.retired.empty() && planned.transfers.empty()) return move_data(inputs, planned);
  MK_TRY(retire_all(inputs, planned.retired));
  // Programs save data when they stop, and a pull may have taken hours, so only a new plan is true.
  MK_ASSIGN(const Engines engines, survey_engines());
  const TakeoverInputs now{inputs.space,   inputs.project, inputs.home,      engines,
                           inputs.options, inputs.claims,  inputs.is_running};
  MK_ASSIGN(const Takeover takeover, plan_takeover(now));
  for (const std::string& program : inputs.engines.programs)
    if (engines.failures.contains(program)) return Error(Reason::kConflict, engines.failures.at(program));
  if (!takeover.retired.empty())
    return Error(Reason::kConflict,
                 fmt::format("the container {} has been started meanwhile; repeat the command",
                             takeover.retired.front()->name));
  return move_data(now, takeover);
}

}  // namespace mk::compose
