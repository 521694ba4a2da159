#pragma once

#include <map>
#include <set>

#include "manifests/ledger.h"
#include "mk/api/resource.h"

namespace mk::node {

// Sends the objects of one set to the API. The references must outlive it. Errors name their object.
class Applier {
 public:
  enum class UnknownKinds { kWait, kRefuse };

  Applier(client::Client& admin, const ManifestSet& set, Ledger& ledger);

  // kNotFound: the API has no such kind.
  rt::Task<Result<api::ResourceInfo>> resource_of(api::Gvk gvk);
  rt::Task<RecordedObject> recorded(const Manifest& manifest);
  // Fails only if the API refuses the object for a cause that the rest of the set cannot remove.
  rt::Task<Result<void>> dry_run(const Manifest& manifest, UnknownKinds unknown);
  // A text that the ledger has changes no object, and creates no object that runs once.
  rt::Task<Result<void>> apply(const Manifest& manifest);
  // Whether somebody has given a field of the manifest another value.
  rt::Task<bool> differs(const Manifest& manifest);
  // Records the success of an object that runs once. Returns whether the caller must look again later.
  rt::Task<bool> watch_run(const Manifest& manifest);

 private:
  enum class Mode { kDryRun, kDryRunElsewhere, kDryRunRenamed, kDryRunUnforced, kWrite };

  rt::Task<Result<api::Object>> find(const Manifest& manifest);  // A missing object is empty.
  rt::Task<Result<api::Object>> send(const Manifest& manifest, Mode mode);
  rt::Task<Result<void>> check_replacement(const Manifest& manifest, Error refusal);
  rt::Task<Result<void>> write(const Manifest& manifest);
  rt::Task<Result<void>> run_once(const Manifest& manifest, api::Object live);
  rt::Task<Result<void>> remove_run(const Manifest& manifest, api::Object live);
  bool has_run(const Manifest& manifest, const api::Object& live) const;
  bool may_change_definition(const api::Gvk& gvk) const;
  bool is_conclusive(const Manifest& manifest, const Error& error, Mode mode) const;

  client::Client& admin_;
  Ledger& ledger_;
  std::map<api::Gvk, api::ResourceInfo> custom_resources_;
  std::set<std::string> namespaces_, changed_groups_;  // of the set, and of its changed definitions
  bool has_chart_ = false, has_limits_ = false, has_changed_chart_ = false, has_changed_operator_ = false;
};

}  // namespace mk::node
