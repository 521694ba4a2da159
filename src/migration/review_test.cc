#include <catch2/catch.hpp>
#include <random>

#include "acme_store.h"
#include "cluster.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "old_containers.h"

using namespace mk;

namespace {

// A k3s with its packaged Traefik.
struct Datastore : migration::K3sStore {
  Datastore() {
    add("helm.cattle.io/v1", "HelmChart",
        "traefik, annotations: {objectset.rio.cattle.io/owner-gvk: Kind=Addon, "
        "objectset.rio.cattle.io/owner-name: traefik}",
        "spec: {}");
  }
  void add(const std::string& version, const std::string& kind, const std::string& name,
           const std::string& rest) {
    const auto json =
        api::parse_yaml("{apiVersion: " + version + ", kind: " + kind +
                        ", metadata: {namespace: kube-system, name: " + name + "}, " + rest + "}");
    entries.push_back({"/registry/" + version.substr(0, version.find('/')) + "/" + to_lower(kind) + "s/x", 1,
                       1, api::to_json(json.value())});
  }
  Result<void> each(const Take& take) override {
    for (const auto& entry : entries) MK_TRY(take(entry));
    return ok();
  }
  const char* kind() const override { return "test"; }
  std::string losses(bool keep_traefik = false) {
    return join(migration::read_cluster(*this, {}, {"", "", "", keep_traefik}).value().remarks.losses, "\n");
  }

  std::vector<migration::K3sEntry> entries;
};

const std::string kOfRelease =
    ", annotations: {meta.helm.sh/release-name: traefik, meta.helm.sh/release-namespace: kube-system}";

}  // namespace

TEST_CASE("what needs Traefik is a loss, unless Traefik is kept") {
  Datastore k3s;
  k3s.add("gateway.networking.k8s.io/v1", "Gateway", "traefik-gateway" + kOfRelease, "spec: {}");
  CHECK(k3s.losses().empty());
  k3s.add("gateway.networking.k8s.io/v1", "HTTPRoute", "a", "spec: {parentRefs: [{name: traefik-gateway}]}");
  k3s.add("traefik.containo.us/v1alpha1", "Middleware", "b", "spec: {}");
  k3s.add("traefik.io/v1alpha1", "IngressRouteTCP", "c", "spec: {}");
  k3s.add("helm.cattle.io/v1", "HelmChartConfig", "traefik",
          "spec: {valuesContent: '{service: {loadBalancerClass: tailscale}, certResolvers: {le: "
          "{email: a@b}}}'}");
  for (const char* named : {"HTTPRoute kube-system/a", "Middleware kube-system/b",
                            "IngressRouteTCP kube-system/c", "service.loadbalancerclass", "--acme-file"})
    CHECK_THAT(k3s.losses(), Catch::Contains(named));
  CHECK(k3s.losses(true).empty());
}

TEST_CASE("the structured values of Traefik's chart are reviewed like valuesContent") {
  Datastore k3s;
  k3s.add("helm.cattle.io/v1", "HelmChartConfig", "traefik",
          "spec: {values: {certResolvers: {le: {email: a@b}}}, valuesSecrets: [{name: absent, keys: [a]}]}");
  CHECK_THAT(k3s.losses(), Catch::Contains("--acme-file") && Catch::Contains("Secret kube-system/absent"));
}

TEST_CASE("no chart keeps the policy by which a failed upgrade uninstalls it") {
  Datastore k3s;
  k3s.add("helm.cattle.io/v1", "HelmChart", "wiki", "spec: {failurePolicy: reinstall}");
  k3s.add("helm.cattle.io/v1", "HelmChartConfig", "wiki", "spec: {failurePolicy: reinstall}");
  k3s.add("helm.cattle.io/v1", "HelmChart", "shop", "spec: {failurePolicy: abort}");
  const auto cluster = migration::read_cluster(k3s, {}).value();
  CHECK_THAT(join(cluster.remarks.notes, "\n"),
             Catch::Contains("wiki: its failurePolicy reinstall is removed"));
  std::string stored;
  for (const auto& each : cluster.changes) stored += each.value.view();
  CHECK_THAT(stored, Catch::Contains("abort") && !Catch::Contains("reinstall"));
}

