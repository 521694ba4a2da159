#include "registry/registry.h"

#include <algorithm>
#include <functional>
#include <set>

#include "admission/plugins.h"
#include "cacher/cached_object.h"
#include "custom_resources/custom_resource.h"
#include "errors/errors.h"
#include "mk/api/any_object.h"
#include "mk/api/readable.h"
#include "mk/api/validation.h"
#include "mk/base/strings.h"
#include "registry/decoding.h"
#include "registry/growth.h"
#include "registry/ownership.h"
#include "registry/scale.h"
#include "registry/tries.h"
#include "registry/validate_change.h"
#include "strategies/metadata.h"
#include "strategies/object_warnings.h"

namespace mk::apiserver {

using api::Json;
using api::Object;

namespace {

// How often another name or address is tried because somebody else was faster, before the client hears of it.
constexpr int kRetries = 10;

api::Key key_of(const WriteContext& context) {
  return api::Key(context.ns, context.name);
}

void apply_defaults(const api::ResourceInfo& resource, const api::Type& type, Json& object) {
  if (const auto* custom = custom_of(resource)) {
    custom->schema().apply_defaults(object);
  } else {
    api::apply_defaults(type, object);
  }
}

// Are two JSON objects equal but for the member `skipped` of both, and with the members of `deeper` compared
// by `same` instead?
template <class Same>
bool equal_except(const Json& a, const Json& b, std::string_view skipped, std::string_view deeper,
                  Same same) {
  const auto *left = a.if_object(), *right = b.if_object();
  if (left == nullptr || right == nullptr) return a == b;
  std::size_t seen = 0;
  for (const auto& [key, value] : *left) {
    if (key == skipped) continue;
    const Json* other = right->if_contains(key);
    if (other == nullptr || !(key == deeper ? same(value, *other) : value == *other)) return false;
    ++seen;
  }
  return seen + (right->contains(skipped) ? 1 : 0) == right->size();
}

bool same_ownership(const Json& a, const Json& b) {
  const auto *mine = a.if_array(), *theirs = b.if_array();
  if (mine == nullptr || theirs == nullptr || mine->size() != theirs->size()) return a == b;
  return std::equal(mine->begin(), mine->end(), theirs->begin(), [](const Json& left, const Json& right) {
    return equal_except(left, right, "time", "", std::equal_to<Json>());
  });
}

bool same_metadata(const Json& a, const Json& b) {
  return equal_except(a, b, "resourceVersion", "managedFields", same_ownership);
}

// Equal but for the revision and the times in managedFields: nothing to write.
bool same_content(const Json& object, const Json& old) {
  return equal_except(object, old, "", "metadata", same_metadata);
}

// Kubernetes answers a patch with another UID with 422, but mk's kubelet relies on this conflict.
Result<void> check_uid(const WriteContext& context, const Json& sent, const Object& current) {
  const std::string_view uid = api::str(sent, "metadata.uid");
  if (uid.empty() || uid == current.uid()) return ok();
  return write_conflict(context.resource->gvr, context.name,
                        "Precondition failed: UID in precondition: " + std::string(uid) +
                            ", UID in object meta: " + std::string(current.uid()));
}

// The resourceVersion that the client has sent, if any, must be the current one.
Result<void> check_revision(const WriteContext& context, const Json& sent, const Object& current) {
  const std::string_view version = api::str(sent, "metadata.resourceVersion");
  if (version.empty() || version == "0" || version == current.resource_version()) return ok();
  if (parse_int(version).value_or(-1) < 0)
    return Error(Reason::kUnknown,
                 "metadata.resourceVersion \"" + std::string(version) + "\" is not a number");
  return write_conflict(context.resource->gvr, context.name);
}

// Updates of these must say what they were computed from; of all other kinds an update without a revision
// means "whatever is there".
bool needs_revision(const api::ResourceInfo& resource) {
  static const std::set<std::string, std::less<>> kKinds{
      "apiservices.apiregistration.k8s.io",
      "clustertrustbundles.certificates.k8s.io",
      "csidrivers.storage.k8s.io",
      "csinodes.storage.k8s.io",
      "csistoragecapacities.storage.k8s.io",
      "customresourcedefinitions.apiextensions.k8s.io",
      "leasecandidates.coordination.k8s.io",
      "leases.coordination.k8s.io",
      "mutatingadmissionpolicies.admissionregistration.k8s.io",
      "mutatingadmissionpolicybindings.admissionregistration.k8s.io",
      "mutatingwebhookconfigurations.admissionregistration.k8s.io",
      "podcertificaterequests.certificates.k8s.io",
      "poddisruptionbudgets.policy",
      "runtimeclasses.node.k8s.io",
      "validatingadmissionpolicies.admissionregistration.k8s.io",
      "validatingadmissionpolicybindings.admissionregistration.k8s.io",
      "validatingwebhookconfigurations.admissionregistration.k8s.io",
      "volumeattachments.storage.k8s.io",
  };
  return resource.extension != nullptr || kKinds.contains(resource.gvr.qualified());
}

Error revision_missing(const WriteContext& context) {
  std::vector<Cause> causes;
  causes.push_back(api::invalid("metadata.resourceVersion", "0x0", "must be specified for an update"));
  const auto& gvr = context.resource->gvr;
  return api::invalid_object(api::Gvk{gvr.group, gvr.version, gvr.resource}, context.name, std::move(causes));
}

// Of a definition that is being deleted there are only the last objects.
Result<void> check_open(const WriteContext& context) {
  const auto* custom = custom_of(*context.resource);
  if (!custom || !custom->terminating()) return ok();
  return Error(Reason::kMethodNotAllowed,
               "create not allowed while custom resource definition is terminating");
}

Result<void> check_may_create(const WriteContext& context) {
  return context.may_create ? context.may_create() : ok();
}

Result<void> check_readable(const Object& stored) {
  if (!api::is_unreadable(stored)) return ok();
  return Error(Reason::kBadRequest,
               "the stored object cannot be read, so it can only be replaced or deleted");
}

Error invalid(const WriteContext& context, std::string_view name, std::vector<Cause> causes) {
  return api::invalid_object(context.resource->gvk(), name, std::move(causes));
}

// Releases what a strategy has allocated for an object, unless the object was stored.
class AllocationGuard {
 public:
  AllocationGuard(Strategy& strategy, const Json& object)
      : strategy_(strategy.allocates() ? &strategy : nullptr) {
    if (strategy_ != nullptr) uid_ = api::str(object, "metadata.uid");
  }
  AllocationGuard(const AllocationGuard&) = delete;
  AllocationGuard& operator=(const AllocationGuard&) = delete;
  ~AllocationGuard() {
    if (strategy_ != nullptr) strategy_->release(uid_);
  }

