#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "mk/history/entry.h"

// What nodes tell a server of their records, and what the server tells a reader.
namespace mk::history {

inline constexpr char kHistoryPath[] = "/mk/v1/history";  // ?namespace=NAME asks for one namespace

struct Report {
  Entries items = {};
  std::vector<std::string> unchecked = {};  // what could not be read, each with its cause
  bool hides_output = false;                // the reader may not read logs

  static void fields(auto&& field) {
    field("items", &Report::items, api::record::Form::kAlways);
    field("unchecked", &Report::unchecked);
    field("outputHidden", &Report::hides_output);
  }
};

// What a reader may see.
struct Reader {
  std::string ns = {};  // "": all namespaces
  // For a reader of only that namespace: the uids of its pods and their controllers. Any other entry may be
  // of another namespace of the same name, which no clock can rule out.
  std::optional<std::set<std::string, std::less<>>> owners = {};
  bool may_read_logs = false, may_read_machines = false;
};

// The entries of a node's answer that the reader may see. They are bounded, and speak only for that node.
Result<Entries> entries_for(const Reader& reader, const std::string& node, std::string_view answer);

}  // namespace mk::history
