#include "destination/line.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <limits>

#include "mk/base/strings.h"

namespace mk::backup {
namespace {

constexpr std::size_t kParentsMax = 32;

void extend_ancestry(Ancestry& out, const std::string& cluster, std::int64_t number) {
  out[cluster] = std::max(out[cluster], number);
}

void add_recorded_ancestry(Ancestry& out, const Listed& backup) {
  for (const auto& [cluster, number] : parse_ancestry(backup.line)) extend_ancestry(out, cluster, number);
  extend_ancestry(out, backup.cluster, backup.number);
}

// Decides about the clusters of which nothing is recorded.
void add_unrecorded(Ancestry& out, std::span<const Listed> all,
                    const std::function<bool(const Listed&)>& is_ancestor) {
  const Ancestry recorded = out;
  for (const Listed& each : all)
    if (!recorded.contains(each.cluster))
      extend_ancestry(out, each.cluster, is_ancestor(each) ? each.number : 0);
}

const Listed* first_of_cluster(const std::string& cluster, std::span<const Listed> all) {
  const Listed* out = nullptr;
  for (const Listed& each : all)
    if (each.cluster == cluster && (out == nullptr || each.number < out->number)) out = &each;
  return out;
}

// A clock may have been wrong, and a restored store may have used a number again.
bool may_precede(const Listed& backup, const Listed& other) {
  return backup.number < other.number || backup.time < other.time;
}

}  // namespace

Ancestry parse_ancestry(std::string_view text) {
  Ancestry out;
  for (const std::string_view part : split(text, '+'))
    if (const auto colon = part.rfind(':'); colon != std::string_view::npos)
      out.emplace(part.substr(0, colon), parse_int(part.substr(colon + 1)).value_or(0));
  return out;
}

// restic would end a tag at a comma.
std::string ancestry_text(const Ancestry& ancestry) {
  std::string out;
  for (const auto& [cluster, number] : ancestry)
    out += fmt::format("{}{}:{}", out.empty() ? "" : "+", cluster, number);
  return out;
}

bool belongs_to(const Listed& backup, const Ancestry& ancestry) {
  const auto found = ancestry.find(backup.cluster);
  return found != ancestry.end() && backup.number <= found->second;
}

Ancestry ancestry_of(const Listed& backup, std::span<const Listed> all) {
  Ancestry out;
  for (const Listed& each : all)
    if (each.cluster == backup.cluster) add_recorded_ancestry(out, each);
  out[backup.cluster] = backup.number;
  const Listed* first = first_of_cluster(backup.cluster, all);
  add_unrecorded(out, all, [&](const Listed& each) {
    return each.line.empty() && may_precede(each, first != nullptr ? *first : backup);
  });
  return out;
}

std::vector<Listed> ends_of_lines(std::span<const Listed> all) {
  std::map<std::string, Listed> newest;
  for (const Listed& each : all)
    if (each.number > newest[each.cluster].number) newest[each.cluster] = each;
  std::vector<Listed> out;
  out.reserve(newest.size());
  for (const auto& [cluster, last] : newest) out.push_back(last);
  for (const auto& each : newest) {
    const Ancestry ancestry = ancestry_of(each.second, all);
    std::erase_if(out,
                  [&](const Listed& end) { return end.cluster != each.first && belongs_to(end, ancestry); });
  }
  std::ranges::sort(out, {}, &Listed::order);
  return out;
}

Line Line::continued(const std::vector<std::string>& former, const std::string& server,
                     std::int64_t last_number, const std::string& now) const {
  Line out = *this;
  Ancestry known = parse_ancestry(ancestors);
  extend_ancestry(known, cluster, last_number);
  out.ancestors = ancestry_text(known);
  out.parents.push_back({cluster, now, {}, std::ranges::count(former, cluster) > 0 ? server : ""});
  // The snapshot may be from before earlier restores on this machine.
  for (const std::string& each : former)
    if (std::ranges::count(out.parents, each, &Parent::cluster) == 0)
      out.parents.push_back({each, now, {}, server});
  while (out.parents.size() > kParentsMax) out.parents.erase(out.parents.begin());
  return out;
}

Ancestry Line::in(std::span<const Listed> backups) const {
  Ancestry out = parse_ancestry(ancestors);
  std::vector<Parent> open = parents;
  std::erase_if(open, [backups](const Parent& parent) {
    return std::ranges::find_first_of(backups, parent.read, {}, &Listed::snapshot) != backups.end();
  });
  for (const Listed& each : backups) {
    const auto has_made_it = [&each](const Parent& parent) {
      const bool was_made_here = !parent.server.empty() && each.server == parent.server;
      return parent.cluster == each.cluster && (was_made_here || each.time <= parent.until);
    };
    if (each.cluster == cluster || std::ranges::any_of(open, has_made_it)) add_recorded_ancestry(out, each);
  }
  out[cluster] = std::numeric_limits<std::int64_t>::max();
  const Listed* first = first_of_cluster(cluster, backups);
  add_unrecorded(out, backups, [&](const Listed& each) {
    // A line that a backup has recorded counts only if this cluster knows nothing of its own origin.
    if (!each.line.empty() && (!parents.empty() || parse_ancestry(each.line).contains(cluster))) return false;
    return first != nullptr ? may_precede(each, *first) : each.time <= began;
  });
  return out;
}

// The later backups of the chosen one's line stay the site's own, unless several lines continue it.
Line line_from(const Listed& chosen, std::span<const Listed> all, std::vector<std::string> read,
               const std::string& now) {
  std::vector<Listed> ends = ends_of_lines(all);
  std::erase_if(ends, [&](const Listed& end) { return !belongs_to(chosen, ancestry_of(end, all)); });
  if (ends.size() != 1)
    return {"", now, ancestry_text(ancestry_of(chosen, all)), {{chosen.cluster, chosen.time}}};
  return {
      "", now, ancestry_text(ancestry_of(ends.front(), all)), {{ends.front().cluster, now, std::move(read)}}};
}

}  // namespace mk::backup
