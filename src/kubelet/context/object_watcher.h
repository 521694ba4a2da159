#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>

#include "mk/client/informer.h"
#include "mk/rt/event.h"
#include "mk/rt/group.h"
#include "mk/rt/loop.h"

namespace mk::kubelet {

// Watches single ConfigMaps and Secrets, each once however many pods use it, and only while somebody does: a
// node may read what its pods mount, never whole namespaces.
class ObjectWatcher {
  struct Entry;

 public:
  using Listener = std::function<void()>;

  // One user's interest; ends when destroyed.
  class Lease {
   public:
    ~Lease();
    bool known() const;                        // the first answer has come: object() tells
    api::Object object() const;                // empty: there is none
    std::vector<api::Object> objects() const;  // of a selection

   private:
    friend class ObjectWatcher;
    Lease(ObjectWatcher& owner, std::shared_ptr<Entry> entry, std::list<Listener>::iterator listener);
    ObjectWatcher& owner_;
    std::shared_ptr<Entry> entry_;
    std::list<Listener>::iterator listener_;
  };

  ObjectWatcher(rt::Loop& loop, client::Client& client, rt::Clock& clock, rt::Random& random);
  ~ObjectWatcher();

  // `listener` runs when the first answer comes and on every change.
  std::unique_ptr<Lease> watch(api::Gvr resource, api::Key key, Listener listener);
  // All that a field selector chooses; `ns` "": of the cluster.
  std::unique_ptr<Lease> watch_selected(api::Gvr resource, std::string ns, std::string field_selector,
                                        Listener listener);
  std::size_t size() const { return entries_.size(); }
  // Ends every watch; no lease may be used afterwards.
  rt::Task<> stop();

 private:
  std::unique_ptr<Lease> watch_as(const std::string& id, api::Gvr resource, api::Key key,
                                  std::string field_selector, Listener listener);
  void release(const std::shared_ptr<Entry>& entry);
  static rt::Task<> announce(std::shared_ptr<Entry> entry);
  rt::Task<> retire(std::shared_ptr<Entry> entry);

  rt::Loop& loop_;
  client::Client& client_;
  rt::Clock& clock_;
  rt::Random& random_;
  std::map<std::string, std::shared_ptr<Entry>> entries_;
  std::size_t retiring_count_ = 0;
  rt::Event retired_;
  rt::Group retiring_;
};

}  // namespace mk::kubelet
