#pragma once

#include <functional>
#include <string>
#include <vector>

#include "mk/instance/key_ring.h"
#include "mk/store/store.h"

namespace mk::credentials {

using instance::KeyRing;

// The store as the API server sees it: what the key ring covers is encrypted below and plain above. Format:
// README.md here.
class EncryptedStore : public store::Store {
 public:
  // `failed`: something that was written cannot be read, the process must end.
  EncryptedStore(store::Store& inner, std::string root_key, std::function<void(Error)> failed);

  // Reads the key ring; before anything else.
  rt::Task<Result<void>> load();
  const KeyRing& ring() const { return ring_; }
  store::Revision ring_revision() const { return ring_revision_; }
  bool has_ring() const { return ring_revision_ != 0; }
  // On every server, also those that others have made.
  void set_ring_changed(std::function<void()> changed) { ring_changed_ = std::move(changed); }
  // kConflict when another server has changed it meanwhile.
  rt::Task<Result<void>> change_ring(KeyRing ring);
  // Writes objects after `after`, at most some hundred, as the ring says; whoever changes one meanwhile wins.
  // Returns where to go on ("": at the end), and counts in `written`.
  rt::Task<Result<std::string>> rewrite_some(std::string after, std::size_t& written);

  void set_feed(Feed feed) override { feed_ = std::move(feed); }
  void set_skipped(Skipped skipped) override { inner_.set_skipped(std::move(skipped)); }
  void set_renew(Renew renew) override { renew_ = std::move(renew); }
  rt::Task<Result<store::Revision>> commit(std::vector<store::Operation> operations,
                                           store::Durability durability) override;
  rt::Task<Result<store::Range>> range(std::string prefix, std::string after, std::size_t limit,
                                       store::Revision at) override;
  rt::Task<Result<void>> linearize() override { return inner_.linearize(); }
  bool current() const override { return inner_.current(); }
  rt::Task<Result<std::vector<store::Change>>> history(store::Revision since, std::size_t limit) override;
  rt::Task<Result<std::vector<store::Change>>> replay(store::Revision after, std::size_t limit) override;
  rt::Task<Result<void>> compact(store::Revision up_to) override { return inner_.compact(up_to); }
  store::Revision revision() const override { return inner_.revision(); }
  store::Revision compacted() const override { return inner_.compacted(); }
  std::uint64_t sync_count() const override { return inner_.sync_count(); }

 private:
  using Read = rt::Task<Result<std::vector<store::Change>>> (store::Store::*)(store::Revision, std::size_t);
  rt::Task<Result<std::vector<store::Change>>> opened(Read read, store::Revision after, std::size_t limit);
  bool as_wanted(const store::Entry& entry) const;
  Result<void> take_ring(const SharedBytes& value, store::Revision revision);
  void fed(const std::vector<store::Change>& changes);
  rt::Task<Result<void>> renew(store::Revision now);

  store::Store& inner_;
  const std::string root_key_;
  std::function<void(Error)> failed_;
  Feed feed_;
  Renew renew_;
  std::function<void()> ring_changed_;
  KeyRing ring_;
  store::Revision ring_revision_ = 0;
};

}  // namespace mk::credentials
