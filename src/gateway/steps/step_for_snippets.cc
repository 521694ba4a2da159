// Runs a snippet of nginx's configuration in the order of nginx's phases.
#include <re2/re2.h>

#include <algorithm>
#include <array>

#include "mk/base/strings.h"
#include "mk/base/utf8.h"
#include "steps/snippet.h"
#include "table/normalize.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kRewrittenMax = 64 << 10;

// nullopt: the pattern does not match. What the client sent is never read as a variable.
std::optional<std::string> rewritten_target(const SnippetAction& rewrite, const Flow& flow) {
  const std::string_view path = flow.request.path();
  std::array<re2::StringPiece, 10> groups;
  const int count = std::min(rewrite.pattern->NumberOfCapturingGroups() + 1, static_cast<int>(groups.size()));
  if (!may_match(*rewrite.pattern, path) ||
      !rewrite.pattern->Match({path.data(), path.size()}, 0, path.size(), re2::RE2::UNANCHORED, groups.data(),
                              count))
    return std::nullopt;
  std::string_view text = rewrite.text;
  const bool drops_query = text.ends_with('?');
  if (drops_query) text.remove_suffix(1);
  std::string out;
  std::size_t begin = 0;
  for (std::size_t at = 0; at + 1 < text.size() && out.size() < kRewrittenMax; ++at) {
    if (text[at] != '$' || text[at + 1] < '0' || text[at + 1] > '9') continue;
    const re2::StringPiece group = groups.at(static_cast<std::size_t>(text[at + 1] - '0'));
    out += expand_variables(text.substr(begin, at - begin), &flow).value();
    out.append(group.begin(), group.end());
    begin = at + 2;
  }
  if (out.size() < kRewrittenMax) out += expand_variables(text.substr(begin), &flow).value();
  if (!drops_query && !flow.request.query().empty())
    out.append(out.find('?') == std::string::npos ? "?" : "&").append(flow.request.query());
  return out;
}

net::Response snippet_response(const SnippetAction& action, const SnippetBlock& block, const Flow& flow) {
  std::vector<std::string> lines;
  for (const std::string_view line : split(action.text, '\n'))
    lines.push_back(expand_variables(line, &flow).value());
  std::string text = join(lines, "\n");
  if (action.status / 100 == 3 && !text.empty()) return redirect_response(action.status, std::move(text));
  return {action.status, block.content_type, std::move(text)};
}

class SnippetStep {
 public:
  SnippetStep(Snippet snippet, bool only_denies) : snippet_(std::move(snippet)), only_denies_(only_denies) {}

  Verdict run(Flow& flow) const {
    change_response(snippet_.block, flow);
    if (Verdict verdict = run_actions(snippet_.block, flow)) return verdict;
    // A location also takes the spellings that a lenient backend reads as its path.
    const std::string_view path = flow.request.path();
    for (const std::string& spelling : {url_decode(path, false).value_or(""), resolved_path(path)}) {
      const SnippetLocation* location = snippet_.find_location(to_valid_utf8(spelling));
      if (location == nullptr) continue;
      change_response(location->block, flow);
      if (Verdict verdict = run_actions(location->block, flow)) return verdict;
      if (Verdict verdict = check_access(location->block, flow)) return verdict;
      if (!only_denies_) return plain_response(404, "404 page not found");  // it has no backend
    }
    return check_access(snippet_.block, flow);
  }

 private:
  Verdict run_actions(const SnippetBlock& block, Flow& flow) const {
    for (const SnippetAction& action : block.actions) {
      if (only_denies_ && action.status < 400) continue;
      if (!action.pattern) return snippet_response(action, block, flow);
      auto target = rewritten_target(action, flow);
      if (!target) continue;
      if (target->size() >= kRewrittenMax) return plain_response(414, "URI Too Long");
      if (action.status != 0) return redirect_response(action.status, std::move(*target));
      flow.request.target = std::move(*target);
      if (Verdict refused = set_path(flow, std::string(flow.request.path()))) return refused;
      if (action.is_last) break;
    }
    return std::nullopt;
  }

  static Verdict check_access(const SnippetBlock& block, const Flow& flow) {
    const auto rule = std::ranges::find_if(block.access, [&flow](const SnippetAccessRule& each) {
      return each.clients.empty() || net::is_in_ranges(flow.client, each.clients);
    });
    if (rule == block.access.end() || rule->allows) return std::nullopt;
    return plain_response(403, "Forbidden");
  }

  void change_response(const SnippetBlock& block, Flow& flow) const {
    if (only_denies_) return;
    flow.response_changes.emplace_back([&block, &flow](net::Headers& headers) {
      for (const std::string& name : block.hidden_headers) headers.remove(name);
      set_snippet_headers(block.set_headers, flow, headers);
      for (const SnippetHeader& each : block.added_headers)
        if (std::string value = expand_variables(each.value, &flow).value(); !value.empty())
          headers.add(each.name, std::move(value));
    });
  }

  const Snippet snippet_;
  const bool only_denies_;
};

Result<Snippet> snippet_in(const spec::Snippet& given) {
  return Snippet::parse(given.text,
                        given.is_of_server ? Snippet::Context::kServer : Snippet::Context::kLocation,
                        given.is_only_route);
}

}  // namespace

Result<Step> make_step(const spec::Snippet& given) {
  MK_ASSIGN(Snippet snippet, snippet_in(given));
  const auto step = std::make_shared<const SnippetStep>(std::move(snippet), given.only_denies);
  return Step{[step](Flow& flow) { return step->run(flow); }};
}

Result<Step> make_step(const spec::SnippetRequestHeaders& given) {
  MK_ASSIGN(Snippet snippet, snippet_in(given.snippet));
  return Step{[headers = std::move(snippet.block.request_headers)](Flow& flow) -> Verdict {
    set_snippet_headers(headers, flow, flow.request.headers);
    return std::nullopt;
  }};
}

}  // namespace mk::gateway