  void keep() { strategy_ = nullptr; }

 private:
  Strategy* strategy_;
  std::string uid_;
};

}  // namespace

Registry::Registry(Cacher& cacher, StrategySet& strategies, AdmissionChain& admission, rt::Clock& clock,
                   rt::BlockingPool* evaluators, api::ListLimits limits)
    : cacher_(cacher),
      strategies_(strategies),
      admission_(admission),
      clock_(clock),
      evaluators_(evaluators),
      limits_(std::move(limits)),
      quotas_(cacher, clock) {}

rt::Task<Result<store::Revision>> Registry::commit(const WriteContext& context, ObjectChange change) {
  if (context.deadline.has_passed()) co_return request_timed_out();
  MK_CO_TRY(quotas_.check_coverage(context, change.before, change.after));
  if (quotas_.applies_to(context, change)) co_return co_await quotas_.commit(context, std::move(change));
  std::vector<store::Operation> operations = std::move(change.companions);
  const store::Revision companions = std::ssize(operations);
  operations.insert(operations.begin(), std::move(change.operation));
  MK_CO_ASSIGN(const store::Revision last, co_await cacher_.commit(std::move(operations)));
  co_return last - companions;  // operations have consecutive revisions
}

Result<Object> Registry::get(const api::ResourceInfo& resource, const api::Key& key) const {
  Object object = cacher_.get(resource.gvr, key);
  if (!object) return not_found(resource.gvr, key.name);
  return object;
}

// What a write is computed from, and what it is refused for, is no older than its request.
rt::Task<Result<void>> Registry::catch_up(const WriteContext& context) const {
  if (cacher_.may_be_behind(*context.resource, ""))
    MK_CO_TRY(co_await cacher_.catch_up(*context.resource, ""));
  co_return ok();
}

rt::Task<Result<Object>> Registry::current(const WriteContext& context) const {
  MK_CO_TRY(co_await catch_up(context));
  co_return get(*context.resource, key_of(context));
}

rt::Task<Result<Written>> Registry::create(WriteContext& context, Json object) {
  MK_CO_TRY(co_await catch_up(context));
  const api::Type& type = type_of(*context.resource);
  MK_CO_TRY(check_open(context));
  MK_CO_TRY(decode_whole(context, object));
  if (parse_int(api::str(object, "metadata.resourceVersion")).value_or(0) != 0 && !context.dry_run) {
    MK_CO_TRY(co_await prepare_new(context, type, object));
    MK_CO_TRY(co_await admission_.validate(context, Object(std::move(object)), {}));
    co_return Error(Reason::kInternalError, "resourceVersion should not be set on objects to be created");
  }
  const auto& gvr = context.resource->gvr;
  const bool generated = api::str(object, "metadata.name").empty();
  // A generated name may be taken, and what is allocated be given away by another server in the same instant:
  // then another is tried.
  const int retries = generated || strategies_.of(*context.resource).allocates() ? kRetries : 0;
  for (int attempt = 0;; ++attempt) {
    Json draft = attempt < retries ? Json(object) : std::exchange(object, {});
    MK_CO_TRY(co_await prepare_new(context, type, draft));
    auto written = co_await store_new(context, std::move(draft));
    if (!written.ok() || !written->raced) co_return written;
    const bool exists = static_cast<bool>(cacher_.get(gvr, key_of(context)));
    if (exists && (!generated || attempt == retries)) co_return already_exists(gvr, context.name);
    if (attempt == retries) co_return write_conflict(gvr, context.name);
    // Whoever was faster may be known here only later, and would be met again.
    MK_CO_TRY(co_await catch_up(context));
  }
}

// What the server's own components write derives from objects that were accepted, so it is never refused.
Result<void> Registry::check_limits(const WriteContext& context, const Json& object, const Json* old) const {
  if (!context.is_external || context.resource->extension != nullptr) return ok();
  auto cause = limits_.check(type_of(*context.resource), object, old, context.subresource == "status");
  return cause ? invalid(context, api::str(object, "metadata.name"), {std::move(*cause)}) : ok();
}

rt::Task<Result<void>> Registry::prepare_new(WriteContext& context, const api::Type& type, Json& object) {
  MK_CO_TRY(check_limits(context, object, nullptr));
  Strategy& strategy = strategies_.of(*context.resource);
  context.operation = "CREATE";
  context.sent_without_labels = api::object(object, "metadata.labels").empty();
  clear_new_metadata(context, object);
  drop_repeated_owners(context, object);
  apply_defaults(*context.resource, type, object);
  strategy.set_defaults(object);
  // What admission adds belongs to nobody, so ownership is noted before it.
  if (!context.field_manager.empty())
    MK_CO_TRY(api::track_update(type, nullptr, object, ownership_options(context, strategy)));
  // Like Kubernetes, this waits up to two seconds. mk's own components repeat a refused write themselves.
  for (int waits = 0; waits < 100 && context.is_external && admission_.is_premature(context, object); ++waits)
    co_await clock_.sleep_for(std::chrono::milliseconds(20));
  MK_CO_TRY(co_await admission_.mutate(context, &object, {}));
  fill_new_metadata(context, object);
  strategy.prepare_for_create(context, object);
  apply_defaults(*context.resource, type, object);
  strategy.set_defaults(object);
  co_return ok();
}

rt::Task<Result<Written>> Registry::store_new(WriteContext& context, Json tree, store::Revision replaced) {
  Strategy& strategy = strategies_.of(*context.resource);
  context.name = api::str(tree, "metadata.name");
  // Validation and admission refuse first; admission may not let the author know that the name is taken.
  const bool is_taken =
      replaced == store::Operation::kAbsent && cacher_.get(context.resource->gvr, key_of(context));
  if (is_taken && strategy.allocates()) {  // its validation needs the allocation
    MK_CO_TRY(co_await admission_.validate(context, Object(std::move(tree)), {}));
    co_return Written{{}, false, true};
  }
  MK_CO_TRY(strategy.allocate(context, tree, nullptr));
  AllocationGuard allocation(strategy, tree);
  const Object object = finished(context, std::move(tree));
  std::vector<Cause> causes;
  api::validate_metadata(*context.resource, object.json(), causes);
  strategy.validate(context, object, causes);
  if (const auto* custom = custom_of(*context.resource))
    co_await check_custom_rules(*custom, object.json(), nullptr, evaluators_, causes);
  if (!causes.empty()) co_return invalid(context, object.name(), std::move(causes));
  if (!is_taken) add_warnings(strategies_, context, object, {});
  MK_CO_TRY(co_await admission_.validate(context, object, {}));
  if (is_taken) co_return Written{{}, false, true};
  if (context.dry_run) {
    MK_CO_TRY(check_storable(encode_stored(object).view()));
    MK_CO_TRY(quotas_.check(context, {}, object));
    co_return Written{object, true};
  }
  MK_CO_ASSIGN(const SharedBytes bytes, co_await stored_bytes(context, object));
  MK_CO_TRY(check_growth(cacher_, context, object, bytes.size()));
  MK_CO_TRY(check_namespace_again(cacher_, context, object));
  store::Operation operation(store::Operation::Kind::kPut,
                             Cacher::store_key(context.resource->gvr, key_of(context)), bytes, replaced);
  ObjectChange change(std::move(operation), strategy.companions(context, object, {}), {}, object);
  auto revision = co_await commit(context, std::move(change));
  if (!revision.ok()) {
    if (!revision.error().is(Reason::kConflict)) co_return std::move(revision).error();
    co_return Written{{}, false, true};
  }
  allocation.keep();
  Object stored = cacher_.get(context.resource->gvr, key_of(context));
  // Somebody may have changed or removed it since; then the answer is what we wrote.
  if (!stored || revision_of(stored) != *revision)
    stored = as_written(cacher_, context, object, bytes, *revision);
  co_return Written{std::move(stored), true};
}

rt::Task<Result<Written>> Registry::create_applied(WriteContext& context, Json merged) {
  MK_CO_TRY(check_open(context));
  if (const auto uid = api::str(merged, "metadata.uid"); !uid.empty())
    co_return write_conflict(context.resource->gvr, context.name,
                             "uid mismatch: the provided object specified uid " + std::string(uid) +
                                 ", and no existing object was found");
  MK_CO_TRY(check_may_create(context));
  // The applied object's ownership is recorded already; the create path must not add another entry.
  const std::string manager = std::exchange(context.field_manager, "");
  auto prepared = co_await prepare_new(context, type_of(*context.resource), merged);
  context.field_manager = manager;
  MK_CO_TRY(std::move(prepared));
  co_return co_await store_new(context, std::move(merged));
}

rt::Task<Result<Written>> Registry::update(WriteContext& context, Json object) {
  MK_CO_TRY(co_await catch_up(context));
  MK_CO_TRY(decode_whole(context, object));
  const auto& gvr = context.resource->gvr;
  const bool conditional = !api::str(object, "metadata.resourceVersion", "0").empty() &&
                           api::str(object, "metadata.resourceVersion", "0") != "0";
  const bool may_be_new =
      context.subresource.empty() && strategies_.of(*context.resource).allow_create_on_update();
  if (may_be_new && !cacher_.get(gvr, key_of(context))) {
    MK_CO_TRY(check_may_create(context));
    api::erase(object, "metadata.resourceVersion");
    co_return co_await create(context, std::move(object));
  }
  if (Object stored = cacher_.get(gvr, key_of(context));
      context.subresource.empty() && api::is_unreadable(stored))
    co_return co_await replace_unreadable(context, std::move(stored), std::move(object));
  if (!conditional && needs_revision(*context.resource)) {
    if (!cacher_.get(gvr, key_of(context))) co_return not_found(gvr, context.name);
    co_return revision_missing(context);
  }
  for (Tries tries(clock_); tries.next();) {
    MK_CO_ASSIGN(const Object current, co_await this->current(context));
    if (conditional) {
      // There is one revision to change: no second try, so no copy for it.
      auto written = co_await store_changed(context, current, std::move(object), true);
      if (written.ok() && written->raced) break;
      co_return written;
    }
    Json draft = object;
    auto written = co_await store_changed(context, current, std::move(draft), true);
    if (!written.ok() || !written->raced) co_return written;
  }
  co_return write_conflict(gvr, context.name);
}

// Nothing can be compared with the stored state, so the object is checked as a new one. It keeps the UID, so
// that its dependents stay.
rt::Task<Result<Written>> Registry::replace_unreadable(WriteContext& context, Object placeholder,
                                                       Json object) {
  MK_CO_TRY(check_may_create(context));
  MK_CO_TRY(check_revision(context, object, placeholder));
  MK_CO_TRY(co_await prepare_new(context, type_of(*context.resource), object));
  if (!placeholder.uid().empty()) api::set(object, "metadata.uid", api::text(placeholder.uid()));
  MK_CO_ASSIGN(Written written, co_await store_new(context, std::move(object), revision_of(placeholder)));
  if (written.raced) co_return write_conflict(context.resource->gvr, context.name);
  co_return Written{std::move(written.object)};
}

rt::Task<Result<Written>> Registry::modify(WriteContext& context, Change change, Owners owners) {
  const auto& gvr = context.resource->gvr;
  for (Tries tries(clock_); tries.next();) {
    MK_CO_ASSIGN(const Object current, co_await this->current(context));
    MK_CO_ASSIGN(Json changed, change(current));
    auto written = co_await store_changed(context, current, std::move(changed), owners == Owners::kTracked);
    if (!written.ok() || !written->raced) co_return written;
  }
  co_return write_conflict(gvr, context.name);
}

Result<void> Registry::default_changed(WriteContext& context, const Object& current, const Json& old,
                                       Json& object) {
  context.operation = "UPDATE";
  MK_TRY(check_uid(context, object, current));
  MK_TRY(check_revision(context, object, current));
  MK_TRY(check_limits(context, object, &old));
  keep_metadata(object, old);
  drop_repeated_owners(context, object);
  apply_defaults(*context.resource, type_of(*context.resource), object);
  strategies_.of(*context.resource).set_defaults(object);
  return ok();
}

rt::Task<Result<void>> Registry::prepare_changed(WriteContext& context, const Object& current,
                                                 const Json& old, Json& object, bool track) {
  Strategy& strategy = strategies_.of(*context.resource);
  if (track) co_await record_ownership(context, strategy, old, object);
  if (context.subresource == "scale") {
    MK_CO_TRY(co_await mutate_scale(admission_, context, object, old));
  } else {
    MK_CO_TRY(co_await admission_.mutate(context, &object, current));
  }
  strategy.prepare_for_update(context, object, old);
  strategy.set_defaults(object);
  // Status and binding are the answers of controllers, not new wishes.
  const bool wish = context.subresource != "status" && context.subresource != "binding";
  if (wish && counts_changes(*context.resource) && strategy.new_generation(object, old))
    api::set(object, "metadata.generation", api::num(old, "metadata.generation") + 1);
  co_return ok();
}

rt::Task<Result<void>> Registry::check_changed(WriteContext& context, const Object& current,
                                               const Object& object) {
  Strategy& strategy = strategies_.of(*context.resource);
  auto causes = validate_change(strategy, context, object, current);
  if (const auto* custom = custom_of(*context.resource))
    co_await check_custom_rules(*custom, object.json(), &current.json(), evaluators_, causes);
  if (!causes.empty()) co_return invalid(context, object.name(), std::move(causes));
  add_warnings(strategies_, context, object, current);
  if (context.subresource == "scale")
    co_return co_await validate_scale(admission_, context, object.json(), current.json());
  co_return co_await admission_.validate(context, object, current);
}

// Nothing to write. An object stored in an older version's form is written anew even if nothing else changes:
// that is how storage is migrated.
bool Registry::unchanged(const WriteContext& context, const Json& object, const Object& current) {
  const auto* custom = custom_of(*context.resource);
  if (!same_content(object, current.json())) return false;
  if (!custom) return true;
  const Object stored = cacher_.stored(context.resource->gvr.qualified()).get(key_of(context));
  if (stored && custom->converter())
    return api::str(stored.json(), "apiVersion") == custom->stored_api_version();
  return !stored || same_content(custom->to_stored(object), stored.json());
}

rt::Task<Result<Written>> Registry::store_changed(WriteContext& context, Object current, Json tree,
                                                  bool track) {
  MK_CO_TRY(check_readable(current));
  Strategy& strategy = strategies_.of(*context.resource);
  MK_CO_TRY(default_changed(context, current, current.json(), tree));
  MK_CO_TRY(co_await prepare_changed(context, current, current.json(), tree, track));
  MK_CO_TRY(strategy.allocate(context, tree, &current.json()));
  AllocationGuard allocation(strategy, tree);
  const bool is_same = unchanged(context, tree, current);
  const Object object = finished(context, std::move(tree));
  MK_CO_ASSIGN(Written written, co_await store_checked(context, current, object, is_same));
  if (!written.raced && !is_same && !context.dry_run) allocation.keep();
  co_return written;
}

rt::Task<Result<Written>> Registry::store_checked(WriteContext& context, const Object& current,
                                                  const Object& object, bool is_same) {
  MK_CO_TRY(co_await check_changed(context, current, object));
  if (context.dry_run) {
    if (!is_same) MK_CO_TRY(check_storable(encode_stored(object).view()));
    MK_CO_TRY(quotas_.check(context, current, object));
    const auto keep_revision = [&](auto& draft) {
      draft.metadata().resource_version().set(current.resource_version());
    };
    co_return Written{api::edited(api::AnyObject(object), keep_revision), false};
  }
  if (is_same) co_return Written{current, false};
  co_return co_await write_back(context, current, object);
}

rt::Task<Result<Written>> Registry::edit(WriteContext& context, TextChange change) {
  MK_ASSERT(context.resource->extension == nullptr);
  context.operation = "UPDATE";
  for (Tries tries(clock_); tries.next();) {
    MK_CO_ASSIGN(const Object current, co_await this->current(context));
    MK_CO_ASSIGN(const Object object, change(current));
    MK_CO_TRY(check_readable(current));
    if (context.is_external) MK_CO_TRY(check_limits(context, object.json(), &current.json()));
    auto written = co_await store_checked(context, current, object, false);
    if (!written.ok() || !written->raced) co_return written;
  }
  co_return write_conflict(context.resource->gvr, context.name);
}

bool Registry::can_splice_status(WriteContext& context, const Object& current) {
  context.operation = "UPDATE";
  return context.subresource == "status" && StatusExcerpt::serves(*context.resource, current) &&
         !admission_.may_mutate(context);
}

rt::Task<Result<std::optional<Written>>> Registry::store_status(WriteContext& context, const Object& current,
                                                                const StatusExcerpt& excerpt, Json tree) {
  // A status may have as many entries as the spec, which only the whole object can show.
  if (!check_limits(context, tree, nullptr).ok()) co_return std::optional<Written>();
  MK_CO_TRY(default_changed(context, current, excerpt.tree(), tree));
  // The metadata of an object that an earlier release has stored may change here, and then its owners too.
  if (!equal_except(tree.at("metadata"), excerpt.tree().at("metadata"), "managedFields", "",
                    std::equal_to<Json>()))
    co_return std::optional<Written>();
  MK_CO_TRY(co_await prepare_changed(context, current, excerpt.tree(), tree, true));
  tree.as_object()["spec"].emplace_object();  // without what defaults have added
  const bool is_same = same_content(tree, excerpt.tree());
  const Object object = excerpt.splice(tree);
  MK_CO_ASSIGN(Written written, co_await store_checked(context, current, object, is_same));
  co_return std::optional(std::move(written));
}

rt::Task<Result<Written>> Registry::update(WriteContext& context, Object object) {
  MK_CO_TRY(co_await catch_up(context));
  const Object current = cacher_.get(context.resource->gvr, key_of(context));
  if (can_splice_status(context, current) && differs_only_in_status(object, current)) {
    const StatusExcerpt excerpt(current);
    const std::vector<std::string> warnings = context.warnings;
    Json tree = excerpt.with_status_of(object);
    MK_CO_TRY(decode_whole(context, tree));
    MK_CO_ASSIGN(auto written, co_await store_status(context, current, excerpt, std::move(tree)));
    if (written && written->raced) co_return write_conflict(context.resource->gvr, context.name);
    if (written) co_return std::move(*written);
    context.warnings = warnings;
  }
  Json tree = std::move(object).take_json();
  api::repair_utf8(tree);
  co_return co_await update(context, std::move(tree));
}

rt::Task<Result<Written>> Registry::write_back(WriteContext& context, const Object& current,
                                               const Object& object) {
  const auto& gvr = context.resource->gvr;
  const Object before = current;
  // A deleting object goes with the write that removes its last finalizer.
  const bool goes = ready_to_go(object);
  const auto kind = goes ? store::Operation::Kind::kRemove : store::Operation::Kind::kPut;
  MK_CO_ASSIGN(const SharedBytes bytes, co_await stored_bytes(context, object));
  if (!goes) MK_CO_TRY(check_growth(cacher_, context, object, bytes.size()));
  store::Operation operation(kind, Cacher::store_key(gvr, key_of(context)), goes ? SharedBytes() : bytes,
                             revision_of(before));
  const Object after = goes ? Object() : object;
  auto companions = strategies_.of(*context.resource).companions(context, after, before);
  ObjectChange change(std::move(operation), std::move(companions), before, after);
  auto revision = co_await commit(context, std::move(change));
  if (!revision.ok()) {
    if (revision.error().is(Reason::kConflict)) co_return Written{{}, false, true};
    co_return std::move(revision).error();
  }
  if (goes) strategies_.of(*context.resource).release(before.uid());
  Object stored = goes ? Object() : cacher_.get(gvr, key_of(context));
  if (!stored || revision_of(stored) != *revision)
    stored = as_written(cacher_, context, object, bytes, *revision);
  co_return Written{std::move(stored), false};
}

}  // namespace mk::apiserver
