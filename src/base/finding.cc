#include "mk/base/finding.h"

#include <algorithm>
#include <array>

#include "mk/base/finding_reasons.h"
#include "mk/base/terminal_text.h"
#include "mk/base/utf8.h"

namespace mk {
namespace {

constexpr std::array<std::string_view, 3> kSeverityNames = {"note", "warning", "critical"};

// A second line would look like another finding, or like a command.
std::string on_one_line(std::string_view text) {
  constexpr std::size_t kLongest = 4096;
  std::string out(utf8_head(text, kLongest));
  std::ranges::replace_if(
      out, [](unsigned char c) { return c < ' '; }, ' ');
  return terminal_text(out);
}

}  // namespace

std::string_view to_string(Severity severity) {
  return kSeverityNames.at(static_cast<std::size_t>(severity));
}

std::optional<Severity> parse_severity(std::string_view name) {
  const auto* found = std::ranges::find(kSeverityNames, name);
  if (found == kSeverityNames.end()) return std::nullopt;
  return static_cast<Severity>(found - kSeverityNames.begin());
}

std::optional<FindingReason> FindingReason::find(std::string_view name) {
  const auto* found = std::ranges::find(kFindingReasons, name, &FindingReasonRow::name);
  if (found == std::end(kFindingReasons)) return std::nullopt;
  return FindingReason(*found);
}

Finding::Finding(std::string subject, const FindingReason& why, std::string text, Advice what_to_do)
    : about(std::move(subject)),
      reason(why.name()),
      severity(why.severity()),
      what(std::move(text)),
      advice(std::move(what_to_do)) {}

Finding finding_with_reported_reason(std::string subject, std::string_view reported,
                                     const FindingReason& fallback, std::string text, Advice advice) {
  const auto known = FindingReason::find(reported);
  Finding out(std::move(subject), known.value_or(fallback), std::move(text), std::move(advice));
  if (!known) out.cited_reason = excerpt(reported);
  return out;
}

std::string_view Finding::ns() const {
  const std::string_view subject = about, name = subject.substr(subject.rfind(' ') + 1);
  if (subject.starts_with("namespace ")) return name;
  const std::size_t slash = name.find('/');
  return slash == std::string_view::npos ? "" : name.substr(0, slash);
}

RenderedFinding render(const Finding& finding, const AdviceReader& reader, ContainerOutput output) {
  std::string about = finding.about;
  if (!finding.alike.empty()) about += " and " + std::to_string(finding.alike.size()) + " like it";
  AdviceReader of_subject = reader;
  of_subject.start_method = finding.advice.start_method.value_or(reader.start_method);
  std::string what = render_commands_in(finding.what, of_subject);
  if (output == ContainerOutput::kShown && !finding.output.empty()) what += "; " + finding.output;
  RenderedAdvice advice = render(finding.advice, reader);
  advice.comment = on_one_line(advice.comment);
  // A command is never shortened, because its beginning alone could do harm.
  if (std::ranges::any_of(advice.command, [](unsigned char c) { return c < ' '; })) advice.command.clear();
  return {on_one_line(about), on_one_line(finding.shown_reason()), on_one_line(what), std::move(advice)};
}

std::string excerpt(std::string_view text, std::size_t bytes_max) {
  text = text.substr(0, text.find('\n'));
  while (text.ends_with('.') || text.ends_with(' ')) text.remove_suffix(1);
  std::string out(utf8_head(text, text.size() <= bytes_max ? bytes_max : 2 * bytes_max / 3));
  // An error often ends with its cause.
  if (text.size() > bytes_max) out.append(" ... ").append(utf8_tail(text, bytes_max / 3));
  std::ranges::replace(out, '`', '\'');
  return on_one_line(out);
}

std::string quoted_text(std::string_view text) {
  std::string out = excerpt(text);
  std::ranges::replace(out, '"', '\'');
  return '"' + out + '"';
}

}  // namespace mk
