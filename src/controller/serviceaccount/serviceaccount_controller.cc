#include "serviceaccount/serviceaccount_controller.h"

#include <boost/json/object.hpp>

#include "kit/objects.h"

namespace mk::controller {
namespace {

constexpr char kDefault[] = "default";
constexpr char kRootCa[] = "kube-root-ca.crt";

// Somebody else made it, or the namespace is going: both are fine.
Result<void> created_or_there(const Result<api::Object>& made) {
  if (made.ok() || made.error().is(Reason::kAlreadyExists) || made.error().is(Reason::kNotFound)) return ok();
  if (namespace_terminating(made.error())) return ok();
  return made.error();
}

bool active(const api::Object& ns) {
  return ns && !ns.deleting();
}

}  // namespace

ServiceAccountController::ServiceAccountController(Context& context_)
    : Controller(context_, "service-account-controller", 1),
      namespaces_(watch(api::resources::kNamespaces, self)),
      accounts_(watch_named(api::resources::kServiceAccounts, kDefault, namespace_of)) {}

rt::Task<Result<void>> ServiceAccountController::reconcile(api::Key key) {
  if (!active(namespaces_.get(key)) || accounts_.get(api::Key(key.name, kDefault))) co_return ok();
  api::Draft<corev1::ServiceAccount> account;
  account.set_kind();
  account.metadata().name().set(kDefault);
  account.metadata().ns().set(key.name);
  co_return created_or_there(co_await client().create(api::resources::kServiceAccounts, key.name,
                                                      account.finish(), client::WriteOptions()));
}

api::Object root_ca_config_map(const std::string& ns, const std::string& ca_pem) {
  api::Draft<corev1::ConfigMap> map;
  map.set_kind();
  map.metadata().name().set(kRootCa);
  map.metadata().ns().set(ns);
  map.metadata().annotations()["kubernetes.io/description"].set(
      "Contains a CA bundle that can be used to verify the kube-apiserver when using internal endpoints such "
      "as the internal service IP or kubernetes.default.svc. No other usage is guaranteed across "
      "distributions of Kubernetes clusters.");
  map.data()["ca.crt"].set(ca_pem);
  return map.finish();
}

RootCaPublisher::RootCaPublisher(Context& context_)
    : Controller(context_, "root-ca-cert-publisher", 1),
      namespaces_(watch(api::resources::kNamespaces, self)),
      config_maps_(watch_named(api::resources::kConfigMaps, kRootCa, namespace_of)) {}

rt::Task<Result<void>> RootCaPublisher::reconcile(api::Key key) {
  if (!active(namespaces_.get(key))) co_return ok();
  const auto wanted = root_ca_config_map(key.name, context().options.ca_pem);
  const auto present = config_maps_.get(api::Key(key.name, kRootCa));
  if (!present) {
    co_return created_or_there(
        co_await client().create(api::resources::kConfigMaps, key.name, wanted, client::WriteOptions()));
  }
  if (corev1::ConfigMap(present).data() == corev1::ConfigMap(wanted).data()) co_return ok();
  auto repaired = api::edited(corev1::ConfigMap(present),
                              [&wanted](auto& draft) { draft.data().set(corev1::ConfigMap(wanted).data()); });
  MK_CO_TRY(
      co_await client().update(api::resources::kConfigMaps, std::move(repaired), "", client::WriteOptions()));
  co_return ok();
}

}  // namespace mk::controller
