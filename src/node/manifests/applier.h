#pragma once

#include <map>
#include <set>

#include "manifests/records.h"
#include "mk/api/resource.h"

namespace mk::node {

// Sends the objects of one set to the API. The references must outlive it. Errors name their object.
class Applier {
 public:
  Applier(client::Client& admin, const ManifestSet& set);

  // kNotFound: the API has no such kind.
  rt::Task<Result<api::ResourceInfo>> resource_of(api::Gvk gvk);
  rt::Task<RecordedObject> recorded(const Manifest& manifest);
  // Fails only if the API refuses the object for a cause that the rest of the set cannot remove.
  rt::Task<Result<void>> dry_run(const Manifest& manifest);
  rt::Task<Result<void>> apply(const Manifest& manifest);

 private:
  enum class Mode { kDryRun, kDryRunElsewhere, kWrite };

  rt::Task<Result<void>> send(const Manifest& manifest, Mode mode);
  bool may_change_definition(const api::Gvk& gvk) const;
  bool is_conclusive(const Manifest& manifest, const Error& error, Mode mode) const;

  client::Client& admin_;
  std::map<api::Gvk, api::ResourceInfo> custom_resources_;
  std::set<std::string> namespaces_, defined_groups_;  // that the set has
  bool has_chart_ = false, has_limits_ = false;
};

}  // namespace mk::node
