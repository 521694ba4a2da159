#include "mk/client/request_text.h"

#include "mk/base/strings.h"

namespace mk::client {
namespace {

// Parameters in the order they are added; the empty ones are left out.
class QueryText {
 public:
  void add(std::string_view name, std::string_view value) {
    if (value.empty()) return;
    text_ += text_.empty() ? "?" : "&";
    text_ += std::string(name) + "=" + url_encode(value);
  }
  void add(std::string_view name, std::int64_t value) {
    if (value != 0) add(name, std::string_view(std::to_string(value)));
  }
  void flag(std::string_view name, bool value) {
    if (value) add(name, std::string_view("true"));
  }
  const std::string& str() const { return text_; }

 private:
  std::string text_;
};

}  // namespace

std::string query_of(const ListOptions& options) {
  QueryText query;
  query.add("labelSelector", options.label_selector);
  query.add("fieldSelector", options.field_selector);
  query.add("resourceVersion", options.resource_version);
  query.add("resourceVersionMatch", options.resource_version_match);
  query.add("limit", options.limit);
  query.add("continue", options.continue_token);
  return query.str();
}

std::string query_of(const WatchOptions& options) {
  QueryText query;
  query.flag("watch", true);
  query.add("labelSelector", options.label_selector);
  query.add("fieldSelector", options.field_selector);
  query.add("resourceVersion", options.resource_version);
  query.flag("allowWatchBookmarks", options.allow_bookmarks);
  if (options.send_initial_events) {
    query.flag("sendInitialEvents", true);
    query.add("resourceVersionMatch", "NotOlderThan");
  }
  query.add("timeoutSeconds", options.timeout_seconds);
  return query.str();
}

std::string query_of(const WriteOptions& options) {
  QueryText query;
  query.add("fieldManager", options.field_manager);
  if (options.dry_run) query.add("dryRun", std::string_view("All"));
  query.flag("force", options.force);
  return query.str();
}

std::string resource_path(const api::Gvr& resource, const std::string& ns, const std::string& name,
                          const std::string& subresource) {
  std::string path = resource.group.empty() ? "/api/" + resource.version
                                            : "/apis/" + resource.group + "/" + resource.version;
  // The server decodes the path before it splits it, so a slash must stay encoded to remain part of the name.
  const auto segment = [](const std::string& text) { return url_encode(replace_all(text, "/", "%2F")); };
  if (!ns.empty()) path += "/namespaces/" + segment(ns);
  path += "/" + resource.resource;
  if (!name.empty()) path += "/" + segment(name);
  if (!subresource.empty()) path += "/" + subresource;
  return path;
}

api::JsonObject to_json(const DeleteOptions& options) {
  api::JsonObject out, preconditions;
  if (!options.uid.empty()) preconditions["uid"] = api::text(options.uid);
  if (!options.resource_version.empty())
    preconditions["resourceVersion"] = api::text(options.resource_version);
  if (!preconditions.empty()) out["preconditions"] = std::move(preconditions);
  if (!options.propagation.empty()) out["propagationPolicy"] = api::text(options.propagation);
  if (options.grace_period_seconds >= 0) out["gracePeriodSeconds"] = options.grace_period_seconds;
  return out;
}

}  // namespace mk::client
