#include "definitions/definitions.h"

#include "custom_resources/custom_resource.h"
#include "definitions/names.h"
#include "mk/base/assert.h"
#include "mk/base/hash.h"
#include "mk/base/log.h"
#include "mk/rt/contain.h"
#include "registry/remove_all.h"
#include "strategies/definition_strategy.h"
#include "strategies/metadata.h"

namespace mk::apiserver {

using api::Json;
using api::Object;

namespace {

constexpr Log kLog("definitions");
const api::Gvr kDefinitions{"apiextensions.k8s.io", "v1", "customresourcedefinitions"};

const Json& version_of(const Json& definition, std::string_view name) {
  for (const auto& version : api::list(definition, "spec.versions")) {
    if (api::str(version, "name") == name) return version;
  }
  static const Json kNone = api::JsonObject();
  return kNone;
}

const Json& open_api_of(const Json& version) {
  const Json* schema = api::find(version, "schema.openAPIV3Schema");
  static const Json kNone = api::JsonObject();
  return schema ? *schema : kNone;
}

// Everything of a definition that its resources are made of.
std::uint64_t fingerprint(const Json& definition) {
  const Json *spec = api::find(definition, "spec"), *names = api::find(definition, "status.acceptedNames");
  auto hash = hash64(spec ? api::to_json(*spec) : "", 0);
  hash = hash64(names ? api::to_json(*names) : "", hash);
  return hash64(api::find(definition, "metadata.deletionTimestamp") ? "deleting" : "", hash);
}

// One entry of the table for each version served, with its schema compiled once.
ResourceTable::Added compile(const Object& object, const AskBackend& ask) {
  const Json& definition = object.json();
  ResourceTable::Added out;
  auto served = api::defined_resources(object);
  if (served.empty()) return out;
  const auto compiled = [&](const std::string& version) {
    const api::Gvk kind{std::string(api::str(definition, "spec.group")), version, served.front().kind};
    return std::make_shared<const api::StructuralSchema>(open_api_of(version_of(definition, version)), kind);
  };
  CustomResource::Version storage;
  storage.name = storage_version(definition);
  storage.schema = compiled(storage.name);
  const std::string group(api::str(definition, "spec.group"));
  Converter::Schemas schemas;
  for (const auto& version : api::list(definition, "spec.versions")) {
    const std::string name(api::str(version, "name"));
    const bool same = open_api_of(version) == open_api_of(version_of(definition, storage.name));
    schemas[group + "/" + name] = same ? storage.schema : compiled(name);
  }
  std::shared_ptr<const Converter> converter;
  if (ask && api::str(definition, "spec.conversion.strategy") == "Webhook")
    converter = std::make_shared<const Converter>(definition, schemas, ask);
  for (auto& resource : served) {
    resource.extension =
        std::make_shared<const CustomResource>(object, version_of(definition, resource.gvr.version),
                                               schemas.at(resource.gvr.api_version()), storage, converter);
    out.push_back(std::make_shared<const api::ResourceInfo>(std::move(resource)));
  }
  return out;
}

rt::Task<Result<api::Objects>> convert_all(std::shared_ptr<const api::ResourceInfo> resource,
                                           api::Objects stored) {
  const CustomResource& custom = *custom_of(*resource);
  std::vector<Json> objects;
  for (const Object& object : stored) objects.push_back(object.json());
  MK_CO_ASSIGN(auto converted,
               co_await custom.converter()->convert(std::move(objects), custom.api_version()));
  api::Objects out;
  for (const Json& object : converted) out.push_back(Object(SharedBytes(api::to_json(object))));
  co_return out;
}

}  // namespace

Definitions::Definitions(Cacher& cacher, ResourceTable& table, AskBackend ask)
    : cacher_(cacher), table_(table), ask_(std::move(ask)) {
  ResourceCache& cache = cacher_.resource(kDefinitions);
  cache.for_each("", [this](const Object& definition) {
    const std::string name(definition.name());
    note_names(name, definition);
    publish(name, definition);
    return true;
  });
  cache.on_change([this](const CacheEvent& event) { follow(event); });
}

void Definitions::follow(const CacheEvent& event) {
  const Object definition = event.removed ? Object() : event.after;
  const std::string& name = event.key.name;
  publish(name, definition);
  if (event.removed && watched_.erase(name) != 0) instances(name).drop_handlers();
  enqueue(name);
  // A definition is called after its plural and group.
  const std::string group = name.substr(name.find('.') + 1);
  if (note_names(name, definition)) enqueue_group(group);
  if (names_[group].empty()) names_.erase(group);
}

bool Definitions::note_names(const std::string& name, const Object& definition) {
  auto& group = names_[name.substr(name.find('.') + 1)];
  const Json* now = api::find(definition.json(), "status.acceptedNames");
  const auto before = group.find(name);
  const bool changed = before != group.end() && (now == nullptr || before->second != *now);
  if (now) {
    group[name] = *now;
  } else if (before != group.end()) {
    group.erase(before);
  }
  return changed;
}

void Definitions::publish(const std::string& name, const Object& definition) {
  const bool serves = definition && !api::defined_resources(definition).empty();
  const auto hash = serves ? fingerprint(definition.json()) : 0;
  const auto before = served_.find(name);
  if ((before == served_.end() ? 0 : before->second) == hash) return;
  if (serves) {
    served_[name] = hash;
  } else {
    served_.erase(before);
  }
  auto resources = serves ? compile(definition, ask_) : ResourceTable::Added();
  ResourceCache& stored = cacher_.stored(name);
  stored.drop_views();
  for (const auto& resource : resources) {
    if (custom_of(*resource)->converter()) {
      stored.add_view(resource->gvr.api_version(), converted(resource));
      continue;
    }
    auto show = [resource](const Object& object) { return custom_of(*resource)->show(object); };
    stored.add_view(resource->gvr.api_version(), std::move(show));
  }
  table_.set(name, std::move(resources));
}

LateShow Definitions::converted(std::shared_ptr<const api::ResourceInfo> resource) {
  LateShow out;
  out.convert = [resource](api::Objects stored) { return convert_all(resource, std::move(stored)); };
  out.spawn = [this](rt::Task<> task) {
    MK_ASSERT(group_ != nullptr);  // nobody asks before the server serves
    group_->spawn("convert", std::move(task));
  };
  return out;
}

void Definitions::serve_computed(Json definition) {
  const std::string name(api::str(definition, "metadata.name"));
  ResourceTable::Added resources;
  for (const auto& stored : compile(Object(definition), nullptr)) {
    api::ResourceInfo resource = *stored;
    resource.verbs = {"get", "list"};
    resource.subresources.clear();
    resources.push_back(std::make_shared<const api::ResourceInfo>(std::move(resource)));
  }
  MK_ASSERT(!resources.empty());
  table_.set(name, std::move(resources));
  served_[name] = fingerprint(definition);
  computed_[name] = Object(std::move(definition));
}

void Definitions::enqueue(const std::string& name) {
  if (queue_) queue_->add(name);
}

void Definitions::enqueue_group(const std::string& group) {
  for (const auto& [name, names] : names_[group]) enqueue(name);
}

void Definitions::start(Registry& registry, rt::Clock& clock, rt::Group& group) {
  registry_ = &registry;
  clock_ = &clock;
  group_ = &group;
  client::WorkQueue::Backoff backoff;
  backoff.most = std::chrono::seconds(60);
  queue_ = std::make_unique<client::WorkQueue>(clock, group, backoff);
  for (const auto& [of, definitions] : names_) {
    for (const auto& [name, names] : definitions) enqueue(name);
  }
  group.spawn("definitions", work());
}

rt::Task<> Definitions::work() {
  for (;;) {
    const std::string name = co_await queue_->take();
    const auto done = co_await rt::contain("definitions", name, reconcile(name));
    if (done.ok()) {
      queue_->forget(name);
    } else {
      kLog.debug("not yet", "definition", name, "why", done.error().message());
      queue_->add_rate_limited(name);
    }
    queue_->done(name);
  }
}

rt::Task<Result<void>> Definitions::reconcile(std::string name) {
  const Object definition = cacher_.get(kDefinitions, api::Key("", name));
  if (!definition) co_return ok();
  if (!definition.deleting()) co_return co_await settle_names(definition);
  if (has_finalizer(definition.json(), kCleanupFinalizer)) co_return co_await clean_up(definition);
  co_return ok();
}

rt::Task<Result<void>> Definitions::settle_names(Object definition) {
  const std::string name(definition.name()), now = rt::format_time(clock_->now());
  std::vector<Json> others;
  for (const auto& [other, names] : names_[std::string(api::str(definition.json(), "spec.group"))]) {
    if (other != name) others.push_back(names);
  }
  Json wanted = definition.json();
  if (!accept_names(wanted, others, now)) co_return ok();
  auto change = [&others, now](const Object& current) -> Result<Json> {
    Json changed = current.json();
    accept_names(changed, others, now);
    return changed;
  };
  co_return co_await write(name, std::move(change));
}

rt::Task<Result<void>> Definitions::write(std::string name, Registry::Change change) {
  WriteContext writing = own_write(table_.find(kDefinitions), api::Key("", name), *clock_);
  writing.subresource = "status";
  co_return client::ignore_not_found(co_await registry_->modify(writing, std::move(change)));
}

// The objects go first; the last to go wakes us again.
rt::Task<Result<void>> Definitions::clean_up(Object definition) {
  const std::string name(definition.name());
  if (watched_.insert(name).second) {
    instances(name).on_change([this, name](const CacheEvent& event) {
      if (event.removed && instances(name).size() == 0) enqueue(name);
    });
  }
  MK_CO_TRY(co_await remove_instances(name));
  const bool empty = instances(name).size() == 0 || table_.of(name).empty();
  auto change = [this, empty](const Object& current) -> Result<Json> {
    Json changed = current.json();
    const std::string now = rt::format_time(clock_->now());
    if (empty) {
      set_definition_condition(changed, "Terminating", "False", "InstanceDeletionCompleted",
                               "removed all instances", now);
      set_finalizer(changed, kCleanupFinalizer, false);
    } else {
      set_definition_condition(changed, "Terminating", "True", "InstanceDeletionInProgress",
                               "CustomResource deletion is in progress", now);
    }
    return changed;
  };
  co_return co_await write(name, std::move(change));
}

rt::Task<Result<void>> Definitions::remove_instances(std::string name) {
  const auto& served = table_.of(name);
  if (served.empty()) co_return ok();
  // The stored version is there without a webhook's help.
  const auto plain = std::find_if(served.begin(), served.end(), [](const auto& each) {
    return custom_of(*each)->api_version() == custom_of(*each)->stored_api_version();
  });
  const ResourceRef resource(plain == served.end() ? served.front() : *plain);
  std::vector<api::Key> keys;
  instances(name).for_each("", [&](const Object& object) {
    keys.push_back(object.key());
    return true;
  });
  client::DeleteOptions options;
  options.propagation = "Background";
  co_return co_await remove_all(*registry_, own_write(resource, api::Key(), *clock_), std::move(options),
                                std::move(keys));
}

}  // namespace mk::apiserver
