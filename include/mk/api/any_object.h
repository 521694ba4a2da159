#pragma once

#include "mk/api/editors/metav1.h"

namespace mk::api {

// The view of an object of any kind, also of a custom resource.
class AnyObject : public View {
 public:
  using View::View;
  AnyObject(const Object& object MK_INSIDE) : View(Value(object.index())) {}
  AnyObject(const Object&&) = delete;

  metav1::ObjectMeta metadata() const { return metav1::ObjectMeta(find_member("metadata")); }
  View spec() const { return View(find_member("spec")); }
  View status() const { return View(find_member("status")); }
};

template <>
class Editor<AnyObject> : public ObjectEditor<AnyObject> {
 public:
  using ObjectEditor::ObjectEditor;
  Editor<metav1::ObjectMeta> metadata() const {
    return Editor<metav1::ObjectMeta>(edit().member("metadata"));
  }
};

inline metav1::ObjectMeta metadata_of(const Object& object MK_INSIDE) {
  return AnyObject(object).metadata();
}

// The order of members does not matter.
inline bool same_content(const Object& one, const Object& other) {
  return Value(one.index()) == Value(other.index());
}

// A copy of the object, which `change` has edited.
template <class T, class Change>
Object edited(T object, Change change) {
  Draft<T> draft(object);
  change(draft);
  return draft.finish();
}

// For a count that Kubernetes omits when it is zero.
inline void set_unless_zero(Editor<std::int64_t> field, std::int64_t count) {
  if (count == 0) return field.erase();
  field.set(count);
}

inline void set_unless_empty(Editor<std::string_view> field, std::string_view text) {
  if (text.empty()) return field.erase();
  field.set(text);
}

// Erases the elements that `unwanted` is true for, and the list itself if none is left. True if it erased
// any.
template <class T, class Unwanted>
bool erase_elements(Editor<List<T>> list, Unwanted unwanted) {
  bool erased = false, kept = false;
  list.for_each([&](T element, Editor<T> editor) {
    const bool goes = unwanted(element);
    if (goes) editor.erase();
    (goes ? erased : kept) = true;
  });
  if (erased && !kept) list.erase();
  return erased;
}

}  // namespace mk::api
