#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "mk/quorum/health.h"
#include "mk/quorum/peer_links.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"

namespace mk::membership {

// Runs quorum::ClusterHealth, logs its changes, and hands the leadership to a healthier server. Only the
// consensus thread calls it, except where a comment says otherwise.
class HealthMonitor : private quorum::ClusterHealth::Environment {
 public:
  struct Parts {
    rt::Loop& loop;
    rt::Clock& clock;
    quorum::ServerId self;
    quorum::ReplicatedStore& store;
    const std::unique_ptr<quorum::PeerLinks>& links;  // null until there is a second server
    store::Disk& disk;
    std::string store_dir;
    std::function<bool()> in_safe_mode;
    std::function<void()> changed;  // the health of any server, or who leads
  };

  explicit HealthMonitor(Parts parts);
  rt::Task<> stop() { return tasks_.stop(); }

  quorum::ClusterHealth::Frame receive(quorum::ServerId from, std::string_view frame) {
    return health_.receive(from, frame);
  }
  void members_changed() { members_changed_.notify_all(); }
  void api_started();
  // Does what a tick would do about changes since the last one.
  void announce_changes();
  quorum::Health of(quorum::ServerId id) const { return health_.of(id); }
  // Whether this server served when changes were last announced. Any thread may call it.
  bool served() const { return served_; }

 private:
  quorum::Status status() const override { return parts_.store.status(); }
  quorum::Figures figures() const override { return parts_.store.figures(); }
  std::uint32_t local_conditions() const override;
  bool connected(quorum::ServerId id) const override { return parts_.links && parts_.links->connected(id); }
  void send(quorum::ServerId to, SharedBytes frame) override { parts_.links->send(to, std::move(frame)); }

  rt::Task<> run();
  rt::Task<> hand_over(quorum::ServerId to);

  const Parts parts_;
  quorum::ClusterHealth health_;
  bool starting_ = true, disk_low_ = false;
  std::atomic<bool> served_ = true;
  std::map<quorum::ServerId, quorum::Health> announced_;
  rt::Event members_changed_;
  rt::Group tasks_;
};

}  // namespace mk::membership
