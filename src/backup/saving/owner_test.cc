// A seeded owner of a site with two server machines of one name, an agent, and a pod with two claims. The
// owner makes backups, changes their retention, tries restores on the spare machine, loses and rejoins
// machines, deletes a retained claim or a backup, and lets other files fill the destination.
//
// The product decides what a backup gives, which backups are deleted, each step of a restore, what happens to
// the files at a path, and whether the pod starts. The disks, the API and the two flags with which
// mark_missing() begins an operation are a model. Each backup takes one unit of a destination that other
// files share.

#include <fmt/core.h>

#include <array>
#include <boost/json/object.hpp>
#include <catch2/catch.hpp>
#include <random>

#include "destination/retention.h"
#include "mk/base/strings.h"
#include "mk/volumes/choice.h"
#include "mk/volumes/decision.h"
#include "operations/restore.h"
#include "saving/pruning.h"

namespace mk::backup {
namespace {

using volumes::Action;
using volumes::HoldMode;

// Each takes away the fact on which one decision rests.
enum class Planted { kNone, kTrustsFoundFiles, kLeavesDeletedNode, kIgnoresRetainedVolume, kIgnoresDoubts };

struct Violation : std::runtime_error {
  using std::runtime_error::runtime_error;
};

class Owner {
 public:
  Owner(unsigned seed, Planted planted) : random_(seed), planted_(planted), is_on_agent_(seed % 2 == 0) {
    servers_[0].cluster = cluster_;
    retention_.own_clusters = {cluster_};
    write();
    back_up(false);
  }

  void live() {
    for (int event = 0; event < 25; ++event) {
      hour_ += 1 + below(below(4) == 0 ? 400 : 20);
      const int kind = below(12);
      if (kind < 4) back_up(true);
      if (kind == 4) change_retention();
      if (kind == 5) try_restore();
      if (kind == 6 || kind == 7) lose_server();
      if (kind == 8) restore_retained_claim();
      if (kind == 10) back_up_on_full_disk();
      if (kind == 11) delete_backup();
      write();
    }
  }

 private:
  static constexpr std::size_t kClaims = 2;
  struct Files {
    int written = 0;  // 0: there are none
    bool is_of_trial = false;
  };
  struct Disk {
    std::string cluster;  // that the machine has served last
    std::array<Files, kClaims> files;
  };
  enum class Agent { kPresent, kRejoining, kLost };

