#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "mk/api/json.h"
#include "mk/api/object.h"
#include "mk/api/types.h"
#include "mk/net/edge.h"
#include "mk/net/forward.h"
#include "mk/pki/certificate.h"
#include "table/patterns.h"
#include "table/ports.h"
#include "table/step_spec.h"

namespace mk::gateway {

inline constexpr std::string_view kChallengePath = "/.well-known/acme-challenge/";

struct Mirror;
struct Step;
struct TraefikRule;
using EndpointSource = std::pair<api::Key, std::string>;  // a Service, and the name of its port

// How the requests of one client stay with one pod.
struct Affinity {
  std::string cookie, attributes;  // its name, and what follows its value in Set-Cookie
  std::string hash_by;             // text with nginx's variables
};

using StepDescription = std::shared_ptr<const StepSpec>;  // routes share equal ones

// Addresses such as "10.42.0.5:8080". The list is immutable, and copies share it.
class Endpoints {
 public:
  Endpoints() = default;
  Endpoints(std::vector<std::string> all)
      : all_(std::make_shared<const std::vector<std::string>>(std::move(all))) {}
  Endpoints(std::initializer_list<std::string> all) : Endpoints(std::vector(all)) {}

  const std::vector<std::string>& all() const {
    static const std::vector<std::string> kNone;
    return all_ ? *all_ : kNone;
  }
  bool empty() const { return size() == 0; }
  std::size_t size() const { return all_ ? all_->size() : 0; }
  const std::string& operator[](std::size_t index) const { return (*all_)[index]; }

 private:
  std::shared_ptr<const std::vector<std::string>> all_;
};

// Pods that answer alike.
struct Backend {
  Endpoints endpoints;  // none: nobody is there to answer
  net::Protocol protocol = net::Protocol::kHttp1;
  std::shared_ptr<const net::ServerProof> proof;  // nullptr: without TLS
  std::int64_t weight = 1;  // how often they are asked, beside the other backends of a route
  bool broken = false;      // it names nothing that there is, or may be used
  std::string unresolved;   // tells clients why the reference has no endpoints; its object has a finding
  api::Json filters;        // of a route, as the API has them; null: none
  std::vector<Mirror> mirrors;
  EndpointSource source;
  bool decides_access = false;  // whether a route is forbidden depends on these endpoints
  Affinity affinity;
  std::int64_t timeout_ms = 0;  // of silence before the response begins; 0: none
  std::string host;             // replaces the Host header
  int proxy_protocol = 0;       // of a tunnel: the version of the header that a connection begins with
  int own_port = 0;             // the server is this gateway at that door; see Table::use_own_ports()
};

// Who gets copies of `part` requests of `of`.
struct Mirror {
  Backend to;
  std::int64_t part = 1, of = 1;
};

// A header or a query parameter that a request must have.
struct Value {
  bool in_query = false;
  std::string name, value;
  std::shared_ptr<const re2::RE2> pattern;  // the whole of it; nullptr: it is `value`
};

struct Asked {
  std::string host;  // as host_of() returns it
  const net::Request& request;
  Door door;
  std::string peer = {};  // the client's address, if the table has ranked routes
};

bool fits_host(std::string_view wanted, std::string_view host);  // `wanted` is written as in a Route

// The entry for a host, or else for the most exact wildcard that covers it; nullptr if there is none. The
// keys are written as in a Route.
template <class Value>
const std::pair<const std::string, Value>* find_by_host(const std::map<std::string, Value>& entries,
                                                        const std::string& host) {
  if (entries.empty()) return nullptr;
  auto found = entries.find(host);
  auto dot = host.find('.', 1);
  if (found == entries.end() && dot != std::string::npos && !host.starts_with('.'))
    found = entries.find("*" + host.substr(dot));
  for (; found == entries.end() && dot != std::string::npos; dot = host.find('.', dot + 1))
    found = entries.find(host.substr(dot));
  return found == entries.end() ? nullptr : &*found;
}

// How exactly a route names a request. The greater one decides between tenants.
struct Specificity {
  static constexpr std::size_t kAnyHost = 1, kHostPattern = 2;
  static std::size_t of_host(std::string_view host);  // written as in a Route
  static std::size_t of_path(std::string_view path, bool is_exact);

