#pragma once

#include <map>

#include "mk/doctor/cluster.h"

namespace mk::doctor {

// An earlier finding that would explain a later one.
struct Suspect {
  std::string subject;
  std::string reason = {};  // "": any finding about the subject
};
using Suspects = std::vector<Suspect>;

// Arranges findings below their causes. Causes must be added first.
class Report {
 public:
  using Subjects = std::vector<std::string>;

  explicit Report(const Cluster& cluster) : cluster_(cluster) {}

  // Adds a consequence of the first suspect that was reported, or else a cause. The finding is also true of
  // the subjects in `alike`.
  void add(Finding finding, const Suspects& suspects = {}, const Subjects& alike = {});
  // Adds a cause, even if an earlier one has the same advice.
  void add_alone(Finding finding);
  // Adds nothing and returns false if no suspect was reported.
  bool add_consequence(Finding finding, const Suspects& suspects, const Subjects& alike = {});
  bool mentions(const std::string& subject) const { return places_.contains({subject, ""}); }

  // The notes come last.
  std::vector<Finding> finish() &&;

 private:
  void enter(Finding& finding, const Subjects& alike, std::size_t cause);

  const Cluster& cluster_;
  std::vector<Finding> causes_;
  // The cause that each subject stands with, by subject and reason, and by subject and "".
  std::map<std::pair<std::string, std::string>, std::size_t> places_;
  std::map<std::string, std::size_t> changes_;  // the causes whose advice changes an object, by its command
};

}  // namespace mk::doctor
