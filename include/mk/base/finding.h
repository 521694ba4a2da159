#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mk/base/advice_steps.h"

// Something that is wrong until its cause is removed. Components and the rules of `mk doctor` make findings.
namespace mk {

enum class Severity {
  kNote,      // It may be intended, and does not make `mk doctor` fail.
  kWarning,   // An application or a function of mk does not work.
  kCritical,  // Data is at risk, or a machine or the cluster does not work.
};

std::string_view to_string(Severity severity);
std::optional<Severity> parse_severity(std::string_view name);

class FindingReason;  // mk/base/finding_reasons.h

struct Finding {
  struct Reference {
    std::string api_version, kind, resource, ns, name;
    bool operator==(const Reference&) const = default;
  };

  // The severity is that of the reason.
  Finding(std::string subject, const FindingReason& why, std::string text, Advice what_to_do = {});

  // The reason that users see, and that `mk doctor -o json` calls `reason`.
  const std::string& shown_reason() const { return cited_reason.empty() ? reason : cited_reason; }
  std::string summary() const { return shown_reason() + ": " + what; }
  // The namespace of the subject; "" for a machine, the cluster, or an object without a namespace.
  std::string_view ns() const;
  bool operator==(const Finding&) const = default;

  // `about` and `reason` stay the same while the cause lasts, but `what` may contain an age or a count.
  std::string
      about;  // "pod shop/front", "node van-2", "cluster"; a component leaves it empty for its machine
  std::string reason;  // always a row of the table
  Severity severity;
  // Text that a tenant, a node or another program has chosen enters it through quoted_text() or excerpt().
  std::string what;
  Advice advice;
  std::string cited_reason = {};  // what the object's status or event calls it: "ErrImagePull"
  std::string output = {};        // `its log says "..."`: what a container has printed, which may be secret
  std::optional<Reference> object = {};
  std::vector<Reference> alike = {};       // further objects with the same finding
  std::vector<Finding> consequences = {};  // they have no advice
};

// A finding as one reader sees it. Each member is one line of bounded length without control characters.
struct RenderedFinding {
  std::string about;  // "pod shop/front and 2 like it"
  std::string reason, what;
  RenderedAdvice advice;
};
enum class ContainerOutput { kShown, kOmitted };
RenderedFinding render(const Finding& finding, const AdviceReader& reader, ContainerOutput output);

// The first line of a foreign text, without a final full stop, and without its middle if it is too long. It
// has no backquote, so it cannot pass for a command of mk.
std::string excerpt(std::string_view text, std::size_t bytes_max = 300);
// The same between double quotes, which the text cannot close. Use it for whole messages.
std::string quoted_text(std::string_view text);

}  // namespace mk