  std::size_t host = kAnyHost, path = 0;

  auto operator<=>(const Specificity&) const = default;
};

// An object names a host, written as in a Route, for the routes of a namespace.
struct HostClaim {
  api::Object about;
  std::string ns, host;
};

using TenantOrder = std::map<std::string, std::size_t>;  // the tenant that named a host first has place 0

// Requests, or connections, that go the same way.
struct Route {
  // kTextPrefix ignores the boundaries of elements. kPatternPrefix is nginx's kind of expression: it matches
  // the beginning of a path in any case. Both rank like kPrefix.
  enum class Path { kExact, kPattern, kPrefix, kTextPrefix, kPatternPrefix };

  std::string host;        // "shop.example", "*.shop.example" for one label more, ".shop.example" for any
                           // number of them, "" for any host
  std::string path = "/";  // kPrefix: these elements and what is below them
  Path type = Path::kPrefix;
  std::shared_ptr<const re2::RE2> pattern;  // of the path
  std::string method;                       // "": any
  std::vector<Value> values;
  std::vector<int> ports{kHttpPort, kHttpsPort};
  std::vector<std::string> elsewhere;  // hosts, written as above, that are none of it all the same
  std::vector<Backend> backends;
  api::Json filters;
  std::vector<Mirror> mirrors;
  std::int64_t limit_ms = 0;  // of the whole answer; none unless it is positive
  bool decrypted = false;     // of TLS connections: TLS ends here
  // Requests get 403. A kPrefix path then matches as text in any case, as it may in other controllers.
  bool forbidden = false;
  bool guarded = false;  // a step restricts access, so the route also takes other spellings of its path

  std::string name;        // "ingress/shop/front", for logs and metrics
  std::string tenant;      // a namespace; "" for a route of the operator, which may serve any host
  bool is_shared = false;  // it may be the authentication server of other tenants
  std::vector<StepDescription> steps;
  std::vector<std::vector<IpRange>> allowed_clients;  // of a tunnel: each list must have the client
  std::vector<Backend> auth_servers;                  // and the servers of error pages
  // A ranked route has a rule instead of a host and a path.
  std::string rule_text;
  std::shared_ptr<const TraefikRule> rule;
  std::int64_t priority = 0;
  // The process that answers sets these two.
  std::vector<std::shared_ptr<const Step>> compiled;
  bool needs_flow = false;

  void compile_path();  // sets `pattern`, or leaves nullptr if the path is not a valid one
  bool has(std::string_view asked_host, int port) const;
  bool fits(const Asked& asked) const;
  bool may_authenticate_for(std::string_view other) const {
    return is_shared || tenant.empty() || tenant == other;
  }
};

// What an HTTPS listener has for itself: requests for it come by connections that were made for it.
struct OwnHost {
  std::string host;  // as of a route
  int port = kHttpsPort;
};

struct Certificate {
  std::vector<std::string> hosts;  // "" for whoever asks for none of the others
  pki::KeyPair pair;
  int port = kHttpsPort;
  bool for_http = true;
  std::string ns = {};  // of the object that gave it; "": the operator. Only the server has this.
};

// A Gateway that has its own address, or waits for one.
struct OwnAddress {
  api::Object gateway;
  std::set<int> ports;  // as routes name them
  std::vector<std::string> requested;
};

// What applies to all routes.
struct Options {
  std::vector<IpRange> trusted_proxies, metrics_clients;
  bool redirects_to_https = false, logs_requests = false;
  int metrics_port = 0;  // 0: there are no metrics
  int redirect_port = kHttpsPort;
  bool redirects_permanently = true;
  std::vector<ClientLimit> limits = {};                        // a client must pass all that are for its port
  std::vector<IpRange> http_proxies = {}, https_proxies = {};  // trusted at that port of Ingresses alone
  std::map<int, std::vector<IpRange>> proxy_protocol = {};     // by web port: who may send a PROXY header

