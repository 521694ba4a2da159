#include <catch2/catch.hpp>

#include <sys/stat.h>

#include <cstdlib>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/temp_dir.h"
#include "mk/instance/cluster_secrets.h"
#include "mk/instance/cluster_settings.h"
#include "mk/instance/host.h"
#include "mk/instance/network_settings.h"
#include "mk/instance/own_addresses.h"
#include "mk/instance/server_files.h"
#include "mk/pki/token.h"

using namespace mk;

namespace {

constexpr std::int64_t kNow = 1'800'000'000, kDay = 86400;

instance::Options options_in(const TempDir& dir) {
  instance::Options options;
  options.data_dir = dir.path();
  return options;
}

}  // namespace

TEST_CASE("network settings follow from the ranges, and nonsense is refused with its flag") {
  instance::Options options;
  const auto fine = instance::check_network(options);
  REQUIRE(fine.ok());
  CHECK(fine->api_addresses == std::vector<std::string>{"10.43.0.1"});
  CHECK(fine->cluster_dns == std::vector<std::string>{"10.43.0.10"});
  CHECK(fine->node_port_first == 30000);
  for (const char* bad : {"10.42.0.0", "x/16", "10.42.0.0/99", ""}) {
    instance::Options wrong;
    wrong.cluster_cidr = {bad};
    CHECK(instance::check_network(wrong).error().message().find("--cluster-cidr") != std::string::npos);
  }
  options.service_cidr = {"10.42.128.0/20"};
  CHECK(instance::check_network(options).ok());
  options.service_cidr = {"10.42.0.0/15"};
  CHECK(instance::check_network(options).error().message().find("overlap") != std::string::npos);
  instance::Options ports;
  ports.service_node_port_range = "40000-30000";
  CHECK(!instance::check_network(ports).ok());
  ports.service_node_port_range = "0-32767";
  CHECK(instance::check_network(ports).value().node_port_first == 1);
}

TEST_CASE("load balancers' addresses are nobody else's, as far as that can be known") {
  instance::Options options;
  options.load_balancer_pool = {"192.0.2.240-192.0.2.250", "fd00::f0/124", "192.0.2.9"};
  CHECK(instance::check_network(options)->load_balancer_pool.size() == 3);
  for (const char* bad :
       {"192.0.2.250-192.0.2.240", "shop", "127.0.0.1", "fe80::1", "10.43.7.0/24", "10.0.0.0/8"}) {
    options.load_balancer_pool = {bad};
    CHECK(instance::check_network(options).error().message().find("--load-balancer-pool") == 0);
  }
}

TEST_CASE("pods and Services have ranges of the same families, and nodes addresses of them") {
  instance::Options options;
  options.cluster_cidr = {"fd42::/56", "10.42.0.0/16"};
  options.service_cidr = {"fd43::/112", "10.43.0.0/16"};
  const auto both = instance::check_network(options);
  REQUIRE(both.ok());
  CHECK(both->cluster_dns == std::vector<std::string>{"fd43::a", "10.43.0.10"});
  CHECK(both->api_addresses.front() == "fd43::1");
  options.node_ip = {"192.0.2.5", "fd00::5"};
  const auto families = instance::families_of(both->cluster);
  CHECK(*instance::node_addresses(options, families) == std::vector<std::string>{"fd00::5", "192.0.2.5"});
  options.node_ip = {"192.0.2.5"};
  CHECK(*instance::node_addresses(options, families) == options.node_ip);
  for (const std::vector<std::string>& wrong :
       {std::vector<std::string>{"192.0.2.5", "192.0.2.6"}, std::vector<std::string>{"eth0"}}) {
    options.node_ip = wrong;
    CHECK(instance::node_addresses(options, families).error().message().find("--node-ip") == 0);
  }
  options.service_cidr = {"10.43.0.0/16"};
  CHECK(instance::check_network(options).error().message() ==
        "--cluster-cidr fd42::/56,10.42.0.0/16 and --service-cidr 10.43.0.0/16 must have ranges of the same "
        "families: "
        "pods and Services need both");
  options.cluster_cidr = {"10.42.0.0/16", "10.44.0.0/16"};
  CHECK(instance::check_network(options).error().message().find("one of each") != std::string::npos);
  options.cluster_cidr = {"10.42.0.0/16"};
  options.cluster_dns = {"fd43::a"};
  CHECK(instance::check_network(options).error().message().find("--cluster-dns fd43::a") == 0);
}

