#include "volume_mirrors.h"

#include <fmt/core.h>

#include <thread>

#include "admin.h"
#include "mk/api/conditions.h"
#include "mk/api/editors/corev1.h"
#include "mk/api/mirror.h"
#include "mk/api/volume_backup.h"
#include "mk/base/ids.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"

namespace mk::cmd {
namespace {

struct MirroredVolume {
  KubeconfigChoice kubeconfig;
  std::string path;
  api::Object object = {};
  api::mirror::Record record = {};

  static Result<MirroredVolume> of(const KubeconfigChoice& kubeconfig, const api::Key& claim) {
    MK_ASSIGN(
        const api::Json found,
        ask_server(kubeconfig, Question{"GET", fmt::format("/api/v1/namespaces/{}/persistentvolumeclaims/{}",
                                                           url_encode(claim.ns), url_encode(claim.name))}));
    const std::string name(api::str(found, "spec.volumeName"));
    MirroredVolume out{kubeconfig, "/api/v1/persistentvolumes/" + url_encode(name)};
    if (!name.empty()) MK_TRY(out.request("GET"));
    if (!api::mirror::record_of(out.object))
      return Error(Reason::kInvalid, fmt::format("claim {} has no mirrored volume", claim.str()));
    return out;
  }

  Result<void> request(const char* method, std::string body = "") {
    MK_ASSIGN(const api::Json stored, ask_server(kubeconfig, Question{method, path, std::move(body)}));
    object = api::Object(stored);
    record = api::mirror::record_of(object).value_or(api::mirror::Record());
    return ok();
  }

