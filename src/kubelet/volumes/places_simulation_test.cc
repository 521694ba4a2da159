// A seeded owner of two nodes, who runs applications with a claim and perhaps a hostPath, stops them, opts
// them out, makes backups, moves and deletes their claims, and changes the nodes' storage paths.
//
// The product decides which places a backup names, whether a move is refused, and what becomes of a deleted
// claim's directory, which is real. The API, the transfer of files and the hostPath directories are a model.

#include <fmt/core.h>

#include <array>
#include <catch2/catch.hpp>
#include <filesystem>
#include <random>

#include "mk/api/places.h"
#include "mk/base/files.h"
#include "mk/base/temp_dir.h"
#include "volumes/local_directory.h"

namespace mk::kubelet {
namespace {

// The decisions of earlier releases.
enum class Earlier { kNone, kMovesOnlyClaims, kBacksUpOnlyClaims, kOwnsOnlyPresentFolder };

struct LostBytes : std::runtime_error {
  using std::runtime_error::runtime_error;
};

class OwnerOfPlaces {
 public:
  OwnerOfPlaces(unsigned seed, Earlier earlier) : random_(seed), earlier_(earlier) {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      nodes_[i].node_name = fmt::format("n{}", i);
      nodes_[i].data_dir = fmt::format("{}/n{}/agent", root_.path(), i);
      change_folder(i);
    }
  }

  void live() {
    for (int event = 0; event < 14; ++event) {
      if (apps_.empty() || below(5) == 0) install();
      const auto app = apps_.begin() + static_cast<std::ptrdiff_t>(below(apps_.size()));
      const std::size_t kind = below(8);
      if (kind == 0) app->runs = !app->runs;
      if (kind == 1) app->opts_out = !app->opts_out;
      if (kind == 2) change_folder(below(2));
      if (kind == 3 || kind == 4) move(*app);
      if (kind == 5) back_up();
      if (kind == 6) {
        uninstall(*app);
        apps_.erase(app);
      }
      for (App& each : apps_) write(each);
    }
    back_up();
  }

 private:
  struct App {
    std::string name, volume, directory, host_path;
    std::size_t node = 0;
    bool runs = true, opts_out = false;
    std::set<std::string> in_claim = {}, in_host_path = {};  // what its pods have written
  };

  std::size_t below(std::size_t count) { return random_() % count; }
  static api::Object parsed(const std::string& yaml) { return api::Object(api::parse_yaml(yaml).value()); }

  void change_folder(std::size_t node) {
    nodes_[node].local_path_folder = fmt::format("{}/n{}/disk{}", root_.path(), node, ++serial_);
  }

  api::Object volume_of(const App& app) const {
    return parsed(
        fmt::format("{{metadata: {{name: {}, labels: {{mk.io/local-path-node: n{}}}}}, spec: {{local: "
                    "{{path: '{}'}}, claimRef: {{namespace: a, name: {}}}}}}}",
                    app.volume, app.node, app.directory, app.name));
  }
  LocalDirectory directory_of(const App& app) const { return {nodes_[app.node], volume_of(app)}; }

  api::places::Site site() const {
    api::places::Site::Lists lists;
    for (const App& app : apps_) {
      const std::string spec = fmt::format(
          "volumes: [{{name: c, persistentVolumeClaim: {{claimName: {}}}}}, {{name: h, {}}}], containers: "
          "[{{volumeMounts: [{{name: c}}, {{name: h}}]}}]",
          app.name,
          app.host_path.empty() ? "hostPath: {path: /var/log}" : "hostPath: {path: " + app.host_path + "}");
      lists["deployments"].push_back(
          parsed(fmt::format("{{metadata: {{namespace: a, name: {}, annotations: {{mk.io/backup: '{}'}}}}, "
                             "spec: {{template: {{spec: {{{}}}}}}}}}",
                             app.name, !app.opts_out, spec)));
      lists["persistentvolumes"].push_back(volume_of(app));
      if (app.runs)
        lists["pods"].push_back(
            parsed(fmt::format("{{metadata: {{namespace: a, name: {0}-1, ownerReferences: [{{controller: "
                               "true, kind: Deployment, name: {0}}}]}}, "
                               "spec: {{nodeName: n{1}, {2}}}}}",
                               app.name, app.node, spec)));
    }
    return api::places::Site(std::move(lists));
  }