TEST_CASE("a server that joined gets the second range by its flags, and no other one") {
  TempDir first, second;
  auto founder = options_in(first);
  const auto files = instance::load_server_files(founder, {}, {}, kNow);
  REQUIRE(files.ok());
  auto joined = options_in(second);
  joined.join = "https://192.0.2.1:6443";
  REQUIRE(instance::take_secrets(instance::share_secrets(*files, founder), joined).ok());
  joined.cluster_cidr = {"10.99.0.0/16", "fd42::/56"};
  joined.service_cidr = {"10.43.0.0/16", "fd43::/112"};
  REQUIRE(instance::recall_settings(joined).ok());
  CHECK(joined.cluster_cidr == std::vector<std::string>{"10.42.0.0/16"});
  CHECK(joined.service_cidr == std::vector<std::string>{"10.43.0.0/16", "fd43::/112"});
}

TEST_CASE("a later start takes the stored settings, and refuses a flag that changes a fixed one") {
  TempDir dir;
  REQUIRE(make_dirs(options_in(dir).paths().server()).ok());
  // Returns the error, or the ranges in force and the number of ignored flags.
  const auto start = [&dir](const std::string& pods, const std::string& ports = "",
                            const char* backend = "vxlan") {
    auto options = options_in(dir);
    options.flannel_backend = backend;
    if (!pods.empty())
      options.cluster_cidr = instance::parts_of(pods), options.given.emplace_back("cluster-cidr");
    if (!ports.empty())
      options.service_node_port_range = ports, options.given.emplace_back("service-node-port-range");
    const auto recalled = instance::recall_settings(options);
    if (!recalled.ok()) return recalled.error().message();
    REQUIRE(instance::store_settings(options, *recalled).ok());
    return join(options.cluster_cidr, ",") + " " + options.service_node_port_range + " " +
           std::to_string(recalled->ignored.size());
  };
  SECTION("a server of this release") {
    CHECK(start("10.52.0.0/16") == "10.52.0.0/16 30000-32767 0");
    CHECK(start("10.62.0.0/16").starts_with(R"(--cluster-cidr is "10.62.0.0/16", not "10.52.0.0/16")"));
    CHECK(start("", "80-90") == "10.52.0.0/16 80-90 0");
    CHECK(start("10.52.0.0/16,fd42::/56") == "10.52.0.0/16,fd42::/56 30000-32767 0");
    CHECK(start("10.52.0.0/16").starts_with("--cluster-cidr"));
    CHECK(start("10.244.0.0/16", "", "none") == "10.244.0.0/16 30000-32767 0");
  }
  SECTION("a server that joined under an earlier release, which ignored its flag") {
    auto cluster = options_in(dir);
    cluster.service_node_port_range = "80-90";
    REQUIRE(write_file(cluster.paths().cluster_settings(), api::to_json(instance::cluster_settings(cluster)))
                .ok());
    for (int again = 0; again < 2; ++again) CHECK(start("10.52.0.0/16") == "10.42.0.0/16 80-90 1");
    CHECK(start("10.62.0.0/16").starts_with("--cluster-cidr"));
    CHECK(start("") == "10.42.0.0/16 80-90 0");
  }
}

