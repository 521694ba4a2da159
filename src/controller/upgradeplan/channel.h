#pragma once

#include <map>
#include <string>

#include "mk/api/upgrade_plan.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"

// A channel is a URL that serves the files of its current release. Its release.json names the version and the
// URL at which that release stays when the channel moves on.
namespace mk::controller::upgradeplan {

std::string release_file_url(std::string_view channel);
// The error never quotes the text, which may come from any server.
Result<api::PlannedRelease> parse_release_file(std::string_view text);

// Remembers the answer of each plan's channel between polls.
class Channels {
 public:
  struct Answer {
    Result<api::PlannedRelease> release;
    rt::Duration next_poll;  // from now
  };

  explicit Channels(rt::Clock& clock) : clock_(clock) {}

  // Asks the channel only if the plan has changed or its poll is due.
  rt::Task<Answer> read(api::Object plan);
  void forget(const std::string& plan_name) { polls_.erase(plan_name); }

 private:
  struct Poll {
    std::string spec_id;
    Result<api::PlannedRelease> release;
    rt::MonoTime due;
  };

  rt::Task<Result<api::PlannedRelease>> fetch(std::string url);

  rt::Clock& clock_;
  std::map<std::string, Poll> polls_;
  rt::BlockingPool pool_{4};
};

}  // namespace mk::controller::upgradeplan
