#include "steps/forwarded_headers.h"

#include <algorithm>

#include "mk/base/strings.h"
#include "table/text.h"

namespace mk::gateway {
namespace {

// Hop-by-hop headers, and those that backends trust because only a proxy sets them. CGI and its descendants
// read "_" in a name as "-", and take "Proxy" for the variable HTTP_PROXY.
bool stays_here(std::string_view name, bool is_from_trusted_proxy) {
  static constexpr std::string_view kOfProxies[] = {"forwarded",
                                                    "proxy",
                                                    "proxy-authorization",
                                                    "x-forwarded-for",
                                                    "x-forwarded-host",
                                                    "x-forwarded-method",
                                                    "x-forwarded-port",
                                                    "x-forwarded-prefix",
                                                    "x-forwarded-proto",
                                                    "x-forwarded-scheme",
                                                    "x-forwarded-server",
                                                    "x-forwarded-tls-client-cert",
                                                    "x-forwarded-tls-client-cert-info",
                                                    "x-forwarded-uri",
                                                    "x-real-ip",
                                                    "x-scheme"};
  if (std::string_view("ckptufxCKPTUFX").find(name[0]) == std::string_view::npos ||
      name.starts_with("Content-") || name == "User-Agent")
    return false;  // most are none
  std::string lower = to_lower(name);
  if (is_from_trusted_proxy && lower.starts_with("x-") && lower.find('_') == std::string::npos) return false;
  std::replace(lower.begin(), lower.end(), '_', '-');
  return net::is_hop_by_hop(lower) ||
         std::find(std::begin(kOfProxies), std::end(kOfProxies), lower) != std::end(kOfProxies);
}

// A trusted proxy's values stay, and the gateway adds what is missing.
void complete_forwarded_headers(net::Headers& headers, const std::string& peer, Door door) {
  std::string chain;
  for (const std::string_view each : header_values(headers, "X-Forwarded-For"))
    chain.append(each).append(", ");
  headers.set("X-Forwarded-For", chain + peer);
  const auto complete = [&headers](const char* name, std::string value) {
    if (headers.get(name).empty()) headers.set(name, std::move(value));
  };
  complete("X-Real-Ip", peer);
  complete("X-Forwarded-Host", std::string(headers.get("Host")));
  complete("X-Forwarded-Proto", door.encrypted ? "https" : "http");
  complete("X-Forwarded-Port", std::to_string(headers.get("X-Forwarded-Proto") == "https" && !door.encrypted
                                                  ? kHttpsPort
                                                  : number_of(door.port)));
}

}  // namespace

void leave_out_own(net::Headers& headers, bool is_from_trusted_proxy) {
  std::string named;  // by Connection headers, as hop-by-hop
  for (const auto& [name, value] : headers.all())
    if (name.size() == 10 && value != "keep-alive" && to_lower(name) == "connection")
      named.append(to_lower(value)).append(",");
  for (std::size_t at = 0; at < headers.all().size();) {
    const std::string& name = headers.all()[at].first;
    if (name.empty() || stays_here(name, is_from_trusted_proxy)) {
      headers.remove(std::string(name));
    } else {
      ++at;
    }
  }
  if (named.empty()) return;
  // The route was chosen by the host, and the body is read by its length.
  for (const auto word : split(named, ','))
    if (trim(word) != "host" && trim(word) != "content-length" && !trim(word).starts_with("x-forwarded-"))
      headers.remove(trim(word));
}

std::string host_of(const net::Request& request) {
  const std::string_view host = request.headers.get("Host");
  const auto end = host.starts_with('[') ? host.find(']') + 1 : host.find(':');
  return to_lower(host.substr(0, end));
}

bool expects_continue(const net::Request& request) {
  const std::string_view expected = request.headers.get("Expect");
  return !expected.empty() && to_lower(expected) == "100-continue";
}

std::string_view wanted_upgrade(const net::Exchange& exchange) {
  const net::Headers& headers = exchange.request().headers;
  const std::string_view wanted = headers.get("Upgrade");
  if (wanted.empty() || exchange.body_follows()) return {};
  const std::string lower = to_lower(wanted);
  if (lower.find("h2") != std::string::npos || lower.find("http/") != std::string::npos) return {};
  for (const std::string_view line : header_values(headers, "Connection"))
    if (std::ranges::count(split_list(to_lower(line)), "upgrade") > 0) return wanted;
  return {};
}

bool is_from_trusted_proxy(const net::Exchange& exchange, const Table& table, Door door) {
  const Options& options = table.options;
  // Most gateways trust no proxy, and need not format the address.
  if (options.trusted_proxies.empty() && options.http_proxies.empty() && options.https_proxies.empty())
    return false;
  return options.trusts(door.port, exchange.remote_address());
}

bool client_uses_https(const net::Exchange& exchange, const Table& table, Door door) {
  const std::string told = to_lower(exchange.request().headers.get("X-Forwarded-Proto"));
  if (told.empty() || !is_from_trusted_proxy(exchange, table, door)) return door.encrypted;
  return told == "https" || told == "wss";
}

net::Request with_forwarded_headers(const net::Exchange& exchange, const net::Request& from,
                                    const Table& table, Door door) {
  net::Request out(from.method, from.target);
  for (const auto& [name, value] : from.headers.all()) out.headers.add(name, value);  // with room for more
  const bool is_trusted = is_from_trusted_proxy(exchange, table, door);
  leave_out_own(out.headers, is_trusted);
  if (!exchange.body_follows() && expects_continue(from)) out.headers.remove("Expect");  // it did not wait
  std::string client = exchange.remote_address();
  if (is_trusted) {
    complete_forwarded_headers(out.headers, client, door);
  } else {
    out.headers.add("X-Forwarded-For", client);
    out.headers.add("X-Real-Ip", std::move(client));
    out.headers.add("X-Forwarded-Host", std::string(from.headers.get("Host")));
    out.headers.add("X-Forwarded-Proto", door.encrypted ? "https" : "http");
    out.headers.add("X-Forwarded-Port", std::to_string(number_of(door.port)));
  }
  if (const std::string_view upgrade = wanted_upgrade(exchange); !upgrade.empty()) {
    out.headers.set("Connection", "Upgrade");
    out.headers.set("Upgrade", std::string(upgrade));
  }
  return out;
}

}  // namespace mk::gateway