  int below(int limit) { return static_cast<int>(random_() % static_cast<unsigned>(limit)); }
  static void require(bool holds, const char* what) {
    if (!holds) throw Violation(what);
  }
  std::string now() const { return rt::format_time(rt::WallTime(std::chrono::hours(500'000 + hour_))); }
  Disk& home() { return is_on_agent_ ? agent_ : servers_.at(server_); }
  static int written_in(const std::string& snapshot) { return std::stoi(snapshot); }

  void write() { home().files.fill({++writes_}); }

  void back_up(bool may_have_flaws, bool has_claims = true) {
    ++hour_;
    Manifest next{.number = ++number_, .time = now(), .cluster = cluster_};
    for (std::size_t i = 0; i < kClaims; ++i) {
      Entry entry{.volume = "pv",
                  .uid = std::to_string(i),
                  .ns = "shop",
                  .claim = std::to_string(i),
                  .node = "node",
                  .repository = fmt::format("volumes/{}", i),
                  .snapshot = std::to_string(home().files.at(i).written),
                  .time = now()};
      if (has_claims) entry.claim_object = api::JsonObject{{"kind", "PersistentVolumeClaim"}};
      if (may_have_flaws && below(4) == 0) entry.inconsistency = "torn";
      next.entries.push_back(std::move(entry));
    }
    if (!backups_.empty()) keep_deleted_claims(next, backups_.back());
    backups_.push_back(std::move(next));
    prune({});
  }

  // Only retention and `mk backup delete` delete a backup.
  void prune(const Pruning& pruning) {
    const std::vector<Manifest> before = backups_;
    for (const std::size_t i : backups_to_delete(before, retention_, pruning)) {
      require(pruning.number == 0 || before[i].number == pruning.number, "a command deletes another backup");
      std::erase_if(backups_, [&](const Manifest& each) { return each.number == before[i].number; });
    }
    if (pruning.number == 0) check_kept(before);
  }

  // Other files leave room for a few backups. mk prunes a full destination, and the backup fails if it stays
  // full.
  void back_up_on_full_disk() {
    const int room = below(6);
    if (std::ssize(backups_) >= room) prune({.is_full = true});
    if (std::ssize(backups_) < room) back_up(true);
  }

  // The owner keeps the newest backup.
  void delete_backup() {
    if (backups_.size() > 1) prune({.number = backups_.front().number, .is_full = below(2) == 0});
  }

  // The newest backups, the last of each recent month, and each claim's last consistent copy stay.
  void check_kept(const std::vector<Manifest>& before) const {
    std::set<std::string> months, consistent;
    int newer = 0;
    for (auto each = before.rbegin(); each != before.rend(); ++each, ++newer) {
      bool is_promised =
          months.insert(each->time.substr(0, 7)).second && std::ssize(months) <= retention_.monthly;
      for (const Entry& entry : each->entries)
        if (entry.inconsistency.empty() && consistent.insert(entry.uid).second) is_promised = true;
      require(!(is_promised || newer < retention_.newest) ||
                  std::ranges::count(backups_, each->number, &Manifest::number) == 1,
              "a backup is deleted that retention promises");
    }
  }

  void change_retention() {
    Retention raised = retention_;
    ++*std::array{&raised.newest, &raised.weekly, &raised.monthly}.at(static_cast<std::size_t>(below(3)));
    require(std::ranges::includes(expired_backups(backups_, retention_), expired_backups(backups_, raised)),
            "a raised setting deletes a backup");
    retention_ = {1 + below(4), below(3), below(3), retention_.own_clusters};
  }

  // The owner answers a doubt with the number of the newest backup.
  std::vector<Entry> choose_entries() const {
    const ChosenBackup newest = requested_part(backups_.back(), {.ns = "shop"}, {});
    std::vector<EarlierBackup> earlier;
    for (auto each = backups_.rbegin() + 1; each != backups_.rend(); ++each)
      earlier.push_back({each->number, [each] { return *each; }});
    ChosenBackup chosen = newest;
    prefer_sound(chosen, earlier, {});
    if (!check_determined(chosen).ok() && planted_ != Planted::kIgnoresDoubts) return newest.manifest.entries;
    const std::vector<Entry>& out = chosen.manifest.entries;
    require(out.at(0).snapshot == out.at(1).snapshot, "the pod gets claims of two times");
    require(*rt::parse_time(newest.manifest.time) - *rt::parse_time(out[0].time) <= std::chrono::hours(48),
            "a restore takes a much older copy unasked");
    return out;
  }

  // Drives one restore until it ends or waits. Returns why it waits.
  std::string drive_restore(Operation& operation, volumes::Observed& volume, Files& on_server,
                            Files& on_agent) const {
    while (!operation.status.has_ended()) {
      volumes::Step step = volumes::decide(operation, {volume}, "c");
      if (step.action == Action::kWait && planted_ == Planted::kLeavesDeletedNode) step = {Action::kRelocate};
      if (step.action == Action::kWait) return step.why;
      if (step.action == Action::kHold || step.action == Action::kEnd) volume.hold = step.hold;
      if (step.action == Action::kRelocate) {
        volume.node = "server";
        volume.is_lost = false;
        volume.hold.is_on_new_machine = true;
      }
      Files& files = volume.node == "server" ? on_server : on_agent;
      const bool finds_files = files.written != 0 && volume.hold.mode == HoldMode::kIfMissing;
      if (finds_files && step.action == Action::kCopy)
        if (const auto choice = volumes::choose_at_path(volume.hold, {"", true, true}, "shop/db", "");
            choice.is_open)
          return choice.shown;
      if (!finds_files && step.action == Action::kSwitch)
        files = {written_in(operation.status.items[0].snapshot)};
      operation.status = volumes::after_success(operation, step, "c");
    }
    return "";
  }

  // Restores the site on a machine, and does what each waiting restore says. Returns whether the volumes are
  // on the agent.
  bool restore_site(Disk& disk, bool is_on_agent, Agent agent) {
    const bool is_foreign = disk.cluster != backups_.back().cluster && planted_ != Planted::kTrustsFoundFiles;
    const std::vector<Entry> entries = choose_entries();
    disk.cluster = std::to_string(++clusters_);
    bool stays_on_agent = false;
    for (std::size_t i = 0; i < kClaims; ++i) {
      Files &on_server = disk.files.at(i), &on_agent = agent_.files.at(i);
      volumes::Observed volume{.exists = true,
                               .node = is_on_agent ? "agent" : "server",
                               .is_lost = is_on_agent && agent != Agent::kPresent};
      volumes::Item item{.uid = "u",
                         .snapshot = entries.at(i).snapshot,
                         .may_find_foreign = is_foreign && !is_on_agent && on_server.written != 0};
      for (int commands = 0;; ++commands) {
        require(commands < 4, "following the advice does not end the restore");
        const std::string name = std::to_string(commands);
        Operation operation{name,
                            name,
                            {volumes::OperationType::kRestore},
                            {.phase = volumes::Phase::kCopying, .cluster = "c", .items = {item}}};
        const std::string why = drive_restore(operation, volume, on_server, on_agent);
        if (why.empty()) break;
        require(volume.is_lost || !volumes::may_mount(volume.hold, true), "the pod starts before the choice");
        if (volume.is_lost && agent == Agent::kRejoining)
          volume.is_lost = false;
        else if (volume.is_lost)
          item.is_given_up = true;
        else
          item.mode = HoldMode::kReplace;
      }
      stays_on_agent = volume.node == "agent";
      require(volumes::may_mount(volume.hold, true), "the pod cannot start after the restore");
    }
    return stays_on_agent;
  }

  // The trial's machine reaches no agent, so the owner declares that lost there.
  void try_restore() {
    Disk& spare = servers_.at(1 - server_) = {};
    restore_site(spare, is_on_agent_, Agent::kLost);
    for (Files& files : spare.files) files.is_of_trial = true;
  }

  // Either the store is lost and the disk stays, or the site goes to the other machine as that is.
  void lose_server() {
    const auto agent = static_cast<Agent>(below(3));
    const bool keeps_disk = below(3) == 0;
    const bool has_newest =
        is_on_agent_ ? agent != Agent::kLost : keeps_disk && home().cluster == backups_.back().cluster;
    if (!keeps_disk) {
      servers_.at(server_) = {};
      server_ = 1 - server_;
    }
    is_on_agent_ = restore_site(servers_.at(server_), is_on_agent_, agent);
    cluster_ = servers_.at(server_).cluster;
    retention_.own_clusters.insert(cluster_);
    for (const Files& files : home().files) {
      require(!files.is_of_trial, "the pod runs on the data of a trial");
      require(!has_newest || files.written == writes_, "the pod runs on older data than its node has");
    }
    require(home().files[0].written == home().files[1].written, "the pod gets claims of two times");
  }

  void restore_retained_claim() {
    back_up(false);
    write();
    back_up(false, false);
    Manifest named = backups_.back();
    if (planted_ == Planted::kIgnoresRetainedVolume) named.entries.clear();
    const auto entries = requested_part(named, {.ns = "shop", .claim = "0"}, {}).manifest.entries;
    require(entries.size() == 1 && written_in(entries[0].snapshot) == writes_,
            "a restore gives older data than the backup that was named");
    back_up(false);
  }

  std::minstd_rand random_;
  const Planted planted_;
  bool is_on_agent_;
  std::array<Disk, 2> servers_;
  Disk agent_;
  std::size_t server_ = 0;
  std::string cluster_ = "0";
  std::vector<Manifest> backups_;
  Retention retention_{3, 1, 1};
  int hour_ = 0, writes_ = 0, number_ = 0, clusters_ = 0;
};

// Returns the first violation, or "".
std::string simulate_owners(Planted planted) {
  const char* more = std::getenv("MK_SEEDS");
  const std::int64_t seeds = 200 + 10 * parse_int(more == nullptr ? "" : more).value_or(0);
  for (unsigned seed = 1; seed <= seeds; ++seed) {
    try {
      Owner(seed, planted).live();
    } catch (const Violation& violation) {
      return fmt::format("seed {}: {}", seed, violation.what());
    }
  }
  return "";
}

TEST_CASE("an owner gets no copy unasked, and loses no backup that retention promises") {
  CHECK_THAT(simulate_owners(Planted::kNone), Catch::Equals(""));
}

TEST_CASE("an owner meets each planted choice") {
  CHECK_THAT(simulate_owners(Planted::kTrustsFoundFiles), Catch::EndsWith("the data of a trial"));
  CHECK_THAT(simulate_owners(Planted::kLeavesDeletedNode), Catch::EndsWith("than its node has"));
  CHECK_THAT(simulate_owners(Planted::kIgnoresRetainedVolume), Catch::EndsWith("that was named"));
  CHECK_THAT(simulate_owners(Planted::kIgnoresDoubts),
             Catch::EndsWith("two times") || Catch::EndsWith("unasked"));
}

}  // namespace
}  // namespace mk::backup
