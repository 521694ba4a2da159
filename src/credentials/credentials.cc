#include "mk/credentials/credentials.h"

#include "account_key_keeper.h"
#include "admin_kubeconfig.h"
#include "authority_keeper.h"
#include "encryption/encryption.h"
#include "mk/base/log.h"
#include "mk/base/retried_work.h"
#include "mk/quorum/witness.h"
#include "revocation_keeper.h"
#include "token_keeper.h"

namespace mk::credentials {
namespace {

constexpr Log kLog("node");

class ServerCredentials : public Credentials {
 public:
  ServerCredentials(instance::Process& process, const instance::Options& options)
      : process_(process), options_(options) {}

  const instance::ServerFiles& files() const override { return files_; }
  Result<void> load(std::vector<std::string> names, std::vector<std::string> addresses) override;
  rt::Task<Result<void>> start_encryption(membership::Membership& membership) override;
  rt::Task<> stop_encryption() override { return encryption_->stop(); }
  store::Store& store() override { return *encrypted_; }
  void leading_changed() override { encryption_->leading_changed(); }
  void configure(apiserver::ServerOptions& options) override;
  rt::Task<Result<void>> start_revocations(apiserver::ApiServer& api, client::Client& admin) override {
    return revocations_.start(api, admin);
  }
  rt::Task<> stop_revocations() override { return revocations_.stop(); }
  rt::Task<> start_sharing(apiserver::ApiServer& api, client::Client& admin) override;
  rt::Task<> stop_sharing() override;
  Result<void> write_kubeconfigs() override {
    return write_admin_kubeconfigs(options_, files_, api_->port());
  }
  void start_renewal(client::Client& admin, Listener listener) override;
  rt::Task<> stop_renewal() override;
  Result<void> set_addresses(std::vector<std::string> addresses) override;
  Result<void> use_certificates() override;

 private:
  apiserver::Certificates certificates() const;
  Result<void> renew_certificates();
  rt::Task<> keep_certificates();
  void use_authorities();

