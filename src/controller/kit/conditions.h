#pragma once

#include <optional>
#include <string>

#include "mk/api/any_object.h"
#include "mk/rt/clock.h"

// The conditions in the status of any kind.
namespace mk::controller {

struct Condition {
  Condition(std::string type_, std::string status_, std::string reason_, std::string message_)
      : type(std::move(type_)),
        status(std::move(status_)),
        reason(std::move(reason_)),
        message(std::move(message_)) {}
  std::string type, status, reason, message;
};

namespace condition_fields {

// The type of a condition is a plain string in some kinds, and has constants in others.
inline std::string_view read(std::string_view text) {
  return text;
}
template <class Constants>
std::string_view read(api::Enum<Constants> value) {
  return value.text();
}
inline void write(api::Editor<std::string_view> field, std::string_view text) {
  field.set(text);
}
template <class Constants>
void write(api::Editor<api::Enum<Constants>> field, std::string_view text) {
  field.set_text(text);
}

}  // namespace condition_fields

// For a type that has no constant. The result is absent if there is no such condition.
template <class C>
C condition_named(api::List<C> conditions, std::string_view type) {
  return conditions.find_if([type](C each) { return condition_fields::read(each.type()) == type; });
}

template <class C>
bool holds(C condition) {
  return condition_fields::read(condition.status()) == "True";
}

// Changes the condition of this type, or appends it. lastTransitionTime changes only with the status. Returns
// the condition's editor, or nullopt if it is unchanged. One draft may set each type only once.
template <class C>
std::optional<api::Editor<C>> set_condition(api::Editor<api::List<C>> conditions, const Condition& wanted,
                                            rt::WallTime now) {
  using condition_fields::read, condition_fields::write;
  C present;
  std::optional<api::Editor<C>> editor;
  conditions.for_each([&](C each, api::Editor<C> its_editor) {
    if (editor || read(each.type()) != wanted.type) return;
    present = each;
    editor = its_editor;
  });
  const bool same_status = present && read(present.status()) == wanted.status;
  if (same_status && present.reason() == wanted.reason && present.message() == wanted.message)
    return std::nullopt;
  if (!editor) editor = conditions.append();
  write(editor->type(), wanted.type);
  write(editor->status(), wanted.status);
  if (!same_status || present.last_transition_time().empty())
    editor->last_transition_time().set(rt::format_time(now));
  if (present || !wanted.reason.empty()) editor->reason().set(wanted.reason);
  if (present || !wanted.message.empty()) editor->message().set(wanted.message);
  return editor;
}

template <class C>
void remove_condition(api::Editor<api::List<C>> conditions, std::string_view type) {
  api::erase_elements(conditions, [type](C each) { return condition_fields::read(each.type()) == type; });
}

// A copy of an object of any kind, also of a custom resource, with this condition in its status.
api::Object with_condition(const api::Object& object, const Condition& condition, rt::WallTime now);

}  // namespace mk::controller
