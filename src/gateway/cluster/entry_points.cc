#include "cluster/entry_points.h"

#include <algorithm>
#include <set>

#include "mk/api/overlay_ports.h"
#include "mk/base/strings.h"
#include "table/patterns.h"
#include "table/text.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kEntryPointsMax = 64;

// The last one counts, as in a list of arguments.
std::string value_at(const ChartValues& values, const std::string& path) {
  const auto [first, end] = values.equal_range(path);
  return first == end ? "" : std::prev(end)->second;
}

struct ChartService {
  std::string closed_by;  // the path that keeps it from being a LoadBalancer
  bool has_node_ports = false;
  std::optional<std::vector<IpRange>> ranges;
};

// Ranges that cannot be read stay in `values`, where they close the Service.
ChartService take_chart_service(ChartValues& values) {
  ChartService out;
  for (const char* path : {"service.type", "service.spec.type"}) {
    const std::string type = value_at(values, path);
    if (type.empty() || type == "LoadBalancer") continue;
    out.closed_by = path;
    out.has_node_ports = type == "NodePort";
    values.erase(path);
  }
  if (value_at(values, "service.enabled") == "false") {
    out = {"service.enabled", false, std::nullopt};
    values.erase("service.enabled");
  }
  // Kubernetes prefers the field to the annotation.
  for (const std::string& path : {"service.annotations." + std::string(kSourceRangesAnnotation),
                                  std::string("service.loadbalancersourceranges"),
                                  std::string("service.spec.loadbalancersourceranges")}) {
    std::vector<std::string> written;
    for (auto [each, end] = values.equal_range(path); each != end; ++each)
      for (std::string& range : split_list(each->second)) written.push_back(std::move(range));
    auto ranges = parse_ranges(written);
    if (written.empty() || !ranges.ok()) continue;
    out.ranges = std::move(*ranges);
    values.erase(path);
  }
  return out;
}

class PortReader {
 public:
  PortReader(ChartValues& values, ChartPorts& out)
      : values_(values), out_(out), service_(take_chart_service(values)) {}

  void read_web_port(const std::string& name) {
    if (field(name, "enabled") == "false") out_.disabled.insert(name);
    const std::string exposed = exposed_port(name), direct = direct_port(name);
    std::string closed_by = service_.closed_by;
    if (field(name, "expose") == "false" || field(name, "expose.default") == "false")
      closed_by = "entrypoints." + name + ".expose";
    const bool has_node_port = service_.has_node_ports && closed_by == service_.closed_by;
    std::string port = field(name, "exposedport");
    if (closed_by.empty()) {
      // A port of the node is open to all, whatever the Service says.
      if (service_.ranges && direct != exposed) out_.limited[name] = *service_.ranges;
    } else if (!direct.empty() && !placement().empty()) {
      out_.limited[name] = {};
      out_.unusable[placement()];
    } else if (!direct.empty()) {
      port = direct;
    } else if (has_node_port && !field(name, "nodeport").empty()) {
      port = field(name, "nodeport");
    } else if (has_node_port) {
      out_.limited[name] = {};
      out_.unusable[closed_by];  // Kubernetes has chosen the port, which the values do not tell
    } else {
      out_.limited[name] = {};
      out_.unexposed.insert(closed_by);
    }
    if (!port.empty()) out_.settings[name == "web" ? "http-port" : "https-port"] = port;
    erase(name, {"enabled", "exposedport", "expose", "expose.default"});
  }

  void read_other_port(const std::string& name) {
    const bool is_udp = to_lower(field(name, "protocol")) == "udp";
    const bool is_on_service = field(name, "expose") == "true" || field(name, "expose.default") == "true";
    const bool is_exposed = is_on_service && service_.closed_by.empty();
    const std::string port = is_exposed ? exposed_port(name) : field(name, "hostport");
    if (port.empty() || field(name, "enabled") == "false") return;
    if (!is_exposed && !placement().empty()) {
      out_.unusable[placement()];
      return;
    }
    if (service_.ranges && port != field(name, "hostport")) out_.limited[name] = *service_.ranges;
    out_.settings["entry-points"] += name + "=" + port + (is_udp ? "/udp," : ",");
    erase(name, {"port", "exposedport", "hostport", "protocol", "expose", "expose.default"});
  }

  // The chart has had three spellings. Any other target or scheme stays in the values, and closes the port.
  void read_redirection() {
    for (const std::string group :
         {"redirectto", "redirections.entrypoint", "http.redirections.entrypoint"}) {
      const std::string prefix = "entrypoints.web." + group;
      std::string target;
      for (const char* key : {"", ".port", ".to"}) target += value_at(values_, prefix + key);
      const std::string scheme = value_at(values_, prefix + ".scheme");
      if (target == "websecure") target = ":" + exposed_port("websecure");
      const auto port = parse_gateway_port(target.starts_with(':') ? target.substr(1) : "");
      if (!port.ok() || (!scheme.empty() && scheme != "https")) continue;
      out_.redirect_port = *port;
      out_.redirects_permanently = value_at(values_, prefix + ".permanent") != "false";
      for (const char* key : {"", ".port", ".to", ".scheme", ".permanent", ".priority"})
        values_.erase(prefix + key);
    }
  }