  bool trusts(int port, std::string_view proxy) const;
  bool admits(int port, std::string_view client) const;
  // A client that is not admitted must not name another address for itself, so it is left out.
  std::vector<IpRange> proxy_protocol_at(int port) const;
  // Items "CIDR" are for both ports, and "web=CIDR" or "websecure=CIDR" for one.
  std::string proxy_protocol_text() const;
  void read_proxy_protocol(std::string_view text);
};

// All that the process which answers requests is told.
struct Table {
  std::vector<Route> routes;  // the first that fits is taken: see sort_routes()
  // Traefik's routers, by descending priority. The first that fits is taken, unless the route from `routes`
  // has a higher priority.
  std::vector<Route> ranked;
  std::vector<Route> tunnels;  // the same of connections that are passed on whole, by host and port
  // Further names, written as in a Route, for all routes of a host.
  std::map<std::string, std::string> aliases;
  // By host, written as in a Route: only these tenants and the operator serve it on ports 80 and 443.
  std::map<std::string, TenantOrder> tenants;
  std::vector<HostClaim> claims;                    // of the Gateway API. Only the server has them.
  std::map<std::string, api::Object> first_claims;  // of the hosts below .local; as `claims`
  std::vector<std::string> port_owners;  // the trusted namespaces, if hosts are reserved; as `claims`
  std::vector<Certificate> certificates;
  std::vector<OwnHost> own_hosts;
  std::vector<Door> doors;                // of Gateways and for metrics. Only the server has them.
  std::vector<OwnAddress> own_addresses;  // and these
  std::vector<Binding> bindings;          // of Ingresses and entry points; after bind_doors(), of all

  Options options;
  net::EdgeOptions edge;
  std::vector<IpRange> relays;   // their connections to Ingresses and entry points begin with a PROXY header
  std::vector<IpRange> sources;  // see net::Forwarder::use_sources()

  std::string machine_roots;  // in PEM, if needs_machine_roots(): the process cannot open files

  bool has_forbidden = false;  // whether any route is forbidden or guarded
  bool has_tenants = false;    // whether any route has a tenant

  // nullptr: nobody. A forbidden or guarded route also takes the other spellings of its path. The result is
  // always the route that one tenant would get if it were alone.
  const Route* find(const Asked& asked) const;
  void note_restrictions();  // sets has_forbidden and has_tenants
  void bind_doors();         // adds a binding for each of `doors`
  // Gives the backends with an own_port the socket of that door. Another program may have the usual port.
  void use_own_ports();
  const Route* find_tunnel(const std::string& host, int port) const;
  std::vector<Backend*> backends();  // of routes, tunnels and mirrors
  bool needs_machine_roots() const;  // whether a backend is verified by the CAs that the machine trusts
  bool speaks_http(const std::string& host, int port) const;
  // May a request for `host` come by a connection that was made for `asked`?
  bool are_together(const std::string& asked, const std::string& host, int port) const;
};

// The more exactly a host is named, the earlier, then the same of paths, then what else they ask for;
// otherwise they keep their order. Those of one host stand together, by its name, for find() to look it up.
void sort_routes(std::vector<Route>& routes);
// Spells the paths of sorted routes as normalized requests spell theirs, and keeps the routes sorted.
void normalize_routes(std::vector<Route>& routes);

// The `sources` of a node with these bridge addresses.
std::vector<IpRange> sources_in(const std::vector<IpRange>& cluster_ranges,
                                const std::vector<IpAddress>& bridges);

// One line of JSON, between the two processes.
std::string write_table(const Table& table);
Result<Table> read_table(std::string_view line);
// New endpoints for the backends of the same sources. This line is an array, and a table is an object.
std::string write_endpoints(const std::vector<Backend>& updates);
Result<std::vector<Backend>> read_endpoints(std::string_view line);

}  // namespace mk::gateway
