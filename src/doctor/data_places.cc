#include "data_places.h"

#include <fmt/core.h>

#include <boost/json/object.hpp>

#include "advice.h"
#include "mk/api/volume_backup.h"
#include "mk/api/volume_matching.h"
#include "mk/base/strings.h"

namespace mk::doctor {
namespace {

using api::places::Place;
using api::places::Site;
using api::places::Workload;

Site site_of(const Cluster& cluster) {
  Site::Lists lists;
  for (const api::Gvr& source : Site::sources()) {
    const auto all =
        cluster.all(std::ranges::find(collections(), source.resource, &Collection::resource)->name);
    lists[source.resource].assign(all.begin(), all.end());
  }
  return Site(std::move(lists));
}

// What the backups have of the places of one workload.
struct Coverage {
  std::string time, unsaved;
  bool has_opted_out = false;

  // The newest backup has written its result to the volume.
  void add(const Object& volume, const Place& place, std::string_view ns) {
    using namespace api::volume;
    const auto source = corev1::PersistentVolume(volume).spec().host_path();
    const std::string_view reason = volume.annotation(kNotSaved), last = volume.annotation(kLastBackup);
    if (source && !api::places::may_hold_data(source) && last.empty()) return;
    if (reason == kOptedOut &&
        (place.is_opted_out || corev1::PersistentVolume(volume).spec().claim_ref().ns() == ns))
      has_opted_out = true;
    else if (!reason.empty() || last.empty())
      lack(place);
    else if (time.empty() || last < time)
      time = last;
  }

  void lack(const Place& place) {
    if (unsaved.empty()) unsaved = excerpt(place.text());
  }

  api::Json to_json() const {
    if (!unsaved.empty()) return api::JsonObject{{"state", "NotSaved"}, {"place", api::text(unsaved)}};
    if (!time.empty()) return api::JsonObject{{"state", "Saved"}, {"time", api::text(time)}};
    return has_opted_out ? api::Json(api::JsonObject{{"state", "OptedOut"}}) : api::Json();
  }
};

std::optional<Finding> examine_claim_place(const Site& site, const Workload& workload, const Place& place) {
  const Object volume = site.volume_of(workload.object.ns(), place.name);
  if (!api::places::differs_by_node(volume) || workload.kind == "daemonset" ||
      volume.annotation(api::volume::kNotSaved) == api::volume::kOptedOut || api::places::opts_out(volume) ||
      site.nodes_for(workload).size() < 2)
    return std::nullopt;
  return Finding(
      workload.subject(), "DataOnOneNode",
      fmt::format(
          "its {} has a directory that is not tied to one node, so a pod on another node finds other files",
          place.text()),
      inspect(AdviceStep::on_cluster("mk kubectl edit pv {}", {volume.name()}),
              "let its nodeAffinity name only the node that has the files"));
}

}  // namespace

std::map<std::string, api::Json> data_of_workloads(const Cluster& cluster) {
  const Site site = site_of(cluster);
  const bool is_known = cluster.has("claims") && cluster.has("volumes") && cluster.has("namespaces");
  std::set<const Place*> gaps;
  for (const api::places::Gap& gap : site.gaps([](const Object& /*volume*/) { return true; }))
    gaps.insert(gap.place);
  std::map<std::string, api::Json> out;
  for (const Workload& workload : site.workloads()) {
    Coverage coverage;
    for (const Place& place : workload.places) {
      if (place.kind == Place::Kind::kEmptyDir || (place.kind != Place::Kind::kClaim && !place.is_written))
        continue;
      if (!is_known) out[workload.subject()] = api::JsonObject{{"state", "Unknown"}};
      coverage.has_opted_out |= place.is_opted_out;
      if (gaps.contains(&place)) coverage.lack(place);
      for (const Object& volume : site.volumes_of(workload, place))
        coverage.add(volume, place, workload.object.ns());
    }
    if (api::Json data = coverage.to_json(); !data.is_null())
      out.try_emplace(workload.subject(), std::move(data));
  }
  return out;
}

std::vector<Finding> examine_places(const Cluster& cluster) {
  std::vector<Finding> out;
  if (cluster.all("nodes").size() < 2 || !cluster.has("volumes")) return out;
  const Site site = site_of(cluster);
  for (const Workload& workload : site.workloads())
    for (const Place& place : workload.places) {
      if (place.is_opted_out || !place.is_written) continue;
      if (place.kind == Place::Kind::kClaim) {
        if (auto finding = examine_claim_place(site, workload, place)) out.push_back(std::move(*finding));
        continue;
      }
      const std::set<std::string> holders = site.nodes_with(workload, place);
      const std::string other = holders.empty() ? "" : site.stray_node(workload, place);
      if (other.empty()) continue;
      const std::string claim = api::places::claim_name_for(workload, place);
      out.push_back(
          {workload.subject(), "DataOnOneNode",
           fmt::format("its {} is on node {}, but its next pod may start on node {}, without those files",
                       excerpt(place.text()), join({holders.begin(), holders.end()}, " or "), other),
           decide(AdviceStep::on_cluster("mk volume adopt {}/{} {} {}",
                                         {workload.object.ns(), claim,
                                          holders.size() == 1 ? *holders.begin() : "NODE", place.name}),
                  "if that namespace may keep the directory. Then put the claim in place of the hostPath")});
      break;
    }
  return out;
}

}  // namespace mk::doctor