  Result<void> annotate(std::string_view key, const std::string& value) {
    api::Draft<api::corev1::PersistentVolume> change;
    change.metadata().annotations()[key].set(value);
    return request("PATCH", api::to_json(change.finish().json()));
  }
};

// The record has only the last report of a lost node, and the other copy would leave the volume for it.
Result<void> require_survivor(const MirroredVolume& volume, const std::string& node) {
  const auto found = ask_server(volume.kubeconfig, Question{"GET", "/api/v1/nodes/" + url_encode(node)});
  if (!found.ok() && !found.error().is(Reason::kNotFound)) return found.error();
  std::string_view why;
  if (!found.ok() || !api::condition_holds(*found, "Ready"))
    why = "is not Ready; name the node whose replica is to be kept, and start mk there first";
  else if (api::volume::is_withheld(volume.object, node))
    why = "is a new machine, which has not reported a replica; name the node whose replica is to be kept";
  else if (api::Object(*found).label(api::mirror::kCapable) != "true")
    why = "cannot use DRBD, so it has not reported its replica; run `mk check` there";
  return why.empty() ? ok() : Result<void>(Error(Reason::kConflict, fmt::format("node {} {}", node, why)));
}

std::int64_t differing_bytes(const api::mirror::Comparison& last) {
  return last.result == api::mirror::Verdict::kDifferent ? last.blocks * api::mirror::kBlockBytes : 0;
}

std::string comparison_text(const api::mirror::Comparison& last) {
  if (last.result == api::mirror::Verdict::kNone) return "none";
  return fmt::format("{} at {}",
                     last.result == api::mirror::Verdict::kEqual
                         ? "equal"
                         : fmt::format("{} KiB differed", differing_bytes(last) >> 10),
                     terminal_text(last.ended));
}

Result<void> request_comparison(MirroredVolume& volume, const std::string& keep) {
  const api::mirror::Record& record = volume.record;
  if (!record.are_both_current())
    return Error(Reason::kConflict, "the volume has only one current replica; `mk doctor` says why");
  for (const api::mirror::Copy& copy : record.copies)
    if (!copy.details.is_reported())
      return Error(Reason::kConflict,
                   fmt::format("node {} cannot compare its replica; upgrade mk there", copy.node));
  if (keep.empty()) return volume.annotate(api::mirror::kVerifyRequest, random_token(16));
  const auto index = record.index_of(keep);
  const api::mirror::Comparison& last = record.comparison();
  if (!index) return Error(Reason::kNotFound, fmt::format("node {} has no replica of the volume", keep));
  if (!record.differs() || !last.is_final())
    return Error(Reason::kConflict,
                 "no difference waits for a decision; run the command without --keep first");
  const api::mirror::Copy& other = record.copies[1 - *index];
  if (other.details.comparing.saved_blocks != last.blocks)
    return Error(Reason::kConflict,
                 fmt::format("node {} has not saved the blocks that would be replaced; `mk doctor` says why",
                             other.node));
  fmt::print("repairing the replica on node {}{}\n", other.node,
             record.primary == other.node ? ", whose pods are evicted" : "");
  return volume.annotate(api::mirror::kKeepRequest, api::mirror::keep_request(*index, last));
}

}  // namespace

std::string describe_copies(const api::Object& volume, api::JsonObject& item) {
  const auto record = api::mirror::record_of(volume);
  if (!record) return "";
  std::string out;
  for (const api::mirror::Copy& copy : record->copies) {
    if (copy.node.empty()) continue;
    const std::string state = api::mirror::describe(*record, copy);
    const bool is_primary = copy.node == record->primary;
    out += fmt::format(
        "{:<32} {:<16} {}{}{}\n", is_primary ? "  replica, in use" : "  replica", copy.node, state,
        copy.since.empty() || copy.report.percent >= 0 ? "" : " since " + terminal_text(copy.since),
        copy.report.problem.empty() ? "" : ": " + terminal_text(copy.report.problem));
  }
  const api::mirror::Comparison& last = record->comparison();
  item["comparison"] =
      api::JsonObject{{"result", api::record::encode(last.result)},
                      {"ended", last.ended},
                      {"differingBytes", differing_bytes(last)},
                      {"percent", last.is_running() ? api::Json(last.percent) : api::Json()}};
  return out + fmt::format("{:<49} {}{}\n", "  last comparison", comparison_text(last),
                           last.is_running() ? fmt::format("; the next one is at {}%", last.percent) : "");
}

// A repair is followed by another comparison, whose result counts.
Result<void> verify_volume(const KubeconfigChoice& kubeconfig, const api::Key& claim,
                           const std::string& keep) {
  constexpr int kIdleSecondsMax = 300;  // Each range of a comparison changes the record.
  MK_ASSIGN(MirroredVolume volume, MirroredVolume::of(kubeconfig, claim));
  const api::mirror::Comparison before = volume.record.comparison();
  MK_TRY(request_comparison(volume, keep));
  for (int idle = 0; idle < kIdleSecondsMax; ++idle) {
    std::fflush(stdout);
    std::this_thread::sleep_for(std::chrono::seconds(1));
    const api::mirror::Record previous = volume.record;
    if (auto read = volume.request("GET"); !read.ok() && (read.error().is(Reason::kNotFound) || idle > 30))
      return read;
    if (const auto kept = volume.record.index_of(keep); kept && !volume.record.copies[*kept].is_current())
      return Error(Reason::kConflict,
                   fmt::format("the replica on node {} became outdated during the repair, and may get "
                               "the other one's version; see `mk doctor`",
                               keep));
    const api::mirror::Comparison& now = volume.record.comparison();
    if (volume.record.copies[0].details.comparing != previous.copies[0].details.comparing) idle = 0;
    if (now.is_running() && now.percent != previous.comparison().percent)
      fmt::print("compared {}%\n", now.percent);
    if (now.is_repairing() && !previous.comparison().is_repairing())
      fmt::print("{}; the nodes repair that\n", comparison_text(now));
    const bool answers_request =
        now != before && now.request == volume.object.annotation(api::mirror::kVerifyRequest);
    if (!answers_request || !now.is_final()) continue;
    if (now.result == api::mirror::Verdict::kDifferent)
      return Error(
          Reason::kConflict,
          fmt::format("the replicas of claim {} differ in {} KiB, and mk cannot tell which one is right; "
                      "choose one with --keep NODE",
                      claim.str(), differing_bytes(now) >> 10));
    fmt::print("the replicas of claim {} are equal\n", claim.str());
    return ok();
  }
  return Error(Reason::kTimeout,
               "the nodes do not compare the replicas; `mk doctor` says why. The request stays");
}

Result<void> recover_volume(const KubeconfigChoice& kubeconfig, const api::Key& claim,
                            const std::string& node, bool is_accepted) {
  MK_ASSIGN(MirroredVolume volume, MirroredVolume::of(kubeconfig, claim));
  const api::mirror::Record record = volume.record;
  const api::mirror::Copy* const waiting = record.copy_with_later_peer();
  if (waiting != nullptr && waiting->details.later_peer.node == node) {
    if (!waiting->is_current() && !is_accepted)
      return Error(Reason::kConflict,
                   fmt::format("only node {} knows of that replica, and the record has its own as outdated. "
                               "The current replica would leave the volume; add --accept-data-loss if it was "
                               "replaced after the restored snapshot",
                               waiting->node));
    const api::Object changed = api::mirror::with_record(volume.object, api::mirror::with_later_peer(record));
    MK_TRY(volume.request("PUT", api::to_json(changed.json())));
    fmt::print("claim {} has its replicas on nodes {} and {} again, and goes on with the newer one\n",
               claim.str(), waiting->node, node);
    return ok();
  }
  MK_ASSIGN(const api::mirror::Record alone, api::mirror::recovered(record, node));
  const std::size_t index = record.index_of(node).value_or(0);
  const api::mirror::Copy &kept = record.copies[index], &other = record.copies[1 - index];
  const std::string& dropped = waiting == &kept ? kept.details.later_peer.node : other.node;
  if (dropped.empty())
    return Error(Reason::kConflict, fmt::format("node {} has the only replica already", node));
  MK_TRY(require_survivor(volume, node));
  if (record.differs())
    fmt::print("The replica on node {} differs from the other one in {} KiB, and may be the damaged one.\n",
               node, differing_bytes(record.comparison()) >> 10);
  else if (kept.is_current())
    fmt::print(
        "The replica on node {} is recorded as current. It lacks writes only if its disk failed just before "
        "the outage, or if the cluster's state was restored.\n",
        node);
  else
    fmt::print("The replica on node {} lacks all writes since {}.\n", node, terminal_text(kept.since));
  fmt::print(
      "The replica on node {} would leave the volume. That node would keep its files until you delete "
      "them.\n",
      dropped);
  if (!is_accepted)
    return Error(Reason::kConflict, "nothing was changed; add --accept-data-loss to go on with that replica");
  MK_TRY(volume.request("PUT", api::to_json(api::mirror::with_accepted_record(volume.object, alone).json())));
  fmt::print("claim {} now uses the replica on node {}\n", claim.str(), node);
  return ok();
}

}  // namespace mk::cmd
