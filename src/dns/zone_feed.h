#pragma once

#include <set>
#include <string>
#include <utility>

#include "file_feed.h"
#include "mk/client/informer.h"
#include "mk/client/namespace_shares.h"
#include "zone.h"

namespace mk::dns {

// Turns the changes of Services and EndpointSlices into updates of a Zone in another process. It keeps only
// the names of changed objects, so a slow reader costs at most one entry for each object.
class ZoneFeed {
 public:
  static constexpr const char* kServiceIndex = "service";  // of slices()

  // `changed` is called when there is something new to take, and when the zone has become complete.
  ZoneFeed(client::Client& client, rt::Clock& clock, rt::Random& random, std::function<void()> changed);

  void start(rt::Group& group);
  client::Informer& services() { return services_; }
  client::Informer& slices() { return slices_; }
  FileFeed& files() { return files_; }
  bool is_synced() const { return services_.synced() && slices_.synced(); }
  rt::Task<> wait_for_files() { return files_.wait_synced(); }
  // The addresses of the endpoints of kube-system/kube-dns, which are nodes.
  std::vector<std::string> dns_nodes() const;
  // Whether is_synced() or dns_nodes() may have changed since the last call.
  bool take_state_change() { return std::exchange(state_changed_, false); }

  void rewind();  // the reader has an empty zone again
  bool has_updates() const {
    return !changed_services_.empty() || !changed_slices_.empty() || files_.has_updates();
  }
  std::string take_updates();  // some of them, as frames of updates.h

 private:
  void on_service(const api::Object& before, const api::Object& after);
  void on_slice(const api::Object& before, const api::Object& after);
  void mark_service(const api::Object& service, bool was_known);
  void mark_slice(const api::Object& slice);
  rt::Task<> report_sync();
  // nullopt: the object has no records, and gets an event.
  std::optional<Service> translate_service(const api::Object& object);
  std::optional<Slice> translate_slice(const api::Object& object);

  static constexpr std::size_t kRecordShare = 100'000;  // ports and addresses

  client::Informer services_, slices_;
  client::NamespaceShares service_shares_{"services", "DNS records", kRecordShare},
      slice_shares_{"endpointslices", "DNS records", kRecordShare};
  std::function<void()> changed_;
  FileFeed files_;
  bool state_changed_ = false;
  std::set<api::Key> changed_services_;
  std::set<api::Key> failed_services_;                         // the zone has neither them nor their slices
  std::set<std::pair<api::Key, std::string>> changed_slices_;  // the Service, and the slice's name
};

}  // namespace mk::dns
