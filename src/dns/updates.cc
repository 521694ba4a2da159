#include "updates.h"

namespace mk::dns {
namespace {

enum UpdateKind : std::uint8_t { kStateUpdate = 1, kServiceUpdate, kSliceUpdate, kFilesUpdate };

void append_texts(std::string& payload, const std::vector<std::string>& texts) {
  rt::append_number(payload, texts.size());
  for (const std::string& text : texts) rt::append_text(payload, text);
}

std::vector<std::string> take_texts(rt::PayloadReader& in) {
  std::vector<std::string> out(in.count());
  for (std::string& text : out) text = in.text();
  return out;
}

void append_ports(std::string& payload, const std::vector<ServicePort>& ports) {
  rt::append_number(payload, ports.size());
  for (const ServicePort& port : ports) {
    rt::append_text(payload, port.name);
    rt::append_text(payload, port.protocol);
    rt::append_number(payload, port.port);
  }
}

std::vector<ServicePort> take_ports(rt::PayloadReader& in) {
  std::vector<ServicePort> out(in.count());
  for (ServicePort& port : out) {
    port.name = in.text();
    port.protocol = in.text();
    port.port = static_cast<std::uint16_t>(in.number());
  }
  return out;
}

std::string key_payload(const api::Key& key) {
  std::string payload;
  rt::append_text(payload, key.ns);
  rt::append_text(payload, key.name);
  return payload;
}

api::Key take_key(rt::PayloadReader& in) {
  api::Key key;
  key.ns = in.text();
  key.name = in.text();
  return key;
}

ServerState take_state(rt::PayloadReader& in) {
  ServerState state;
  state.cluster_domain = in.text();
  for (bool* flag : {&state.is_synced, &state.logs_debug, &state.answers_everyone}) *flag = in.number() != 0;
  state.upstreams.resize(in.count());
  for (Server& server : state.upstreams) {
    server.address = in.text();
    server.port = static_cast<int>(in.number());
  }
  for (const std::string& text : take_texts(in))
    if (const auto range = IpRange::parse(text)) state.client_ranges.push_back(*range);
  state.client_addresses = take_texts(in);
  state.gateway_aliases = take_texts(in);
  for (auto left = in.count(); left > 0; --left) {
    const std::string host(in.text());
    state.local_names[host] = in.text();
  }
  return state;
}

void apply_service(rt::PayloadReader& in, Zone& zone) {
  const api::Key key = take_key(in);
  if (in.is_complete()) return zone.erase_service(key);
  Service service;
  service.headless = in.number() != 0;
  service.external_name = in.text();
  service.cluster_ips = take_texts(in);
  service.ports = take_ports(in);
  service.aliases = take_texts(in);
  zone.put_service(key, std::move(service));
}

void apply_slice(rt::PayloadReader& in, Zone& zone) {
  const api::Key key = take_key(in);
  const std::string name(in.text());
  if (in.is_complete()) return zone.erase_slice(key, name);
  Slice slice;
  slice.ports = take_ports(in);
  slice.endpoints.resize(in.count());
  for (Endpoint& endpoint : slice.endpoints) {
    endpoint.label = in.text();
    endpoint.address = in.text();
  }
  zone.put_slice(key, name, std::move(slice));
}

void apply_files(rt::PayloadReader& in, Zone& zone) {
  const std::string prefix(in.text());
  Files files;
  for (auto left = in.count(); left > 0; --left) {
    const std::string path(in.text());
    files[path] = in.text();
  }
  zone.put_files(prefix, std::move(files));
}

}  // namespace

void append_state(std::string& out, const ServerState& state) {
  std::string payload;
  rt::append_text(payload, state.cluster_domain);
  for (const bool flag : {state.is_synced, state.logs_debug, state.answers_everyone})
    rt::append_number(payload, flag);
  rt::append_number(payload, state.upstreams.size());
  for (const Server& server : state.upstreams) {
    rt::append_text(payload, server.address);
    rt::append_number(payload, static_cast<std::uint64_t>(server.port));
  }
  rt::append_number(payload, state.client_ranges.size());
  for (const IpRange& range : state.client_ranges) rt::append_text(payload, range.str());
  append_texts(payload, state.client_addresses);
  append_texts(payload, state.gateway_aliases);
  rt::append_number(payload, state.local_names.size());
  for (const auto& [host, service] : state.local_names) {
    rt::append_text(payload, host);
    rt::append_text(payload, service);
  }
  rt::append_frame(out, kStateUpdate, payload);
}

void append_service(std::string& out, const api::Key& key, const Service* service) {
  std::string payload = key_payload(key);
  if (service != nullptr) {
    rt::append_number(payload, service->headless);
    rt::append_text(payload, service->external_name);
    append_texts(payload, service->cluster_ips);
    append_ports(payload, service->ports);
    append_texts(payload, service->aliases);
  }
  rt::append_frame(out, kServiceUpdate, payload);
}

void append_slice(std::string& out, const api::Key& service, const std::string& name, const Slice* slice) {
  std::string payload = key_payload(service);
  rt::append_text(payload, name);
  if (slice != nullptr) {
    append_ports(payload, slice->ports);
    rt::append_number(payload, slice->endpoints.size());
    for (const Endpoint& endpoint : slice->endpoints) {
      rt::append_text(payload, endpoint.label);
      rt::append_text(payload, endpoint.address);
    }
  }
  rt::append_frame(out, kSliceUpdate, payload);
}

void append_files(std::string& out, std::string_view prefix, const Files& files) {
  std::string payload;
  rt::append_text(payload, prefix);
  rt::append_number(payload, files.size());
  for (const auto& [path, text] : files) {
    rt::append_text(payload, path);
    rt::append_text(payload, text);
  }
  rt::append_frame(out, kFilesUpdate, payload);
}

Result<void> apply_update(const rt::Frame& frame, Zone& zone, std::optional<ServerState>& state) {
  rt::PayloadReader in(frame.payload);
  if (frame.kind == kStateUpdate) state = take_state(in);
  if (frame.kind == kServiceUpdate) apply_service(in, zone);
  if (frame.kind == kSliceUpdate) apply_slice(in, zone);
  if (frame.kind == kFilesUpdate) apply_files(in, zone);
  if (!in.is_complete()) return Error(Reason::kInternalError, "an update of the DNS zone is malformed");
  return ok();
}

}  // namespace mk::dns
