#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "custom_resources/converter.h"
#include "mk/api/jsonpath.h"
#include "mk/api/object.h"
#include "mk/api/structural.h"
#include "mk/api/table.h"
#include "mk/rt/blocking.h"
#include "strategies/cel_rules.h"
#include "strategies/strategy.h"

namespace mk::apiserver {

// Where the Scale of a custom resource lies in it: dotted paths, "" for none.
struct ScalePaths {
  std::string replicas, status_replicas, selector;
};

// One version of a CRD, compiled: everything that the resource table's entry for it brings along. Immutable;
// a changed definition makes new ones.
class CustomResource final : public CustomKind {
 public:
  using Schema = std::shared_ptr<const api::StructuralSchema>;
  struct Version {
    std::string name;
    Schema schema;
  };

  // `definition` is the whole CRD, `version` the entry of spec.versions, `storage` the version that is
  // stored.
  // `converter`: of a definition whose versions a webhook converts; nullptr for all others.
  CustomResource(const api::Object& definition, const api::Json& version, Schema schema, Version storage,
                 std::shared_ptr<const Converter> converter = nullptr);
  ~CustomResource() override;

  const api::Type& type() const override { return schema_->type(); }
  const api::StructuralSchema& schema() const { return *schema_; }
  Strategy& strategy() const override { return *strategy_; }
  const std::optional<ScalePaths>& scale() const { return scale_; }
  bool has_status() const { return has_status_; }
  const std::string& list_kind() const { return list_kind_; }
  const std::string& storage_version() const { return storage_.name; }
  // What whoever uses a deprecated version is told; "" when it is not.
  const std::string& deprecation_warning() const { return deprecation_warning_; }
  // The definition is being deleted: nothing new is made.
  bool terminating() const { return terminating_; }
  // nullptr: the schema has none.
  const ObjectRules* rules() const;

  // Where there is one, objects go through it instead of the two functions below.
  const Converter* converter() const { return converter_.get(); }
  std::string api_version() const { return group_ + "/" + version_; }
  std::string stored_api_version() const { return group_ + "/" + storage_.name; }
  // A stored object as this version shows it: converted, without what nobody declared, with the defaults of
  // now. Answers the same handle where that changes nothing.
  api::Object show(const api::Object& stored) const;
  // The form in which an object of this version is stored.
  api::Json to_stored(api::Json object) const;

  const std::vector<api::Column>& columns() const { return columns_; }
  api::JsonArray cells(const api::Json& object, std::int64_t now_seconds) const;

 private:
  void read_columns(const api::Json& version);

  std::string group_, version_, list_kind_, deprecation_warning_;
  Schema schema_;
  Version storage_;
  bool has_status_ = false, terminating_ = false;
  std::shared_ptr<const Converter> converter_;
  std::optional<ScalePaths> scale_;
  // The rules are compiled when the first object is written: most versions of most kinds see none.
  const api::Packed definition_;
  mutable bool has_rules_ = true;
  mutable std::unique_ptr<const ObjectRules> rules_;
  std::vector<api::Column> columns_;
  std::vector<api::JsonPath> column_paths_;
  std::unique_ptr<Strategy> strategy_;
};

// nullptr for built-in resources.
inline const CustomResource* custom_of(const api::ResourceInfo& resource) {
  return static_cast<const CustomResource*>(resource.extension.get());
}

// The strategy of the objects of a custom resource, which outlives it.
std::unique_ptr<Strategy> make_custom_strategy(const CustomResource& resource);

// Adds the violations of the resource's CEL rules to `causes`, which holds what the strategy has found.
// Costly rules run on `evaluators` (nullptr: the caller's thread). The arguments outlive the task.
rt::Task<> check_custom_rules(const CustomResource& resource, const api::Json& object, const api::Json* old,
                              rt::BlockingPool* evaluators, Strategy::Causes& causes);

}  // namespace mk::apiserver
