#pragma once

#include <optional>
#include <string>

#include "mk/client/client.h"
#include "mk/client/event_recorder.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"
#include "mk/rt/group.h"

namespace mk::upgrade {

// Brings this machine to another release when its Node names a Plan (mk/api/upgrade_plan.h): gets and checks
// the release's files, then leaves the work to its install script, which outlives mk and puts the earlier
// release back if the node does not become Ready.
class NodeUpgrade {
 public:
  // `folder`: for the files, removed when all is done.
  NodeUpgrade(rt::Executor executor, rt::Clock& clock, rt::BlockingPool& pool, client::Client& client,
              std::string folder);

  void see(const api::Object& node);
  rt::Task<> stop() { return tasks_.stop(); }

 private:
  rt::Task<> follow();
  rt::Task<> confirm();
  rt::Task<> follow_plan(std::string name);
  void warn(const api::Object& plan, std::string reason, std::string message);
  bool refuses(const api::Object& node, const api::Object& plan);
  rt::Task<Result<void>> upgrade(const api::Object& node, const api::Object& plan);
  rt::Task<Result<void>> fetch(const api::Object& plan);
  rt::Task<std::string> result(rt::Duration patience);
  rt::Task<Result<void>> report(const std::string& plan_id, const std::string& why);
  rt::Task<Result<void>> annotate(const char* key, api::Json value);

  rt::Clock& clock_;
  rt::BlockingPool& pool_;
  client::Client& client_;
  const std::string folder_;
  api::Object node_;  // as last seen
  bool busy_ = false, news_ = false, clean_ = false, confirmed_ = false;
  std::string refused_;     // the last refusal that was recorded
  std::string downloaded_;  // the id of the plan whose release this process has verified in the folder
  rt::Group tasks_;
  std::optional<client::EventRecorder> events_;
};

}  // namespace mk::upgrade