TEST_CASE("a Middleware from the values of Traefik's chart is converted") {
  Datastore k3s;
  k3s.add("traefik.io/v1alpha1", "Middleware", "office" + kOfRelease, "spec: {compress: {}}");
  CHECK(migration::read_cluster(k3s, {})->converted == 1);
}

TEST_CASE("a directive of coredns-custom that mk lacks is a loss, unless it only observes") {
  Datastore k3s;
  k3s.add("v1", "ConfigMap", "coredns-custom", "data: {a.override: log, b.override: acl}");
  CHECK_THAT(k3s.losses(), Catch::Contains("b.override") && !Catch::Contains("a.override"));
}

TEST_CASE(
    "mk inherits the default IngressClass from Traefik, and Ingresses without a class are not lost "
    "silently") {
  const auto migrate = [](const std::string& is_default) {
    Datastore k3s;
    k3s.add("networking.k8s.io/v1", "IngressClass",
            "traefik, creationTimestamp: '2020-01-01T00:00:00Z'" +
                replace_all(kOfRelease, "}",
                            ", ingressclass.kubernetes.io/is-default-class: '" + is_default + "'}"),
            "spec: {}");
    k3s.add("networking.k8s.io/v1", "IngressClass", "tailscale", "spec: {}");
    k3s.add("networking.k8s.io/v1", "Ingress", "plain", "spec: {}");
    return migration::read_cluster(k3s, {}).value();
  };
  const auto inherited = migrate("true");
  CHECK(inherited.remarks.losses.empty());
  CHECK_THAT(inherited.changes.back().key, Catch::Contains("ingressclasses") && Catch::EndsWith("/mk"));
  const auto other = migrate("false");
  CHECK_THAT(join(other.remarks.losses, "\n"), Catch::Contains("Ingress kube-system/plain: it has no class"));
  CHECK(other.changes.size() + 1 == inherited.changes.size());
}

TEST_CASE("a damaged acme.json gives an error or whole Secrets") {
  const auto pair = pki::make_lasting_ca("a", pki::kEarliest);
  const std::string text = R"({"none": {"Certificates": null}, "le": {"Certificates": [{"certificate": ")" +
                           base64_encode(pair.certificate_pem) + R"(", "key": ")" +
                           base64_encode(pair.key_pem) + "\"}]}}";
  CHECK(migration::acme_secrets(text)->size() == 1);
  CHECK(migration::acme_secrets("")->empty());
  CHECK_FALSE(migration::acme_secrets(R"({"le": {"Certificates": [{}]}})").ok());
  std::mt19937 random(1);
  for (int round = 0; round < 200; ++round) {
    std::string damaged = text;
    damaged[random() % text.size()] = static_cast<char>(random());
    if (const auto secrets = migration::acme_secrets(damaged); secrets.ok())
      for (const auto& secret : *secrets) CHECK(api::object(secret.json, "data").size() == 2);
  }
}

TEST_CASE("a container is recognized by its cgroup under each runtime and cgroup driver") {
  const std::string id(64, 'c'), slice = "0::/kubepods.slice/kubepods-pod1_2.slice";
  for (const std::string& cgroups :
       {"3:pids:/kubepods/burstable/pod1-2/" + id + "\n0::/\n", slice + "/docker-" + id + ".scope\n",
        slice + "/cri-containerd-" + id + ".scope/init.scope\n", slice + "/crio-" + id + ".scope\n",
        slice + ":cri-containerd:" + id + "\n"}) {
    CHECK(migration::container_in_cgroups(cgroups, "1-2") == id);
    CHECK(migration::container_in_cgroups(cgroups, "1").empty());
    for (std::size_t size = 0; size < 64; ++size)
      CHECK(migration::container_in_cgroups(cgroups.substr(0, size), "1-2").empty());
  }
  CHECK(migration::container_in_cgroups(slice + "/crio-conmon-" + id + ".scope\n", "1-2").empty());
}
