#pragma once

#include <array>
#include <string>
#include <string_view>

namespace mk::backup {

// A volume that has no entry in a backup.
struct Omission {
  enum class Kind {
    kNotIncluded,  // It is neither included nor opted out, which is a finding.
    kOptedOut,
    kEmpty,
  };
  Kind kind = Kind::kNotIncluded;
  std::string volume = {}, uid = {}, ns = {}, claim = {};
  std::string reason = {};
  std::string command = {};  // that includes or excludes the volume

  std::string owner() const { return uid + " " + ns + "/" + claim; }  // as of an Entry
  std::string subject() const {
    return claim.empty() ? "volume " + volume : "volume claim " + ns + "/" + claim;
  }

  friend constexpr std::array<std::string_view, 3> names_of(Kind /*kind*/) {
    return {"NotIncluded", "OptedOut", "Empty"};
  }
  static void fields(auto&& field) {
    field("kind", &Omission::kind);
    field("volume", &Omission::volume);
    field("uid", &Omission::uid);
    field("namespace", &Omission::ns);
    field("claim", &Omission::claim);
    field("reason", &Omission::reason);
    field("command", &Omission::command);
  }
};

// A place that is no volume, and that a backup lacks although it has not opted out.
struct UnsavedPlace {
  std::string subject = {}, reason = {};
  std::string command = {}, condition = {};    // the advice
  std::string opt_out = {};                    // a command, if the advice is another
  std::string ns = {}, claim = {}, node = {};  // each is empty if it does not apply

  static void fields(auto&& field) {
    field("subject", &UnsavedPlace::subject);
    field("reason", &UnsavedPlace::reason);
    field("command", &UnsavedPlace::command);
    field("condition", &UnsavedPlace::condition);
    field("optOut", &UnsavedPlace::opt_out);
    field("namespace", &UnsavedPlace::ns);
    field("claim", &UnsavedPlace::claim);
    field("node", &UnsavedPlace::node);
  }
};

}  // namespace mk::backup