  void place(App& app, std::size_t node) {
    app.node = node;
    app.directory = fmt::format("{}/{}_a_{}", nodes_[node].local_path_folder, app.volume, app.name);
    REQUIRE(directory_of(app).make().ok());
  }

  void install() {
    const std::string name = fmt::format("app{}", ++serial_);
    place(apps_.emplace_back(
              App{name, fmt::format("pvc-{:036}", serial_), "", below(2) == 0 ? "/srv/" + name : ""}),
          below(2));
  }

  void write(App& app) {
    if (!app.runs) return;
    const std::string bytes = fmt::format("bytes{}", ++serial_);
    REQUIRE(make_dirs(app.directory + "/" + bytes).ok());
    app.in_claim.insert(bytes);
    if (app.host_path.empty()) return;
    host_paths_[{app.node, app.host_path}].insert(bytes);
    app.in_host_path.insert(bytes);
  }

  void give_up(const App& app, volumes::TrashReason reason) const {
    const bool is_skipped = earlier_ == Earlier::kOwnsOnlyPresentFolder &&
                            !app.directory.starts_with(nodes_[app.node].local_path_folder + "/");
    REQUIRE((is_skipped ? directory_of(app).forget() : directory_of(app).give_up(reason)).ok());
  }

  void move(App& app) {
    if (earlier_ != Earlier::kMovesOnlyClaims && !site().left_behind({volume_of(app)}).empty()) return;
    const App source = app;
    place(app, 1 - app.node);
    std::filesystem::copy(source.directory, app.directory, std::filesystem::copy_options::recursive);
    REQUIRE(directory_of(source).give_up(volumes::TrashReason::kMoved).ok());
    if (host_paths_[{app.node, app.host_path}] != app.in_host_path)
      throw LostBytes("a move has left files behind");
  }

  void uninstall(const App& app) const {
    give_up(app, volumes::TrashReason::kDeleted);
    const std::string trash = app.directory.substr(0, app.directory.rfind('/')) + "/.mk-trash/";
    std::set<std::string> kept;
    for (const volumes::TrashEntry& entry : trash_of(nodes_[app.node]).list())
      if (entry.volume == app.volume && entry.reason == volumes::TrashReason::kDeleted)
        for (const std::string& name : names_in(trash + entry.id)) kept.insert(name);
    if (kept != app.in_claim) throw LostBytes("a deleted claim is not in the trash");
  }

  // Each byte that a pod has written is in the backup, opted out, or named as missing.
  void back_up() const {
    const api::places::Site present = site();
    std::set<std::string> named;
    if (earlier_ != Earlier::kBacksUpOnlyClaims)
      for (const api::places::Gap& gap : present.gaps([](const api::Object& /*volume*/) { return true; }))
        named.insert(gap.place->name);
    if (named.contains("/var/log")) throw LostBytes("a backup names the system's files");
    for (const App& app : apps_) {
      const auto saved = names_in(app.directory);
      if (std::set(saved.begin(), saved.end()) != app.in_claim)
        throw LostBytes("a backup lacks files of a claim");
      if (!app.in_host_path.empty() && !app.opts_out && !named.contains(app.host_path))
        throw LostBytes("a backup is silent about a hostPath");
    }
  }

  std::mt19937 random_;
  const Earlier earlier_;
  const TempDir root_;
  std::array<KubeletOptions, 2> nodes_;
  std::vector<App> apps_;
  std::map<std::pair<std::size_t, std::string>, std::set<std::string>> host_paths_;  // by node and path
  int serial_ = 0;
};

std::string first_loss(Earlier earlier) {
  for (unsigned seed = 0; seed < 20; ++seed) {
    try {
      OwnerOfPlaces(seed, earlier).live();
    } catch (const LostBytes& loss) {
      return fmt::format("seed {}: {}", seed, loss.what());
    }
  }
  return "";
}

TEST_CASE("each byte that a pod has written is in the backup, opted out, or named as missing") {
  CHECK_THAT(first_loss(Earlier::kNone), Catch::Equals(""));
}

TEST_CASE("the owner of places finds what earlier releases have lost") {
  CHECK_THAT(first_loss(Earlier::kMovesOnlyClaims), Catch::Contains("a move has left"));
  CHECK_THAT(first_loss(Earlier::kBacksUpOnlyClaims), Catch::Contains("silent about a hostPath"));
  CHECK_THAT(first_loss(Earlier::kOwnsOnlyPresentFolder), Catch::Contains("not in the trash"));
}

}  // namespace
}  // namespace mk::kubelet
