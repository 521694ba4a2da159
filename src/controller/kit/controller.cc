#include "kit/controller.h"

#include <algorithm>

#include "kit/objects.h"
#include "mk/rt/contain.h"

namespace mk::controller {

std::string queue_text(const api::Key& key) {
  return key.ns + "/" + key.name;
}

api::Key key_of_text(std::string_view text) {
  const auto slash = text.find('/');
  return api::Key(std::string(text.substr(0, slash)), std::string(text.substr(slash + 1)));
}

rt::Duration batch_period(std::int64_t size) {
  return std::chrono::microseconds(100) * std::clamp<std::int64_t>(size, 1000, 10'000);
}

namespace {

// Three of Kubernetes' controllers report under another name than that of their service account.
std::string event_source(const std::string& name) {
  if (name == "daemon-set-controller") return "daemonset-controller";
  if (name == "persistent-volume-binder") return "persistentvolume-controller";
  return name == "disruption-controller" ? "controllermanager" : name;
}

}  // namespace

Controller::Controller(Context& context, std::string name, int workers)
    : context_(context),
      name_(std::move(name)),
      workers_(workers),
      client_(context.client_for(name_)),
      queue_(context.clock, context.group, client::WorkQueue::Backoff()),
      recorder_(client_, context.clock, context.group, event_source(name_), ""),
      expectations_(context.clock) {
  if (context.options.metrics != nullptr) queue_.measure(*context.options.metrics, name_);
}

void Controller::start() {
  for (int i = 0; i < workers_; ++i) context_.group.spawn(name_, work());
}

client::Informer& Controller::watch(const api::Gvr& resource, Mapper mapper) {
  watched_.push_back(&context_.informers.informer(resource));
  return woken_by(*watched_.back(), std::move(mapper));
}

client::Informer& Controller::watch_named(const api::Gvr& resource, const std::string& name, Mapper mapper) {
  return woken_by(context_.informers.informer(resource, name), std::move(mapper));
}

client::Informer& Controller::watch_selected(const api::Gvr& resource, const std::string& field_selector,
                                             Mapper mapper) {
  return woken_by(context_.informers.selected(resource, field_selector), std::move(mapper));
}

client::Informer& Controller::woken_by(client::Informer& informer, Mapper mapper) {
  informer.on_change([this, mapper = std::move(mapper)](const api::Object& before, const api::Object& after) {
    for (const auto& key : mapper(before, after)) enqueue(key);
  });
  return informer;
}

client::Informer& Controller::watch_owned(const api::Gvr& resource, Mapper mapper) {
  context_.informers.indexed(resource, kByController, controller_index).index_labels();
  return watch(resource, std::move(mapper));
}

Controller::Keys Controller::self(const api::Object& before, const api::Object& after) {
  return {after ? after.key() : before.key()};
}

Controller::Keys Controller::namespace_of(const api::Object& before, const api::Object& after) {
  return {api::Key("", std::string(after ? after.ns() : before.ns()))};
}

Controller::Mapper Controller::controllers(api::Gvk kind) {
  return [kind = std::move(kind)](const api::Object& before, const api::Object& after) {
    Keys keys;
    for (const auto* object : {&before, &after}) {
      const auto owner = controller_ref(*object);
      if (owner.kind() != kind.kind || api::parse_gvk(owner.api_version(), kind.kind).group != kind.group)
        continue;
      api::Key key(std::string(object->ns()), std::string(owner.name()));
      if (keys.empty() || keys.front() != key) keys.push_back(std::move(key));
    }
    return keys;
  };
}

void Controller::enqueue(const api::Key& key) {
  queue_.add(queue_text(key));
}

void Controller::enqueue_batched(const api::Key& key, std::int64_t size) {
  queue_.add_batched(queue_text(key), batch_period(size));
}

void Controller::enqueue_after(const api::Key& key, rt::Duration delay) {
  queue_.add_after(queue_text(key), delay);
}

rt::Task<> Controller::work() {
  while (true) {
    co_await handle(co_await queue_.take());
    co_await rt::yield();  // a key that always queues itself again must not stop the other controllers
  }
}

rt::Task<> Controller::reconcile_into(Result<void>& result, api::Key key) {
  result = co_await reconcile(std::move(key));
}

rt::Task<> Controller::handle(std::string text) {
  // done() also when cancelled, so that a queue being torn down is consistent.
  struct Done {
    client::WorkQueue& queue;
    const std::string& text;
    ~Done() { queue.done(text); }
  } done{queue_, text};

  const api::Key key = key_of_text(text);
  Result<void> result;
  if (const auto unit = co_await rt::contain(name_, key.str(), reconcile_into(result, key)); !unit.ok()) {
    report_fault(key, unit.error());
    queue_.add_rate_limited(text);
    co_return;
  }
  if (result.ok()) {
    if (reconciling_.is_failing()) reconciling_.end(name_ + " " + key.str());
    queue_.forget(text);
    co_return;
  }
  if (result.error().is(Reason::kConflict)) {
    log_.debug("conflict, trying again", "controller", name_, "key", text);
  } else {
    reconciling_.record(result, name_ + " " + key.str());
  }
  queue_.add_rate_limited(text);
}

// The event goes to the first watched object of that name, which is normally the controller's own kind.
void Controller::report_fault(const api::Key& key, const Error& fault) {
  for (const client::Informer* informer : watched_)
    if (const api::Object about = informer->get(key))
      return event(about, "Warning", "InternalError", fault.message());
}

rt::Task<Result<void>> Controller::write_status(api::Gvr resource, api::Object before, api::Object changed) {
  const auto wanted = api::AnyObject(changed).status().as_value();
  if (!wanted || wanted == api::AnyObject(before).status().as_value()) co_return ok();
  co_return client::ignore_not_found(
      co_await client().update(std::move(resource), std::move(changed), "status", client::WriteOptions()));
}

rt::Task<Result<void>> Controller::remove_at(rt::WallTime when, api::Gvr resource, api::Object object) {
  if (const auto left = when - clock().now(); left > rt::Duration::zero()) {
    enqueue_after(object.key(), left);
    co_return ok();
  }
  client::DeleteOptions options;
  options.uid = object.uid();
  co_return client::ignore_not_found(
      co_await client().remove(std::move(resource), object.key(), std::move(options)));
}

void Controller::event(const api::Object& about, std::string type, std::string reason, std::string message) {
  recorder_.record(client::EventRecorder::reference(about), std::move(type), std::move(reason),
                   std::move(message));
}

}  // namespace mk::controller
