#include "status_screen.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <ranges>

#include "backup_job.h"
#include "backup_stream.h"
#include "mk/api/table.h"
#include "mk/base/strings.h"
#include "mk/base/terminal_text.h"
#include "mk/doctor/verdicts.h"

namespace mk::cmd {
namespace {

using Cells = std::vector<std::string>;

std::string cell(const api::Json& item, std::string_view name) {
  return std::string(api::str(item, name));
}

Cells server_cells(const api::Json& server) {
  Cells wrong =
      api::flag(server, "reachable") ? api::strings(server, "problems") : Cells{"it is unreachable"};
  if (api::flag(server, "differs") || !api::list(server, "otherFlags").empty())
    wrong.emplace_back("it differs from the other servers; see `mk members`");
  const bool is_witness = api::flag(server, "witness");
  return {cell(server, is_witness ? "peerAddress" : "apiAddress"),
          is_witness ? "witness" : cell(server, "role"), wrong.empty() ? "healthy" : join(wrong, "; ")};
}

// Inodes are named once they are nearly used up. The share is that of `df -i`.
std::string inode_fullness(std::int64_t all, std::int64_t free) {
  constexpr double kShownFrom = 80;
  const double used =
      all > 0 ? std::ceil(100 * (1 - static_cast<double>(free) / static_cast<double>(all))) : 0;
  return used < kShownFrom ? "" : fmt::format(", and {:.0f} % of its inodes are used", used);
}

Cells node_cells(const api::Json& node) {
  constexpr double kGiB = 1 << 30;
  const auto available = static_cast<double>(api::num(node, "disk.availableBytes"));
  return {
      cell(node, "name"), cell(node, "state"), cell(node, "version"),
      api::num(node, "disk.capacityBytes") == 0
          ? "disk unknown"
          : fmt::format("disk {} % full, {:.1f} GiB free{}", api::num(node, "disk.percent"), available / kGiB,
                        inode_fullness(api::num(node, "disk.inodes"), api::num(node, "disk.freeInodes")))};
}

std::string data_cell(const api::Json& application, rt::WallTime now) {
  const std::string_view state = api::str(application, "data.state");
  const auto time = rt::parse_time(api::str(application, "data.time"));
  if (state == "Saved" && time)
    return "data saved " + api::human_duration((now - *time) / std::chrono::seconds(1)) + " ago";
  if (state == "NotSaved") return "data NOT saved: " + cell(application, "data.place");
  return state == "OptedOut" ? "data opted out of backups" : state == "Unknown" ? "backup unknown" : "";
}

std::string image_cell(const api::Json& application) {
  constexpr std::size_t kDigestShown = sizeof("@sha256:0123456789ab") - 1;
  const Cells images = api::strings(application, "images");
  if (images.empty()) return "";
  const std::string& first = images.front();
  return first.substr(0, std::min(first.find('@'), first.size()) + kDigestShown) +
         (images.size() > 1 ? fmt::format(" and {} more", images.size() - 1) : "");
}

std::string restarts_cell(const api::Json& application, rt::WallTime now) {
  const auto last = rt::parse_time(api::str(application, "lastRestart"));
  if (!last || now - *last > std::chrono::days(7)) return "";
  const std::int64_t count = api::num(application, "restarts");
  return fmt::format("{} {} {} ago", count, count == 1 ? "restart," : "restarts, the last",
                     api::human_duration((now - *last) / std::chrono::seconds(1)));
}

std::string addresses_cell(const api::Json& application) {
  constexpr std::size_t kShown = 4;
  Cells addresses = api::strings(application, "addresses");
  const std::size_t all = addresses.size();
  addresses.resize(std::min(all, kShown));
  return join(addresses, ", ") + (all > kShown ? fmt::format(" and {} more", all - kShown) : "");
}

Cells application_cells(const api::Json& each, rt::WallTime now) {
  return {cell(each, "namespace") + "/" + cell(each, "name"),
          cell(each, "state"),
          fmt::format("{}/{}", api::num(each, "ready"), api::num(each, "wanted")),
          image_cell(each),
          addresses_cell(each),
          data_cell(each, now),
          restarts_cell(each, now)};
}

Cells backup_cells(const api::Json& each, rt::WallTime now) {
  std::string last =
      api::flag(each, "madeElsewhere") ? "last backup made by another server" : "no backup yet";
  if (const auto time = rt::parse_time(api::str(each, "time")))
    last = "last backup " + api::human_duration((now - *time) / std::chrono::seconds(1)) + " ago";
  return {cell(each, "destination"), last + (api::flag(each, "failing") ? "; it has a problem" : "")};
}

Cells manifest_cells(const api::Json& set) {
  Cells words = api::strings(set, "notes");
  words.insert(words.begin(), cell(set, "state"));
  if (const std::size_t others = api::list(set, "otherFiles").size(); others > 0)
    words.push_back(fmt::format("files that are no manifests: {}", others));
  return {cell(set, "origin"), cell(set, "revision"), join(words, "; ")};
}

Cells receiver_cells(const api::Json& each) {
  return {cell(each, "name"), api::str(each, "error").empty() ? "" : "cannot send: " + cell(each, "error")};
}

// A title with its rows in aligned columns, or with the reason why there are none.
template <class Items, class CellsOf>
std::string status_section(std::string_view title, std::string_view unknown, const Items& items,
                           CellsOf cells_of, std::string_view none) {
  constexpr std::size_t kRowsMax = 15;
  if (!unknown.empty())
    return fmt::format("{:<14}unknown: {}\n", title, replace_all(std::string(unknown), "\n", " "));
  if (items.empty()) return fmt::format("{:<14}{}\n", title, none);
  std::vector<Cells> rows;
  std::map<std::size_t, std::size_t> widths;
  for (const auto& each : std::views::take(items, kRowsMax))
    for (std::size_t column = 0; const std::string& text : rows.emplace_back(cells_of(each))) {
      widths[column] = std::max(widths[column], text.size());
      ++column;
    }
  std::string out;
  for (const Cells& row : rows) {
    std::string line;
    for (std::size_t column = 0; column < row.size(); ++column)
      line += fmt::format("{:<{}}  ", replace_all(row[column], "\n", " "), widths[column]);
    out += fmt::format("{:<14}{}\n", out.empty() ? title : "", trim(line));
  }
  if (items.size() > kRowsMax)
    out += fmt::format("{:<14}and {} more, which -o json lists\n", "", items.size() - kRowsMax);
  return out;
}

std::string freeing_cell(const kubelet::PartUse& use) {
  using enum kubelet::DiskPart;
  if (use.part == kLogs && use.freeable > 0)
    return fmt::format("mk frees {} of ended pods when the disk is short", size_text(use.freeable));
  if (use.command.empty()) return "";
  return fmt::format("`{}`{} frees up to {}{}", use.command, use.part == kImages ? " on this node" : "",
                     size_text(use.freeable), use.part == kPushedImages ? " a day later" : "");
}

std::vector<Cells> disk_rows(const kubelet::DiskUsage& disk) {
  const auto sized = [](std::int64_t bytes) { return fmt::format("{:>8}", size_text(bytes)); };
  std::vector<Cells> out;
  std::int64_t others = std::max<std::int64_t>(disk.used, 0);
  for (const kubelet::PartUse& each : disk.parts) {
    out.push_back({std::string(api::record::name_of(each.part)), sized(each.bytes), freeing_cell(each)});
    others -= std::clamp<std::int64_t>(each.bytes, 0, others);
  }
  out.push_back({"other files", sized(others)});
  return out;
}

}  // namespace

std::string disk_screen(const kubelet::DiskReport& report) {
  constexpr std::size_t kTextMax = 512;
  const auto brief = [](const std::string& text) { return one_line(text.substr(0, kTextMax)); };
  std::string out =
      report.error.empty() ? "" : fmt::format("{:<13} unknown: {}\n", report.node, brief(report.error));
  for (const kubelet::DiskUsage& disk : report.disks) {
    out +=
        fmt::format("{:<13} the disk of {} is {} % full: {} used, {} free{}\n", report.node, brief(disk.path),
                    doctor::percent_full(disk.used, disk.available), size_text(disk.used),
                    size_text(disk.available), inode_fullness(disk.inodes, disk.free_inodes));
    out += status_section("", "", disk_rows(disk), std::identity(), "");
  }
  return terminal_text(out);
}

std::string status_screen(const api::Json& status, rt::WallTime now) {
  const auto section = [&status](std::string_view title, std::string_view path, auto cells_of,
                                 std::string_view none = "none") {
    const std::string_view part = path.substr(0, path.find('.'));
    return status_section(title, api::str(status, fmt::format("unknown.{}", part)), api::list(status, path),
                          cells_of, none);
  };
  std::string out =
      fmt::format("{:<14}{} at {}\n", "Version", api::str(status, "version.gitVersion", "unknown"),
                  api::str(status, "server"));
  const auto line = [&out](std::string_view title, const std::string& text) {
    out += fmt::format("{:<14}{}\n", title, text);
  };
  out += section("Servers", "servers", server_cells) + section("Nodes", "nodes", node_cells) +
         section("Applications", "applications",
                 [now](const api::Json& each) { return application_cells(each, now); });
  if (!api::list(status, "applications").empty() && !cell(status, "unknown.addresses").empty())
    line("", "their addresses are unknown: " + cell(status, "unknown.addresses"));
  if (const std::string ns = cell(status, "onlyNamespace"); !ns.empty())
    line("", "only of namespace " + ns + ", because you may not read all namespaces");
  if (!api::list(status, "manifests.items").empty())
    out += section("Manifests", "manifests.items", manifest_cells);
  out += section(
      "Backups", "backups.items", [now](const api::Json& each) { return backup_cells(each, now); },
      "off; the setting backup-destination turns them on");
  out +=
      section("Alerts", "alerts.receivers", receiver_cells, "off; the setting alert-receiver turns them on");
  if (const std::size_t silences = api::list(status, "alerts.silences").size(); silences > 0)
    line("", fmt::format("silences in force: {}; `mk alert list` shows them", silences));
  const std::int64_t problems = api::num(status, "problems");
  line("Problems", problems == 0
                       ? "none found"
                       : fmt::format("{}; `mk doctor` explains {}", problems, problems == 1 ? "it" : "them"));
  if (const Cells unread = api::strings(status, "unread"); !unread.empty()) {
    constexpr std::size_t kNamed = 6;
    const auto named = std::views::take(unread, kNamed);
    line("Not checked",
         fmt::format("{}{} (you lack read permission)", join(Cells(named.begin(), named.end()), ", "),
                     unread.size() > kNamed ? fmt::format(" and {} more", unread.size() - kNamed) : ""));
  }
  for (const std::string& each : api::strings(status, "unchecked")) line("Not checked", each);
  return terminal_text(out);
}

}  // namespace mk::cmd