TEST_CASE("a server whose flags say something else than the cluster's does not join it, and says which") {
  TempDir first, second;
  auto founder = options_in(first);
  founder.load_balancer_pool = {"10.99.0.240/29"};
  founder.disable = {"traefik", "servicelb"};
  const auto files = instance::load_server_files(founder, {}, {}, kNow);
  REQUIRE(files.ok());
  const std::string shared = instance::share_secrets(*files, founder);
  const auto refused = [&](instance::Options joining) {
    joining.join = "https://192.0.2.1:6443";
    const auto taken = instance::take_secrets(shared, joining);
    return taken.ok() ? "" : taken.error().message();
  };
  auto joining = options_in(second);
  joining.cluster_cidr = {"10.99.0.0/16"};
  joining.given = {"cluster-cidr"};
  joining.flannel_backend = "none";
  CHECK(refused(joining) ==
        "this server's flags are not those of the cluster that it joins: --cluster-cidr is \"10.99.0.0/16\", "
        "not \"10.42.0.0/16\"; --flannel-backend is \"none\", not \"vxlan\"; --disable is \"\", not "
        "\"servicelb\"; --load-balancer-pool is \"\", not \"10.99.0.240/29\". All servers need the same "
        "values");
  CHECK(!file_exists(second.path() + "/server/cluster-id"));
  joining.given.clear();  // it says nothing about the networks, and takes the cluster's
  joining.load_balancer_pool = {"10.99.0.240-10.99.0.247"};  // the same
  joining.disable = {"servicelb"};
  joining.flannel_backend = "host-gw";
  CHECK(refused(joining).empty());
  // Whoever says what is the case anyway says nothing new.
  joining.cluster_cidr = {"10.42.3.0/16"};
  joining.cluster_dns = {"10.43.0.10"};
  joining.given = {"cluster-cidr", "cluster-dns"};
  CHECK(refused(joining).empty());
}

TEST_CASE("servers of earlier versions do not tell their flags, and are not asked") {
  const auto own = api::Json(instance::cluster_settings(instance::Options()));
  auto options = instance::Options();
  options.load_balancer_pool = {"10.99.0.249"};
  const auto earlier = api::parse_json(R"({"clusterCIDR": "10.42.0.0/16", "serviceCIDR": "10.43.0.0/16",
    "clusterDNS": "", "clusterDomain": "cluster.local", "serviceNodePortRange": "30000-32767"})",
                                       own_data());
  REQUIRE(earlier.ok());
  CHECK(instance::check_settings(*earlier, options).ok());
  CHECK(instance::other_settings(own, *earlier).empty());
  CHECK(instance::other_settings(api::Json(instance::cluster_settings(options)), own) ==
        std::vector<std::string>{"--load-balancer-pool is \"10.99.0.249\", not \"\""});
  auto wide = instance::Options(), wider = instance::Options();
  wide.cluster_cidr = {"fd42::/57"};
  wider.cluster_cidr = {"fd42::/56"};
  CHECK(instance::other_settings(api::Json(instance::cluster_settings(wide)),
                                 api::Json(instance::cluster_settings(wider)))
            .size() == 1);
  // These alone keep nobody from joining.
  auto other = instance::Options();
  other.https_listen_port = 7443;
  other.kube_apiserver_arg = {"audit-log-path=/here", "anonymous-auth=false"};
  CHECK(instance::check_settings(own, other).ok());
  CHECK(instance::other_settings(api::Json(instance::cluster_settings(other)), own) ==
        std::vector<std::string>{"--https-listen-port is \"7443\", not \"6443\"",
                                 "--kube-apiserver-arg is \"anonymous-auth=false\", not \"\""});
}

TEST_CASE("file modes are octal") {
  CHECK(instance::parse_file_mode("600") == 0600u);
  CHECK(instance::parse_file_mode("0644") == 0644u);
  CHECK(!instance::parse_file_mode("698"));
  CHECK(!instance::parse_file_mode(""));
}

TEST_CASE("a file that says already what it should is not written again") {
  TempDir dir;
  const std::string path = dir.path() + "/token";
  const auto keep = [&](const std::string& content, unsigned mode) {
    REQUIRE(instance::keep_file(path, content, mode).ok());
    struct stat info;
    REQUIRE(::stat(path.c_str(), &info) == 0);
    CHECK((read_file(path).value() == content && (info.st_mode & 0777) == mode));
    return info.st_ino;
  };
  const auto first = keep("one", 0600);
  CHECK(keep("one", 0600) == first);
  const auto second = keep("two", 0600);
  CHECK(second != first);
  CHECK(keep("two", 0644) != second);
}