  instance::Process& process_;
  const instance::Options& options_;
  instance::ServerFiles files_;
  std::vector<std::string> names_, addresses_;  // of the serving certificate
  membership::Membership* membership_ = nullptr;
  apiserver::ApiServer* api_ = nullptr;
  Listener listener_;
  std::unique_ptr<EncryptedStore> encrypted_;
  std::unique_ptr<Encryption> encryption_;
  const ListServerVersions servers_ = [this] { return membership_->server_versions(); };
  TokenKeeper tokens_{process_, files_, options_.data_dir};
  RevocationKeeper revocations_{process_, options_.paths()};
  AuthorityKeeper authorities_{process_, files_, options_.data_dir, servers_, [this] { use_authorities(); }};
  AccountKeyKeeper account_keys_{process_, files_.account_keys, options_.data_dir, servers_};
  rt::Group renewal_{process_.loop.executor()};
};

Result<void> ServerCredentials::load(std::vector<std::string> names, std::vector<std::string> addresses) {
  names_ = std::move(names);
  addresses_ = std::move(addresses);
  auto files = instance::load_server_files(options_, names_, addresses_, process_.now_seconds());
  if (!files.ok()) return std::move(files).error().wrap("cannot use the data directory " + options_.data_dir);
  files_ = std::move(files).value();
  return ok();
}

rt::Task<Result<void>> ServerCredentials::start_encryption(membership::Membership& membership) {
  membership_ = &membership;
  encrypted_ =
      std::make_unique<EncryptedStore>(membership.store(), files_.encryption_key(), membership::end_at_once);
  encryption_ = std::make_unique<Encryption>(process_, membership.store(), *encrypted_);
  membership.set_witness_check([this] { return encryption_->protect_secrets(); });
  return encryption_->start(options_.secrets_encryption, options_.secrets_encryption_resources);
}

apiserver::Certificates ServerCredentials::certificates() const {
  apiserver::Certificates out;
  out.identity.certificate = files_.serving;
  out.identity.client_ca_pem = files_.client_cas();
  out.ca = files_.ca;
  out.older_cas = files_.ca.older;
  out.kubelet_client = files_.kubelet_client;
  return out;
}

void ServerCredentials::configure(apiserver::ServerOptions& options) {
  static_cast<apiserver::Certificates&>(options) = certificates();
  options.service_account_keys = files_.account_keys.all();
  options.sealing_secret = files_.encryption_secret;
  options.join_tokens = &tokens_.tokens();
  options.suspended_users = &revocations_.suspended_users();
  options.operations["encryption"] = [this](apiserver::OperationCall call) {
    return encryption_->operate(std::move(call));
  };
  options.operations["tokens"] = [this](apiserver::OperationCall call) {
    return tokens_.operate(std::move(call));
  };
  options.operations["authorities"] = [this](apiserver::OperationCall call) {
    return authorities_.operate(std::move(call), quorum::has_witness(membership_->store().status().members));
  };
  options.operations["service-account-keys"] = [this](apiserver::OperationCall call) {
    return account_keys_.operate(std::move(call));
  };
}

rt::Task<> ServerCredentials::start_sharing(apiserver::ApiServer& api, client::Client& admin) {
  api_ = &api;
  co_await account_keys_.start(api, admin, files_.encryption_key());
  co_await tokens_.start(admin);
}

rt::Task<> ServerCredentials::stop_sharing() {
  co_await tokens_.stop();
  co_await account_keys_.stop();
}

void ServerCredentials::start_renewal(client::Client& admin, Listener listener) {
  listener_ = std::move(listener);
  renewal_.spawn("keep certificates", keep_certificates());
  authorities_.start(admin, [this] { return membership_->store().status().leading; });
}

rt::Task<> ServerCredentials::stop_renewal() {
  co_await renewal_.stop();
  co_await authorities_.stop();
}

Result<void> ServerCredentials::set_addresses(std::vector<std::string> addresses) {
  addresses_ = std::move(addresses);
  return renew_certificates();
}

Result<void> ServerCredentials::renew_certificates() {
  return instance::renew_certificates(files_, options_, names_, addresses_, process_.now_seconds());
}

// Certificates end while mk runs, and clocks are corrected.
rt::Task<> ServerCredentials::keep_certificates() {
  RetriedWork work("node", "CertificateRenewalFailed",
                   "cannot renew this server's certificates, which expire soon");

  for (;;) {
    co_await process_.clock->sleep_for(std::chrono::seconds(30));
    if (!instance::wants_renewal(files_, process_.now_seconds())) continue;
    const std::string before = files_.serving.certificate_pem;
    auto renewed = renew_certificates();
    if (renewed.ok() && files_.serving.certificate_pem == before) continue;  // the CA ends soon
    if (renewed.ok()) renewed = use_certificates();
    work.record(renewed);
  }
}

Result<void> ServerCredentials::use_certificates() {
  MK_TRY(api_->set_certificates(certificates()));
  MK_TRY(listener_.certificates_changed());
  MK_TRY(write_kubeconfigs());
  MK_ASSIGN(const auto info, pki::parse_certificate(files_.serving.certificate_pem));
  const rt::WallTime until{std::chrono::seconds(info.not_after)};
  kLog.info("this server's certificates were renewed", "until", rt::format_time(until));
  return ok();
}

// Renews everything that the earlier CAs have signed.
void ServerCredentials::use_authorities() {
  auto used = renew_certificates();
  if (used.ok()) used = use_certificates();
  if (used.ok()) used = membership_->use_certificates();
  if (used.ok()) used = instance::keep_tokens(files_, options_.data_dir);
  listener_.authorities_changed(used);
}

}  // namespace

std::unique_ptr<Credentials> make_credentials(instance::Process& process, const instance::Options& options) {
  return std::make_unique<ServerCredentials>(process, options);
}

}  // namespace mk::credentials
