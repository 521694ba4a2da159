#include "table/changes.h"

#include "mk/base/strings.h"

namespace mk::gateway {

using api::Json;

namespace {

const Json* find_filter(const Json& filters, std::string_view type, std::string_view field) {
  if (const auto* all = filters.if_array())
    for (const Json& each : *all)
      if (api::str(each, "type") == type) return api::find(each, field);
  return nullptr;
}

void change_headers(net::Headers& headers, const Json* change) {
  if (change == nullptr) return;
  for (const Json& each : api::list(*change, "set"))
    headers.set(std::string(api::str(each, "name")), std::string(api::str(each, "value")));
  for (const Json& each : api::list(*change, "add"))
    headers.add(std::string(api::str(each, "name")), std::string(api::str(each, "value")));
  for (const auto& name : api::strings(*change, "remove")) headers.remove(name);
}

std::string_view without_end(std::string_view path) {
  return path.ends_with('/') ? path.substr(0, path.size() - 1) : path;
}

// `change`: a path of the API, whole or for the prefix that the route has.
std::string changed_path(std::string_view path, const Route& route, const Json& change) {
  std::string out;
  if (api::str(change, "type") == "ReplaceFullPath") {
    out = api::str(change, "replaceFullPath");
  } else {
    out = without_end(api::str(change, "replacePrefixMatch"));
    out += path.substr(without_end(route.path).size());
  }
  return out.starts_with('/') ? out : "/" + out;
}

std::string with_query(std::string path, const net::Request& request) {
  const auto mark = request.target.find('?');
  return mark == std::string::npos ? path : path + request.target.substr(mark);
}

}  // namespace

bool is_framing(std::string_view header) {
  const std::string name = to_lower(header);
  return name == "content-length" || net::is_hop_by_hop(name);
}

std::optional<net::Response> redirection(const Asked& asked, const Route& route, const Json& filters) {
  const Json* redirect = find_filter(filters, "RequestRedirect", "requestRedirect");
  if (redirect == nullptr) return std::nullopt;
  const std::string scheme(api::str(*redirect, "scheme", asked.door.encrypted ? "https" : "http"));
  const std::int64_t usual_port = scheme == "https" ? 443 : 80;
  const bool is_same = api::find(*redirect, "scheme") == nullptr;
  const std::int64_t port = api::num(*redirect, "port", is_same ? number_of(asked.door.port) : usual_port);
  std::string path(asked.request.path());
  if (const Json* change = api::find(*redirect, "path")) path = changed_path(path, route, *change);
  std::string where = scheme + "://" + std::string(api::str(*redirect, "hostname", asked.host));
  if (port != usual_port) where += ":" + std::to_string(port);
  net::Response out(static_cast<int>(api::num(*redirect, "statusCode", 302)), "text/plain", "");
  out.headers.set("Location", where + with_query(std::move(path), asked.request));
  return out;
}

void change_request(net::Request& request, const Route& route, const Json& filters) {
  change_headers(request.headers, find_filter(filters, "RequestHeaderModifier", "requestHeaderModifier"));
  const Json* rewrite = find_filter(filters, "URLRewrite", "urlRewrite");
  if (rewrite == nullptr) return;
  if (const auto host = api::str(*rewrite, "hostname"); !host.empty())
    request.headers.set("Host", std::string(host));
  if (const Json* change = api::find(*rewrite, "path"))
    request.target = with_query(changed_path(request.path(), route, *change), request);
}

void change_answer(net::Headers& headers, const Json& filters) {
  change_headers(headers, find_filter(filters, "ResponseHeaderModifier", "responseHeaderModifier"));
}

}  // namespace mk::gateway
