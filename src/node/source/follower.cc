#include "source/follower.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/record.h"
#include "mk/base/finding_reasons.h"
#include "mk/base/log.h"
#include "mk/base/strings.h"
#include "mk/pki/certificate.h"
#include "mk/rt/all.h"
#include "mk/rt/contain.h"
#include "source/fetcher.h"

namespace mk::node {
namespace {

using Kind = Obstacle::Kind;

constexpr rt::Duration kFollowerRound = std::chrono::seconds(15), kPollRetry = std::chrono::minutes(1),
                       kReadyWithin = std::chrono::minutes(2);

std::string obstacle_text(const Obstacle& obstacle) {
  const std::string subject =
      obstacle.revision.empty() ? "the newest archive" : "revision " + obstacle.revision;
  switch (obstacle.kind) {
    case Kind::kNone:
    case Kind::kApplying:
      return "";
    case Kind::kRefused:
      return subject + " is refused: " + obstacle.message;
    case Kind::kPulling:
      return subject + " waits for its images: " + obstacle.message;
    case Kind::kWaiting:
      return subject + " waits for source-window";
    case Kind::kFailed:
      return subject + " is applied only in part: " + obstacle.message;
  }
  return "";
}

std::string without_numbers(std::string text) {
  std::erase_if(text, [](char c) { return c >= '0' && c <= '9'; });
  return text;
}

std::string hold_text(const SourceState& state) {
  if (state.held != state.current())
    return fmt::format("to be held at {}, but still at {}", state.held, state.current());
  return "held at " + state.held + (state.is_held_by_restore ? " since its restore" : "");
}

Advice look_at_source() {
  return Advice::next_step(AdviceStep::on_cluster("mk source list"),
                           "then correct the source or the site's values");
}

Finding not_ready_finding(const SourceState& state, const std::vector<std::string>& unready) {
  Advice advice = look_at_source();
  if (state.revisions.size() > 1)
    advice = Advice::decision(
        {AdviceStep::on_cluster("mk source hold {}", {state.revisions[1].id})},
        "only if that revision can use the data as it is now; otherwise publish a correction");
  return {
      "source", "RevisionNotReady",
      fmt::format("revision {} is applied, but not ready: {}", state.current(), excerpt(join(unready, ", "))),
      std::move(advice)};
}

}  // namespace

SourceFollower::SourceFollower(Server server, SourceSettings settings)
    : server_(std::move(server)),
      settings_(std::move(settings)),
      reconciler_(server_.admin,
                  {.may_write = server_.is_leading, .yields_to_folder = server_.manifests_folder}) {}

rt::Task<> SourceFollower::run() {
  std::vector<rt::Task<>> loops;
  loops.push_back(poll());
  loops.push_back(follow());
  return rt::all(std::move(loops));
}

void SourceFollower::wake() {
  has_news_ = true;
  news_.notify_all();
}

rt::Task<> SourceFollower::poll() {
  const rt::Duration interval = std::chrono::seconds(settings_.poll_seconds);
  for (rt::MonoTime due;; co_await server_.clock.sleep_for(std::min(interval, kFollowerRound))) {
    if (!server_.is_leading()) {
      due = {};
      tag_.clear();
      offer_.reset();
      polling_.end("source");
      continue;
    }
    if (server_.clock.mono() < due) continue;
    auto fetched = co_await fetch_source(server_.pool, settings_, tag_);
    const bool has_answered = fetched.ok() || fetched.error().is(Reason::kInvalid);
    due = server_.clock.mono() + (has_answered ? interval : std::min(interval, kPollRetry));
    has_answered ? polling_.end("source") : polling_.fail(fetched.error().message(), "source");
    if (!has_answered || (fetched.ok() && !fetched->revision)) continue;
    tag_ = fetched.ok() ? fetched->tag : "";
    offer_.emplace(fetched.ok() ? Result<Revision>(std::move(*fetched->revision)) : fetched.error());
    wake();
  }
}

rt::Task<> SourceFollower::follow() {
  for (;;) {
    has_news_ = false;
    const rt::MonoTime next_round = server_.clock.mono() + kFollowerRound;
    const SiteValues values =
        co_await server_.pool.run([path = server_.values_file] { return SiteValues::read(path); });
    const auto state = co_await load_state(server_.admin);
    if (!state.ok())
      following_.fail(state.error().message(), "source");
    else if (!server_.is_leading())
      stand_by(*state, values);
    else
      following_.record(co_await rt::contain("manifests", "the source", lead(*state, values)), "source");
    if (!has_news_) co_await server_.clock.wait_until(news_, next_round);
  }
}

void SourceFollower::stand_by(const SourceState& state, const SiteValues& values) {
  current_ = next_ = {};
  watched_.clear();
  following_.end("source");
  for (const char* key : {"current", "next", "held", "ready"}) problems_.resolve(key);
  if (state.revisions.empty() || state.values == values.digest()) return problems_.resolve("values");
  problems_.report(
      "values",
      {"", "SiteValuesDiffer", values.path + " differs from the values that the leading server has applied",
       Advice::next_step(AdviceStep::on_cluster("mk members"), "then give each server the same file")});
}

// A change of the leader must not bring back values that the owner has changed only on another server.
bool SourceFollower::has_stale_values(const SourceState& state, const SiteValues& values) const {
  if (state.revisions.empty() || state.values == values.digest()) return false;
  return state.values_server != server_.id && values.modified <= state.values_time;
}

rt::Task<Result<void>> SourceFollower::lead(SourceState state, SiteValues values) {
  problems_.resolve("values");
  // The owner may have restored the site to undo what the source's revision has done.
  if (!state.revisions.empty() && state.cluster != server_.cluster) {
    state.cluster = server_.cluster;
    state.held = state.current();
    state.is_held_by_restore = true;
    state.of_next = {};
    MK_CO_TRY(co_await save_state(server_.admin, state));
  }
  // A newer revision may be the repair of the one in force, so that one's failure does not end the round.
  Result<void> outcome = ok();
  if (!state.revisions.empty()) outcome = co_await attempt(state, Revision{state.current()}, values);
  MK_CO_TRY(co_await follow_offer(state, values));
  co_await reconciler_.review();
  co_await report(state);
  co_return outcome;
}

// Returns why the offer is refused, or "". Neither whoever can replace the archive nor a server with outdated
// settings may bring back an earlier revision or an earlier key.
rt::Task<Result<std::string>> SourceFollower::admit_signature(SourceState& state, const Revision& offer) {
  constexpr std::size_t kFormerSignersMax = 100;
  const std::string signer = settings_.public_key.empty() ? "" : pki::sha256_hex(trim(settings_.public_key));
  if (signer != state.signer && (signer.empty() || std::ranges::count(state.former_signers, signer) > 0))
    co_return std::string(
        "the leading server lacks the site's source-key-file; to give up that key, delete the Secret "
        "kube-system/mk-source, which has the site's history and its hold");
  if (signer == state.signer && offer.serial < state.serial)
    co_return fmt::format("its serial is lower than {}, which the site has seen", state.serial);
  if (signer == state.signer && offer.serial == state.serial) co_return std::string();
  if (signer != state.signer && !state.signer.empty()) state.former_signers.push_back(state.signer);
  if (state.former_signers.size() > kFormerSignersMax)
    state.former_signers.erase(state.former_signers.begin());
  state.signer = signer;
  state.serial = offer.serial;
  MK_CO_TRY(co_await save_state(server_.admin, state));
  co_return std::string();
}

rt::Task<Result<void>> SourceFollower::follow_offer(SourceState& state, const SiteValues& values) {
  if (!offer_ && state.held.empty()) co_return ok();
  Revision wanted;
  std::string refusal = offer_ && !offer_->ok() ? offer_->error().message() : "";
  if (offer_ && offer_->ok()) {  // A site that is held notes the serials too.
    wanted = **offer_;
    MK_CO_ASSIGN(refusal, co_await admit_signature(state, wanted));
  }
  if (!state.held.empty())
    wanted = {state.held};
  else if (!refusal.empty())
    co_return co_await note(state, state.of_next, {Kind::kRefused, wanted.id, refusal});
  if (wanted.id != state.current()) co_return co_await attempt(state, std::move(wanted), values);
  next_ = {};
  co_return co_await note(state, state.of_next, {});
}

rt::Task<Result<void>> SourceFollower::attempt(SourceState& state, Revision revision,
                                               const SiteValues& values) {
  const std::string id = revision.id, subject = fmt::format("{} {} {}", id, values.digest(), values.modified);
  const bool is_next = id != state.current();
  Attempts& attempts = is_next ? next_ : current_;
  if (attempts.subject != subject) attempts = {subject};
  if (server_.clock.mono() < attempts.due) co_return ok();
  const bool is_waiting = is_next && state.of_next.revision == id && state.of_next.kind == Kind::kWaiting;
  if (is_waiting && state.held.empty() && !settings_.is_window_open(server_.clock.now()).value_or(false))
    co_return ok();
  attempts.due = server_.clock.mono() + attempts.backoff.next();
  const auto outcome = co_await put_in_force(state, std::move(revision), values);
  if (!outcome.ok() && outcome.error().is(Reason::kConflict)) co_return outcome.error();
  Obstacle obstacle =
      outcome.ok() ? *outcome : Obstacle{Kind::kRefused, id, excerpt(outcome.error().message())};
  obstacle.revision = obstacle.kind == Kind::kNone ? "" : id;
  const bool is_progressing =
      obstacle.kind == Kind::kWaiting || (obstacle.kind == Kind::kPulling && !obstacle.has_failed);
  if (is_progressing) attempts = {subject};
  if (id != state.current()) co_return co_await note(state, state.of_next, std::move(obstacle));
  if (is_next) current_ = std::exchange(next_, {});
  if (obstacle.kind == Kind::kNone) current_.due = rt::MonoTime::max();
  co_return co_await note(state, state.of_current, std::move(obstacle));
}

// Takes each step that can fail without a change to the cluster.
rt::Task<Result<Obstacle>> SourceFollower::prepare(const SourceState& state, const std::string& id,
                                                   const ManifestSet& set) {
  if (has_stale_values(state, set.values))
    co_return Obstacle{
        Kind::kRefused, id,
        set.values.path + " on the leading server is missing, or is older than the values in force"};
  if (id == state.current() && set.values.digest() == state.values) co_return Obstacle();
  if (const FileErrors errors = co_await reconciler_.check(set); !errors.empty())
    co_return Obstacle{Kind::kRefused, id, first_error(errors)};
  const auto pulls =
      co_await pull_images_of(set, server_.admin, server_.clock, server_.kubelet_of, finished_pulls_);
  // A node may collect an image, so each new attempt asks for all of them.
  if (!pulls.ok() || pulls->empty()) finished_pulls_.clear();
  if (!pulls.ok())
    co_return Obstacle{Kind::kPulling, id, excerpt(set.values.redact(pulls.error().message())), true};
  if (!pulls->empty()) co_return Obstacle{Kind::kPulling, id, set.values.redact(pulls->front())};
  // A new site has nothing to interrupt, and a hold or a changed value comes from the owner.
  if (state.revisions.empty() || id == state.current() || id == state.held) co_return Obstacle();
  MK_CO_ASSIGN(const bool is_open, settings_.is_window_open(server_.clock.now()));
  co_return Obstacle{is_open ? Kind::kNone : Kind::kWaiting};
}

rt::Task<Result<ManifestSet>> SourceFollower::read_set(const SourceState& state, const Revision& revision,
                                                       const SiteValues& values) {
  const auto read = [packed = revision.packed, values]() -> Result<ManifestSet> {
    MK_ASSIGN(const SetFiles files, unpack_files(packed));
    return read_manifest_set(files, values);
  };
  MK_CO_ASSIGN(ManifestSet set, co_await server_.pool.run(read));
  set.was_in_force = state.has(revision.id);
  co_return set;
}

// The state names a revision before its first object is written, so a restart completes it without the
// source.
rt::Task<Result<Obstacle>> SourceFollower::put_in_force(SourceState& state, Revision revision,
                                                        const SiteValues& values) {
  if (revision.packed.empty()) {
    MK_CO_ASSIGN(revision, co_await load_revision(server_.admin, revision.id));
  }
  MK_CO_ASSIGN(const ManifestSet set, co_await read_set(state, revision, values));
  MK_CO_ASSIGN(const Obstacle obstacle, co_await prepare(state, revision.id, set));
  if (obstacle.kind != Kind::kNone) co_return obstacle;
  if (!server_.is_leading()) co_return Error(Reason::kConflict, "another server has taken the lead");
  if (revision.id != state.current() || values.digest() != state.values) {
    MK_CO_TRY(co_await store_revision(server_.admin, revision));
    SourceState next = state;
    next.put_in_force({revision.id, rt::format_time(server_.clock.now()), revision.packed.size()});
    next.of_current = {Kind::kApplying, revision.id};
    next.of_next = {};
    next.cluster = server_.cluster;
    if (revision.id != state.current()) {
      MK_CO_ASSIGN(next.past_runs, co_await reconciler_.past_runs(set));
    }
    next.workloads = workloads_of(set);
    for (const std::string& past : next.past_runs) std::erase(next.workloads, past);
    next.other_files = set.other_files();
    next.values = values.digest();
    next.values_server = server_.id;
    next.values_time = rt::unix_seconds(server_.clock.now());
    MK_CO_TRY(co_await save_state(server_.admin, next));
    state = std::move(next);
    watched_.clear();
  }
  if (const FileErrors errors = co_await reconciler_.reconcile(set); !errors.empty())
    co_return Obstacle{Kind::kFailed, revision.id, first_error(errors)};
  Log("node").info("revision of the source applied", "revision", revision.id);
  MK_CO_TRY(co_await remove_forgotten_revisions(server_.admin, state));
  co_return Obstacle();
}

// Messages of the network differ in their times and ports, and a site with a broken line must not write for
// each.
rt::Task<Result<void>> SourceFollower::note(SourceState& state, Obstacle& stored, Obstacle obstacle) {
  const bool is_same_step = stored.kind == obstacle.kind && stored.revision == obstacle.revision;
  if (is_same_step && without_numbers(stored.message) == without_numbers(obstacle.message)) co_return ok();
  // A pull that fails slowly looks like a running one in between, which must not end its alert.
  if (is_same_step && stored.has_failed && !obstacle.has_failed) co_return ok();
  if (obstacle.kind != Kind::kNone)
    Log("node").info("the source is not in force", "why", obstacle_text(obstacle));
  stored = std::move(obstacle);
  co_return co_await save_state(server_.admin, state);
}

rt::Task<> SourceFollower::report(const SourceState& state) {
  for (const auto& [key, obstacle] :
       {std::pair("current", &state.of_current), std::pair("next", &state.of_next)}) {
    if (obstacle->kind == Kind::kRefused || obstacle->kind == Kind::kFailed || obstacle->has_failed)
      problems_.report(key, {"source", "RevisionNotApplied", obstacle_text(*obstacle), look_at_source()});
    else
      problems_.resolve(key);
  }
  if (state.held.empty())
    problems_.resolve("held");
  else
    problems_.report("held", {"source", "RevisionHeld", "the site is " + hold_text(state),
                              Advice::decision({AdviceStep::on_cluster("mk source release")},
                                               "once the source has a good revision")});
  const rt::MonoTime now = server_.clock.mono();
  if (std::exchange(watched_, state.current()) != state.current()) watched_since_ = unready_at_ = now;
  // A pod that crashes is Ready for moments. Later failures are not the revision's, and have their own
  // findings.
  if (unready_at_ == rt::MonoTime::max()) co_return;
  const auto unready = co_await unready_workloads(server_.admin, state.workloads);
  if (!unready.empty()) unready_at_ = now;
  if (now >= unready_at_ + kReadyWithin) unready_at_ = rt::MonoTime::max();
  if (unready.empty() || now < watched_since_ + kReadyWithin) co_return problems_.resolve("ready");
  problems_.report("ready", not_ready_finding(state, unready));
}

rt::Task<Result<api::JsonObject>> SourceFollower::describe() {
  MK_CO_ASSIGN(const SourceState state, co_await load_state(server_.admin));
  const bool is_applied = !state.revisions.empty() && state.of_current.kind == Kind::kNone;
  const SetStanding standing{"source",          state.current(),
                             is_applied,        obstacle_text(state.of_current),
                             state.other_files, co_await unready_workloads(server_.admin, state.workloads)};
  std::vector<std::string> notes;
  if (!state.held.empty()) notes.push_back(hold_text(state));
  if (!state.past_runs.empty())
    notes.push_back("not run again until its pod template changes: " + excerpt(join(state.past_runs, ", ")));
  if (state.of_next.kind != Kind::kNone) notes.push_back(obstacle_text(state.of_next));
  if (polling_.is_failing()) notes.emplace_back("the source cannot be polled");
  api::JsonObject out = standing.json();
  out["notes"] = api::texts(notes);
  out["held"] = state.held;
  out["next"] = api::record::encode(state.of_next);
  out["revisions"] = api::record::encode(state.revisions);
  co_return out;
}

rt::Task<Result<void>> SourceFollower::hold(std::string id) {
  MK_CO_ASSIGN(SourceState state, co_await load_state(server_.admin));
  const auto matches = [&id](const StoredRevision& each) { return each.id.starts_with(id); };
  const auto chosen = std::ranges::find_if(state.revisions, matches);
  if (chosen == state.revisions.end() || (!id.empty() && std::ranges::count_if(state.revisions, matches) > 1))
    co_return Error(
        Reason::kBadRequest,
        "that is not one of the revisions that the site has applied; `mk source list` shows them");
  if (chosen->id != state.current()) {
    const SiteValues values =
        co_await server_.pool.run([path = server_.values_file] { return SiteValues::read(path); });
    MK_CO_ASSIGN(const Revision revision, co_await load_revision(server_.admin, chosen->id));
    MK_CO_ASSIGN(const ManifestSet set, co_await read_set(state, revision, values));
    if (const FileErrors errors = co_await reconciler_.check(set); !errors.empty())
      co_return Error(Reason::kBadRequest,
                      fmt::format("nothing has changed, because revision {} is refused: {}", chosen->id,
                                  first_error(errors)));
  }
  state.held = chosen->id;
  state.is_held_by_restore = false;
  state.of_next = {};
  MK_CO_TRY(co_await save_state(server_.admin, state));
  wake();
  co_return ok();
}

rt::Task<Result<void>> SourceFollower::release() {
  MK_CO_ASSIGN(SourceState state, co_await load_state(server_.admin));
  if (std::exchange(state.held, "").empty()) co_return ok();
  state.of_next = {};
  MK_CO_TRY(co_await save_state(server_.admin, state));
  wake();
  co_return ok();
}

}  // namespace mk::node
