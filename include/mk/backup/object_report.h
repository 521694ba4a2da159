#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "mk/api/resource.h"

namespace mk::backup {

// The job that restores a namespace with its objects. It takes an ObjectRequest.
inline constexpr char kRestoreObjectsVerb[] = "restore-namespace";
// The stored plans of those jobs. Each has the name of the namespace that gets the objects.
inline const api::Gvr kNamespaceRestores{"storage.mk.io", "v1", "namespacerestores"};

struct ObjectRequest {
  std::string ns = {}, to_ns = {};
  std::int64_t number = 0;  // of a backup
  std::string until = {};   // RFC 3339 in UTC
  bool skips_checks = false;
  std::vector<std::string> objects = {};  // as KIND/NAME; without any, all are wanted
  std::string plan = {};                  // ObjectReport::plan, which the owner has read
  bool activates = false;                 // A copy is not inert.

  std::string target() const { return to_ns.empty() ? ns : to_ns; }
  bool is_copy() const { return target() != ns; }

  static void fields(auto&& field) {
    field("namespace", &ObjectRequest::ns);
    field("toNamespace", &ObjectRequest::to_ns);
    field("number", &ObjectRequest::number);
    field("until", &ObjectRequest::until);
    field("skipChecks", &ObjectRequest::skips_checks);
    field("objects", &ObjectRequest::objects);
    field("plan", &ObjectRequest::plan);
    field("activate", &ObjectRequest::activates);
  }
};

inline constexpr char kObjectRestored[] = "restored", kObjectSkipped[] = "skipped",
                      kObjectMissing[] = "missing";

struct ObjectOutcome {
  std::string resource = {}, name = {}, result = {}, why = {};
  bool starts = false;  // It is a workload that begins to run.

  static void fields(auto&& field) {
    field("resource", &ObjectOutcome::resource);
    field("name", &ObjectOutcome::name);
    field("result", &ObjectOutcome::result);
    field("why", &ObjectOutcome::why);
    field("starts", &ObjectOutcome::starts);
  }
};

// An application or a claim that the namespace lacks, and that only another backup has.
struct Elsewhere {
  std::string resource = {}, name = {};
  std::int64_t number = 0;

  static void fields(auto&& field) {
    field("resource", &Elsewhere::resource);
    field("name", &Elsewhere::name);
    field("number", &Elsewhere::number);
  }
};

// The result of that job. The counts include the outcomes that a long list leaves out.
struct ObjectReport {
  std::int64_t number = 0;
  std::string time = {};
  std::int64_t restored = 0, skipped = 0, missing = 0;
  bool is_inconsistent = false;  // the data of a restored claim
  std::vector<ObjectOutcome> items = {};
  std::string plan =
      {};  // It names the objects that wait for the owner's consent, and is empty if none does.
  std::vector<Elsewhere> elsewhere = {};
  bool is_inert = false;   // The namespace is an inert copy.
  bool continues = false;  // The server restores the rest when the data has arrived.

  static void fields(auto&& field) {
    field("number", &ObjectReport::number);
    field("time", &ObjectReport::time);
    field("restored", &ObjectReport::restored);
    field("skipped", &ObjectReport::skipped);
    field("missing", &ObjectReport::missing);
    field("inconsistent", &ObjectReport::is_inconsistent);
    field("items", &ObjectReport::items);
    field("plan", &ObjectReport::plan);
    field("elsewhere", &ObjectReport::elsewhere);
    field("inert", &ObjectReport::is_inert);
    field("continues", &ObjectReport::continues);
  }
};

}  // namespace mk::backup
