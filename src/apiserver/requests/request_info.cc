#include "requests/request_info.h"

#include <utility>
#include <vector>

#include "mk/api/selector.h"
#include "mk/base/strings.h"
#include "mk/net/http.h"

namespace mk::apiserver {
namespace {

// A method that the API does not have gets no verb, so it can never spell one.
std::string verb_of(std::string_view method, bool item, bool watch) {
  if (method == "GET" || method == "HEAD") return item ? "get" : watch ? "watch" : "list";
  if (method == "POST") return "create";
  if (method == "PUT") return "update";
  if (method == "PATCH") return "patch";
  if (method == "DELETE") return item ? "delete" : "deletecollection";
  return "";
}

std::string join_from(const std::vector<std::string_view>& parts, std::size_t first) {
  std::string out;
  for (std::size_t i = first; i < parts.size(); ++i) {
    if (i > first) out.push_back('/');
    out.append(parts[i]);
  }
  return out;
}

// What stands behind "/api/v1" or "/apis/<group>/<version>".
void parse_resource(RequestInfo& info, const std::vector<std::string_view>& parts, std::size_t at) {
  const auto part = [&](std::size_t index) {
    return index < parts.size() ? std::string(parts[index]) : std::string();
  };
  if (part(at) == "namespaces" && parts.size() > at + 2 && !parts[at + 2].empty() &&
      parts[at + 2] != "status" && parts[at + 2] != "finalize") {
    info.ns = part(at + 1);
    info.below_namespace = true;
    at += 2;
  }
  info.resource = part(at);
  info.name = part(at + 1);
  info.subresource = part(at + 2);
  info.rest = join_from(parts, at + 3);
  if (parts.size() <= at + 3) return;
  // The path was split after decoding, so the rest is located by counting decoded bytes.
  const std::string& escaped = info.escaped_path;
  const bool decoded = escaped.size() != info.path.size();
  std::size_t offset = 0;
  for (std::size_t left = info.path.size() - info.rest.size(); left > 0; --left)
    offset += decoded && escaped[offset] == '%' ? 3 : 1;
  info.escaped_rest = "/" + escaped.substr(offset);
}

std::string name_term(std::string_view name) {
  std::string out = "metadata.name=";
  for (const char c : name) {
    if (c == '\\' || c == ',' || c == '=') out.push_back('\\');
    out.push_back(c);
  }
  return out;
}

std::string selected_name(std::string_view field_selector) {
  const auto terms = api::parse_field_selector(field_selector);
  if (!terms.ok()) return "";
  for (const api::FieldTerm& term : *terms)
    if (term.equal && term.path == "metadata.name") return term.value;
  return "";
}

// Sets everything that follows from the verb, the names and the selectors, for both kinds of client.
void set_scope(RequestInfo& info, Selectors selectors) {
  if (info.group.empty() && info.resource == "namespaces" && !info.below_namespace) info.ns = info.name;
  info.only_name = info.name;
  const bool reads_many = info.verb == "list" || info.verb == "watch";
  if (!reads_many && info.verb != "deletecollection") return;
  info.label_selector = std::move(selectors.labels);
  info.field_selector = std::move(selectors.fields);
  if (!info.name.empty()) {
    // The name comes first, so that a backslash in the client's selector cannot absorb it.
    info.field_selector.insert(0, name_term(info.name) + (info.field_selector.empty() ? "" : ","));
  } else if (reads_many) {
    info.only_name = selected_name(info.field_selector);
  }
}

std::string decoded_part(std::string_view text) {
  return url_decode(text, true).value_or(std::string(text));
}

}  // namespace

RequestInfo parse_request(std::string_view method, std::string_view target) {
  RequestInfo info;
  const auto mark = target.find('?');
  info.method = method;
  info.escaped_path = target.substr(0, mark);
  if (mark != std::string_view::npos) info.query = target.substr(mark + 1);
  auto decoded = url_decode(info.escaped_path, false);
  info.invalid_escape = !decoded;
  info.path = std::move(decoded).value_or(info.escaped_path);
  const std::string_view path = info.path;
  info.verb = to_lower(method);
  std::vector<std::string_view> parts = split(path.substr(path.empty() ? 0 : 1), '/');
  std::size_t at = 0;
  if (parts.size() > 2 && parts[0] == "api") {
    info.version = parts[1];
    at = 2;
  } else if (parts.size() > 3 && parts[0] == "apis") {
    info.group = parts[1];
    info.version = parts[2];
    at = 3;
  } else {
    return info;
  }
  if (parts[at].empty()) return info;
  // The deprecated /watch/ prefix names the verb, for single objects too.
  const bool watch_prefix = parts[at] == "watch" && parts.size() > at + 1;
  info.resource_request = true;
  parse_resource(info, parts, watch_prefix ? at + 1 : at);
  const net::Query query(info.query);
  info.verb = watch_prefix ? "watch" : verb_of(method, !info.name.empty(), query.flag("watch"));
  set_scope(info, {std::string(query.get("fieldSelector")), std::string(query.get("labelSelector"))});
  return info;
}

RequestInfo describe_request(std::string verb, const api::Gvr& gvr, api::Key key, std::string subresource,
                             Selectors selectors) {
  RequestInfo info;
  info.resource_request = true;
  info.verb = std::move(verb);
  info.group = gvr.group;
  info.version = gvr.version;
  info.resource = gvr.resource;
  info.below_namespace = !key.ns.empty();
  info.ns = std::move(key.ns);
  info.name = std::move(key.name);
  info.subresource = std::move(subresource);
  set_scope(info, std::move(selectors));
  return info;
}

Attributes attributes_of(const RequestInfo& info, UserInfo user) {
  Attributes out;
  out.user = std::move(user);
  out.verb = info.verb;
  out.resource_request = info.resource_request;
  out.group = info.group;
  out.version = info.version;
  out.resource = info.resource;
  out.subresource = info.subresource;
  out.ns = info.ns;
  out.name = info.only_name;
  out.path = info.path;
  out.field_selector = info.field_selector;
  out.label_selector = info.label_selector;
  return out;
}

std::string remaining_query(const RequestInfo& info) {
  std::string out;
  if (info.query.empty()) return out;
  for (const auto part : split(std::string_view(info.query), '&')) {
    const std::string key = decoded_part(part.substr(0, part.find('=')));
    if (key != "watch" && key != "fieldSelector" && key != "labelSelector") out.append(part).push_back('&');
  }
  return out;
}

std::string forwarded_target(const RequestInfo& info) {
  std::string out = info.escaped_path;
  char separator = '?';
  for (const auto part : split(std::string_view(info.query), '&')) {
    if (part.empty()) continue;
    const auto equals = part.find('=');
    out.push_back(std::exchange(separator, '&'));
    out += url_encode(decoded_part(part.substr(0, equals)));
    if (equals != std::string_view::npos) out += "=" + url_encode(decoded_part(part.substr(equals + 1)));
  }
  return out;
}

std::string proxy_prefix(const RequestInfo& info) {
  const std::string scope = info.below_namespace ? "namespaces/" + url_encode(info.ns) + "/" : "";
  std::vector<std::string> name;  // "scheme:name:port"
  for (const auto part : split(std::string_view(info.name), ':')) name.push_back(url_encode(part));
  return "/api/v1/" + scope + info.resource + "/" + join(name, ":") + "/proxy";
}

std::string proxied_target(const RequestInfo& info) {
  return (info.escaped_rest.empty() ? "/" : info.escaped_rest) + (info.query.empty() ? "" : "?" + info.query);
}

}  // namespace mk::apiserver