TEST_CASE("a server's keys are made once and kept") {
  TempDir dir;
  const auto first = instance::load_server_files(options_in(dir), {"localhost"}, {"127.0.0.1"}, kNow);
  REQUIRE(first.ok());
  const auto second = instance::load_server_files(options_in(dir), {"localhost"}, {"127.0.0.1"}, kNow + kDay);
  REQUIRE(second.ok());
  CHECK(first->ca.certificate_pem == second->ca.certificate_pem);
  CHECK(first->serving.certificate_pem == second->serving.certificate_pem);
  CHECK(first->account_keys.signing == second->account_keys.signing);
  CHECK(first->token == second->token);
  const auto join = pki::parse_join_token(second->node_token());
  REQUIRE(join.ok());
  CHECK(join->password == second->agent_token);
  CHECK(join->ca_hash == pki::ca_hash(second->ca.certificate_pem));
}

TEST_CASE("a serving certificate is made anew for a new name and before it expires, by the same CA") {
  TempDir dir;
  const auto first = instance::load_server_files(options_in(dir), {"localhost"}, {"127.0.0.1"}, kNow);
  const auto renamed =
      instance::load_server_files(options_in(dir), {"localhost", "new"}, {"127.0.0.1"}, kNow);
  REQUIRE(renamed.ok());
  CHECK(renamed->serving.certificate_pem != first->serving.certificate_pem);
  CHECK(renamed->ca.certificate_pem == first->ca.certificate_pem);
  const auto later =
      instance::load_server_files(options_in(dir), {"localhost", "new"}, {"127.0.0.1"}, kNow + 300 * kDay);
  REQUIRE(later.ok());
  CHECK(later->serving.certificate_pem != renamed->serving.certificate_pem);
}

TEST_CASE("a cluster's secrets make a new machine one of its servers, and never mix with another cluster's") {
  TempDir first, fresh, other;
  const auto options = options_in(first);
  const auto files = instance::load_server_files(options, {}, {}, kNow);
  REQUIRE(files.ok());
  const std::string shared = instance::share_secrets(*files, options);
  REQUIRE(instance::restore_secrets(shared, options_in(fresh)).ok());
  const auto restored = instance::load_server_files(options_in(fresh), {}, {}, kNow);
  REQUIRE(restored.ok());
  CHECK(restored->ca.certificate_pem == files->ca.certificate_pem);
  CHECK(restored->node_token() == files->node_token());
  CHECK(restored->encryption_key() == files->encryption_key());
  CHECK(restored->server_id != files->server_id);

  const auto own = instance::load_server_files(options_in(other), {}, {}, kNow);
  CHECK(instance::restore_secrets(shared, options_in(other)).error().is(Reason::kConflict));
  CHECK(instance::load_server_files(options_in(other), {}, {}, kNow)->ca.key_pem == own->ca.key_pem);
  auto elsewhere = options_in(fresh);
  elsewhere.service_cidr = {"10.99.0.0/16"};
  elsewhere.given = {"service-cidr"};
  CHECK(instance::restore_secrets(shared, elsewhere)
            .error()
            .message()
            .find("--service-cidr (\"10.43.0.0/16\")") != std::string::npos);
}

TEST_CASE("a given token is taken in its short and its complete form") {
  TempDir dir;
  auto options = options_in(dir);
  options.token = "secret-secret";
  const auto files = instance::load_server_files(options, {}, {}, kNow);
  REQUIRE(files.ok());
  CHECK(files->token == "secret-secret");
  options.token = files->server_token();
  CHECK(instance::load_server_files(options, {}, {}, kNow)->token == "secret-secret");
}

TEST_CASE("agents have a token of their own, which is kept") {
  TempDir dir;
  const auto files = instance::load_server_files(options_in(dir), {}, {}, kNow);
  REQUIRE(files.ok());
  CHECK(files->agent_token != files->token);
  CHECK(instance::load_server_files(options_in(dir), {}, {}, kNow)->agent_token == files->agent_token);
}