  // Traefik serves the routes that name no entry point only at the default ones, if there are any.
  void read_defaults(const std::set<std::string>& names) {
    for (const std::string& name : names) {
      if (field(name, "asdefault") != "true") continue;
      const std::string path = "entrypoints." + name + ".asdefault";
      if (field("web", "asdefault") != "true" && !out_.redirect_port) out_.unusable[path].insert("web");
      if (field("websecure", "asdefault") != "true") out_.unusable[path].insert("websecure");
    }
    for (const auto& [path, closed] : out_.unusable) values_.erase(path);
  }

 private:
  std::string field(const std::string& name, const char* key) const {
    return value_at(values_, "entrypoints." + name + "." + key);
  }
  void erase(const std::string& name, std::initializer_list<const char*> keys) {
    for (const char* key : keys) values_.erase("entrypoints." + name + "." + key);
  }
  std::string exposed_port(const std::string& name) const {
    if (std::string port = field(name, "exposedport"); !port.empty()) return port;
    if (name == "web") return "80";
    return name == "websecure" ? "443" : field(name, "port");
  }
  // The value that keeps Traefik's pod, and so its ports on the node, from some nodes; "": none.
  std::string placement() const {
    for (const auto& [path, value] : values_)
      if ((path.starts_with("nodeselector.") && !path.ends_with("kubernetes.io/os")) ||
          path.starts_with("affinity.nodeaffinity.required"))
        return path;
    return "";
  }
  // Where the pod of web or websecure listens on its node, without the Service; "": nowhere.
  std::string direct_port(const std::string& name) const {
    if (value_at(values_, "hostnetwork") != "true") return field(name, "hostport");
    if (const std::string address = field(name, "address"); !address.empty())
      return address.substr(address.rfind(':') + 1, address.find('/') - address.rfind(':') - 1);
    if (std::string port = field(name, "port"); !port.empty()) return port;
    return name == "web" ? "8000" : "8443";
  }

  ChartValues& values_;
  ChartPorts& out_;
  const ChartService service_;
};

}  // namespace

Result<int> parse_gateway_port(std::string_view text) {
  const auto number = parse_int(text).value_or(0);
  if (number < 1 || number > 65535) return invalid("\"" + std::string(text) + "\" is not a port");
  if (is_cluster_port(static_cast<int>(number)) || number == api::kVxlanPort)
    return invalid("port " + std::string(text) + " is reserved for the cluster");
  return static_cast<int>(number);
}

Result<std::vector<EntryPoint>> parse_entry_points(std::string_view text) {
  const auto form = make_pattern(R"(^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?=\d+(/tcp|/udp)?$)");
  std::vector<EntryPoint> out;
  for (const std::string& item : split_list(to_lower(text))) {
    if (!form || !matches_part(*form, item)) return invalid(item + " is not NAME=PORT or NAME=PORT/udp");
    const auto equals = item.find('=');
    MK_ASSIGN(const int number, parse_gateway_port(item.substr(equals + 1, item.find('/') - equals - 1)));
    EntryPoint next{item.substr(0, equals),
                    port_in(item.ends_with("/udp") ? kUdpEntryPoints : kTcpEntryPoints, number)};
    const auto is_same = [&next](const EntryPoint& each) {
      return each.name == next.name || each.port == next.port;
    };
    if (next.name == "web" || next.name == "websecure" || std::ranges::any_of(out, is_same))
      return invalid("the name or the port of " + item + " is in use");
    if (out.size() == kEntryPointsMax) return invalid("there are more than 64 entry points");
    out.push_back(std::move(next));
  }
  return out;
}

ChartPorts take_chart_ports(ChartValues& values) {
  std::set<std::string> names;
  for (const auto& [path, value] : values)
    if (const auto parts = split(path, '.'); parts.size() > 2 && parts[0] == "entrypoints")
      names.emplace(parts[1]);
  ChartPorts out;
  PortReader reader(values, out);
  reader.read_redirection();
  for (const char* name : {"web", "websecure"}) reader.read_web_port(name);
  for (const std::string& name : names) {
    // The last two serve Traefik's own dashboard and metrics.
    if (name != "web" && name != "websecure" && name != "traefik" && name != "metrics")
      reader.read_other_port(name);
  }
  reader.read_defaults(names);
  return out;
}

}  // namespace mk::gateway
