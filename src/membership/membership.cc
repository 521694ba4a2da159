#include "mk/membership/membership.h"

#include "deleted_nodes.h"
#include "server_flags.h"
#include "server_group.h"
#include "server_join.h"
#include "store_state.h"

namespace mk::membership {
namespace {

class ServerMembership : public Membership {
 public:
  ServerMembership(instance::Process& process, instance::ComponentThread& consensus,
                   const instance::Options& options, const instance::ServerFiles& files, std::string host)
      : process_(process),
        options_(options),
        files_(files),
        group_(process, consensus, options, files, std::move(host)) {}

  Result<void> open_store(store::Disk& disk, std::function<bool()> in_safe_mode) override {
    quorum::Options settings;
    // Who joined another cluster must never found one, whatever its flags say today.
    if (!files_.joined && options_.join.empty())
      settings.founders = {quorum::Member{group_.self(), quorum::Member::Role::kVoter}};
    MK_ASSIGN(store_, group_.open_store(std::move(settings), disk, std::move(in_safe_mode)));
    return ok();
  }

  rt::Task<Result<void>> enter_cluster() override {
    if (files_.joined || (!options_.join.empty() && !group_.is_member())) {
      MK_CO_TRY(group_.listen());
      if (!group_.is_member() && !options_.join.empty()) {
        apiserver::ServerInfo self;
        self.id = files_.server_id;
        self.peer_address = group_.self().address;
        MK_CO_TRY(co_await ask_to_be_added(process_, options_, files_.ca.certificate_pem, files_.admin,
                                           std::move(self)));
      }
    }
    co_return co_await wait_for_quorum(process_, *store_, options_.peer_port);
  }

  void set_witness_check(std::function<rt::Task<Result<void>>()> prepare) override {
    group_.set_witness_check(std::move(prepare));
  }

  void api_started() override { group_.api_started(); }

  void share_flags(client::Client& admin) override {
    flags_ = std::make_unique<ServerFlags>(process_, options_, files_, group_);
    flags_->start(admin);
  }

  void follow_deleted_nodes(client::Client& admin, std::string own_name, rt::Group& tasks) override {
    deleted_nodes_ = std::make_unique<DeletedNodes>(process_, admin, group_, std::move(own_name), tasks);
  }

  void set_leading_changed(std::function<void(bool)> changed) override {
    store_->set_leading_changed([this, tell = std::move(changed)](bool leading) {
      group_.leading_changed();
      tell(leading);
    });
  }

  rt::Task<> check_join_address() override {
    return membership::check_join_address(process_, options_, files_,
                                          [this] { return group_.list().size() == 1; });
  }

  rt::Task<> stop_sharing_flags() override {
    if (flags_) co_await flags_->stop();
  }

  rt::Task<> stop() override {
    if (store_) co_await store_->stop();
    co_await group_.stop();
  }

  quorum::ReplicatedStore& store() override { return *store_; }
  apiserver::Servers& servers() override { return group_; }
  bool has_other_voters() const override { return group_.has_other_voters(); }
  std::vector<ServerVersion> server_versions() const override { return group_.server_versions(); }
  std::vector<Finding> findings() const override {
    return deleted_nodes_ ? deleted_nodes_->findings() : std::vector<Finding>();
  }
  Result<void> set_host(std::string host) override { return group_.set_host(std::move(host)); }
  Result<void> use_certificates() override { return group_.use_certificates(); }

 private:
  instance::Process& process_;
  const instance::Options& options_;
  const instance::ServerFiles& files_;
  ServerGroup group_;
  std::unique_ptr<quorum::ReplicatedStore> store_;
  std::unique_ptr<ServerFlags> flags_;
  std::unique_ptr<DeletedNodes> deleted_nodes_;
};

}  // namespace

std::unique_ptr<Membership> make_membership(instance::Process& process, instance::ComponentThread& consensus,
                                            const instance::Options& options,
                                            const instance::ServerFiles& files, std::string host) {
  return std::make_unique<ServerMembership>(process, consensus, options, files, std::move(host));
}

}  // namespace mk::membership
