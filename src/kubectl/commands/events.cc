#include <fmt/format.h>

#include <algorithm>
#include <ctime>

#include "cluster/watch.h"
#include "commands/commands.h"
#include "commands/write.h"
#include "mk/api/table.h"
#include "mk/base/strings.h"
#include "mk/rt/clock.h"
#include "print/tab_writer.h"

namespace mk::kubectl {

using api::Json;

namespace {

std::string since(std::string_view time) {
  const auto parsed = rt::parse_time(time);
  return parsed ? api::human_duration(std::time(nullptr) - rt::unix_seconds(*parsed)) : "<unknown>";
}

// "5s", "5s (x3 over 2m)"
std::string event_age(const Json& event) {
  std::string first = since(api::str(event, "eventTime", api::str(event, "firstTimestamp")));
  if (api::find(event, "series") != nullptr)
    return fmt::format("{} (x{} over {})", since(api::str(event, "series.lastObservedTime")),
                       api::num(event, "series.count"), first);
  if (api::num(event, "count") > 1)
    return fmt::format("{} (x{} over {})", since(api::str(event, "lastTimestamp")), api::num(event, "count"),
                       first);
  return first;
}

rt::WallTime event_time(const Json& event) {
  const auto time = api::str(event, "series.lastObservedTime",
                             api::str(event, "lastTimestamp", api::str(event, "eventTime")));
  return rt::parse_time(time).value_or(rt::WallTime());
}

struct EventsShown {
  std::vector<std::string> types;
  bool everywhere = false, headers = true;
  TabWriter table;

  bool wants(const Json& event) const {
    const std::string type = to_lower(api::str(event, "type"));
    return types.empty() || std::any_of(types.begin(), types.end(),
                                        [&](const auto& wanted) { return to_lower(wanted) == type; });
  }

  void add(const Json& event) {
    std::vector<std::string> cells{
        event_age(event), std::string(api::str(event, "type")), std::string(api::str(event, "reason")),
        fmt::format("{}/{}", api::str(event, "involvedObject.kind"), api::str(event, "involvedObject.name")),
        std::string(trim(api::str(event, "message")))};
    if (everywhere) cells.insert(cells.begin(), std::string(api::str(event, "metadata.namespace")));
    if (headers) {
      std::vector<std::string> titles{"LAST SEEN", "TYPE", "REASON", "OBJECT", "MESSAGE"};
      if (everywhere) titles.insert(titles.begin(), "NAMESPACE");
      table.row(std::move(titles));
    }
    headers = false;
    table.row(std::move(cells));
  }
};

Result<std::string> events_path(Session& session, const std::string& about, bool everywhere) {
  std::string path =
      everywhere ? "/api/v1/events" : "/api/v1/namespaces/" + url_encode(session.ns()) + "/events";
  if (about.empty()) return path;
  if (about.find('/') == std::string::npos) return usage_error("--for must be in resource/name form");
  MK_ASSIGN(const Target target, resolve_one(session, {about}, nullptr));
  return path + "?fieldSelector=" +
         url_encode(fmt::format("involvedObject.kind={},involvedObject.apiVersion={},involvedObject.name={}",
                                target.resource->kind, target.resource->gvr.api_version(), target.name));
}

}  // namespace

Result<int> run_events(Invocation& call) {
  EventsShown shown;
  PrinterOptions options;
  std::string about;
  bool watch = false, no_headers = false;
  options.bind(call.flags);
  call.flags.text("for", 0, about)
      .list("types", 0, shown.types)
      .boolean("all-namespaces", 'A', shown.everywhere)
      .boolean("watch", 'w', watch)
      .boolean("no-headers", 0, no_headers)
      .number("chunk-size", 0, call.globals.chunk_size);
  MK_TRY(call.parse());
  shown.headers = !no_headers;
  for (const auto& type : shown.types)
    if (to_lower(type) != "normal" && to_lower(type) != "warning")
      return usage_error("valid --types are Normal or Warning");
  MK_ASSIGN(auto printer, make_printer(options));
  MK_ASSIGN(Session * session, call.connect());
  MK_ASSIGN(const std::string path, events_path(*session, about, shown.everywhere));
  if (watch) {
    // Without a version a watch begins with what there is.
    for (Watcher watcher(*session, path, "");;) {
      MK_ASSIGN(const auto event, watcher.next_within_request_timeout());
      if (!event) return 0;
      if (event->type == "DELETED" || !shown.wants(event->object)) continue;  // they go after an hour
      if (printer) {
        MK_TRY(printer->print(event->object, call.io.out));
        call.io.out.flush();
      } else {
        shown.add(event->object);
        shown.table.flush(call.io.out);
      }
    }
  }
  MK_ASSIGN(Json list, session->list(path));
  api::JsonArray events;
  for (const auto& event : api::list(list, "items"))
    if (shown.wants(event)) events.push_back(event);
  if (events.empty()) {
    call.io.err << (shown.everywhere ? "No events found.\n"
                                     : fmt::format("No events found in {} namespace.\n", session->ns()));
    return 0;
  }
  std::stable_sort(events.begin(), events.end(),
                   [](const Json& a, const Json& b) { return event_time(a) < event_time(b); });
  if (!printer) {
    for (const auto& event : events) shown.add(event);
    shown.table.flush(call.io.out);
    return 0;
  }
  for (auto& event : events) {
    api::set(event, "kind", "Event");
    api::set(event, "apiVersion", "v1");
    if (options.output == "name") MK_TRY(printer->print(event, call.io.out));
  }
  if (options.output == "name") return 0;
  api::set(list, "items", std::move(events));
  api::set(list, "metadata", api::JsonObject());
  MK_TRY(printer->print(list, call.io.out));
  return 0;
}

}  // namespace mk::kubectl