TEST_CASE("a token that a flag gives counts once, and is not forgotten without the flag") {
  TempDir dir;
  const auto load = [&](const std::string& flag) {
    auto options = options_in(dir);
    options.token = flag;
    auto files = instance::load_server_files(options, {}, {}, kNow).value();
    auto told = files;  // the cluster
    told.new_token = false;
    REQUIRE(instance::keep_tokens(told, dir.path()).ok());
    return files;
  };
  CHECK(!load("").token.empty());
  CHECK(load("given-by-a-flag").new_token);
  CHECK(load("").token == "given-by-a-flag");
  CHECK(!load("given-by-a-flag").new_token);
  // Rotated, while the flag stays in its file.
  auto files = load("given-by-a-flag");
  files.token = "rotated-since-then";
  REQUIRE(instance::keep_tokens(files, dir.path()).ok());
  CHECK(load("given-by-a-flag").token == "rotated-since-then");
  CHECK(load("given-once-more").token == "given-once-more");
}

TEST_CASE("a token that anybody guesses is refused for a new cluster with the CIS profile") {
  TempDir dir;
  auto options = options_in(dir);
  options.profile = "cis";
  options.token = "a";
  CHECK(instance::load_server_files(options, {}, {}, kNow).error().message().find("--token") !=
        std::string::npos);
  REQUIRE(instance::load_server_files(options_in(dir), {}, {}, kNow).ok());
  CHECK(instance::load_server_files(options, {}, {}, kNow).ok());
}

TEST_CASE("certificates are renewed long before they end") {
  TempDir dir;
  const auto options = options_in(dir);
  auto files = instance::load_server_files(options, {"localhost"}, {}, kNow).value();
  const std::string first = files.serving.certificate_pem;
  CHECK(!instance::wants_renewal(files, kNow + 200 * kDay));
  REQUIRE(instance::wants_renewal(files, kNow + 250 * kDay));
  REQUIRE(instance::renew_certificates(files, options, {"localhost"}, {}, kNow + 250 * kDay).ok());
  CHECK(files.serving.certificate_pem != first);
  CHECK(!instance::wants_renewal(files, kNow + 250 * kDay));
  const auto next = kNow + 600 * kDay;
  CHECK(pki::verify_certificate(files.serving.certificate_pem, files.ca.certificate_pem, next).ok());
}

TEST_CASE("a clock that is set right after the first start voids no certificate") {
  constexpr std::int64_t kToday = 1'790'000'000;
  for (const std::int64_t wrong : {std::int64_t{0}, kToday + 3 * kDay}) {
    TempDir dir;
    const auto files = instance::load_server_files(options_in(dir), {}, {}, wrong).value();
    for (const std::int64_t now : {wrong, kToday}) {
      CHECK(pki::verify_certificate(files.serving.certificate_pem, files.ca.certificate_pem, now).ok());
      CHECK(pki::verify_certificate(files.peer.certificate_pem, files.peer_ca.certificate_pem, now).ok());
    }
  }
}

TEST_CASE("a renewal that a power cut interrupted is made again") {
  TempDir dir;
  REQUIRE(instance::load_server_files(options_in(dir), {}, {}, kNow).ok());
  const auto next = pki::make_ca("next", kNow, kNow + kDay);
  REQUIRE(write_file(dir.path() + "/server/tls/serving.key", next.key_pem, 0600).ok());
  const auto files = instance::load_server_files(options_in(dir), {}, {}, kNow);
  REQUIRE(files.ok());
  CHECK(pki::key_matches(files->serving));
}

TEST_CASE("a CA's key that does not belong to its certificate is refused, not overwritten") {
  TempDir dir;
  REQUIRE(instance::load_server_files(options_in(dir), {}, {}, kNow).ok());
  const auto other = pki::make_ca("other", kNow, kNow + kDay);
  REQUIRE(write_file(dir.path() + "/server/tls/ca.key", other.key_pem, 0600).ok());
  const auto result = instance::load_server_files(options_in(dir), {}, {}, kNow);
  REQUIRE(!result.ok());
  CHECK(result.error().message().find("do not match") != std::string::npos);
}

TEST_CASE("a host's name becomes one that a node may have") {
  CHECK(instance::node_name_from("raspberrypi") == "raspberrypi");
  CHECK(instance::node_name_from("RPi_node1") == "rpi-node1");
  CHECK(instance::node_name_from("-Anna's PC-.lan.") == "anna-s-pc.lan");
  CHECK(instance::node_name_from("___").empty());
}
