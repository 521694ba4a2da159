#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "mk/api/view.h"

// The parts of the generated editors (mk/api/editors/corev1.h and its siblings; src/api/README.md).
//
//   api::Draft<corev1::Pod> draft(pod);
//   draft.status().phase().set(corev1::PodPhase::kRunning);
//   const api::Object changed = draft.finish();
namespace mk::api {

// The pending changes of one value. Only the values on the way to a change have one, and all other text is
// copied as it is, so unknown fields survive.
class Edit {
 public:
  explicit Edit(Value base = {}) : base_(base) {}

  // Neither creates anything: an absent object appears when something in it is set.
  Edit& member(std::string_view key);
  std::vector<std::unique_ptr<Edit>>& elements();
  Value base() const { return base_; }

  // These discard the changes below this value, which invalidates their editors.
  void assign(Value value);  // which must outlive the draft; an absent one erases
  void assign_json(std::string json);
  void create_object();  // unless there is one

  bool exists() const;
  void append_json(std::string& out) const;

 private:
  void append_members(std::string& out) const;
  void append_elements(std::string& out) const;

  Value base_;
  std::string json_;  // not empty: it replaces the base
  std::map<std::string, std::unique_ptr<Edit>, std::less<>> members_;
  std::vector<std::unique_ptr<Edit>> elements_;
  bool has_elements_ = false;  // they replace the base's
};

class AnyEditor {
 public:
  explicit AnyEditor(Edit& edit) : edit_(&edit) {}

  void erase() const { edit_->assign({}); }
  void set_null() const { edit_->assign_json("null"); }  // which erases the field in a merge patch

 protected:
  Edit& edit() const { return *edit_; }
  void set_string(std::string_view text) const;

 private:
  Edit* edit_;
};

// The editor of a value that a view reads as a T. It is valid as long as its Draft.
template <class T>
class Editor;

template <>
class Editor<std::string_view> : public AnyEditor {
 public:
  using AnyEditor::AnyEditor;
  void set(std::string_view text) const { set_string(text); }
};

template <class Constants>
class Editor<Enum<Constants>> : public AnyEditor {
 public:
  using AnyEditor::AnyEditor;
  void set(Enum<Constants> value) const { set_string(value.text()); }
  void set_text(std::string_view text) const { set_string(text); }  // for types that users may extend
};

template <>
class Editor<bool> : public AnyEditor {
 public:
  using AnyEditor::AnyEditor;
  void set(std::same_as<bool> auto value) const { edit().assign_json(value ? "true" : "false"); }
};

template <>
class Editor<std::int64_t> : public AnyEditor {
 public:
  using AnyEditor::AnyEditor;
  void set(std::int64_t number) const { edit().assign_json(std::to_string(number)); }
};

template <>
class Editor<std::optional<double>> : public AnyEditor {
 public:
  using AnyEditor::AnyEditor;
  void set(double number) const { edit().assign_json(to_json(Json(number))); }
};

template <>
class Editor<std::optional<Quantity>> : public AnyEditor {
 public:
  using AnyEditor::AnyEditor;
  void set(const Quantity& amount) const { set_string(amount.str()); }
};

template <>
class Editor<IntOrString> : public AnyEditor {
 public:
  using AnyEditor::AnyEditor;
  void set(std::int64_t number) const { edit().assign_json(std::to_string(number)); }
  void set(std::string_view text) const { set_string(text); }
};

template <>
class Editor<Value> : public AnyEditor {
 public:
  using AnyEditor::AnyEditor;
  void set(Value value) const { edit().assign(value); }
};

// set() does not copy, so the object of its argument must outlive the draft.
template <class T>
class ContainerEditor : public AnyEditor {
 public:
  using AnyEditor::AnyEditor;
  void set(T value) const { edit().assign(value.as_value()); }
};

// The base of the generated editors.
template <class T>
class ObjectEditor : public ContainerEditor<T> {
 public:
  using ContainerEditor<T>::ContainerEditor;
  void create() const { this->edit().create_object(); }  // for an object that means something while empty
};

template <class T>
class Editor<Map<T>> : public ObjectEditor<Map<T>> {
 public:
  using ObjectEditor<Map<T>>::ObjectEditor;
  Editor<T> operator[](std::string_view key) const { return Editor<T>(this->edit().member(key)); }
};

// A list that is absent stays so until it gets an element.
template <class T>
class Editor<List<T>> : public ContainerEditor<List<T>> {
 public:
  using ContainerEditor<List<T>>::ContainerEditor;

  void clear() const { this->edit().assign_json("[]"); }  // the list is then present and empty
  Editor<T> append() const {
    return Editor<T>(*this->edit().elements().emplace_back(std::make_unique<Edit>()));
  }
  // `visit` gets each element as it was before this draft, and its editor, whose erase() removes it.
  template <class Visit>
  void for_each(Visit visit) const {
    auto& elements = this->edit().elements();
    for (std::size_t i = 0, count = elements.size(); i < count; ++i)
      visit(read_as<T>(elements[i]->base()), Editor<T>(*elements[i]));
  }
};

class DraftRoot {
 public:
  std::string json() const;
  Object finish() const { return Object(SharedBytes(json())); }
  Json patch() const;  // the same as a tree, which is what a client sends as a patch

 protected:
  DraftRoot() = default;
  explicit DraftRoot(Value base) : root_(base) {}
  Edit& root() { return root_; }

 private:
  Edit root_;
};

// A new object, or a changed copy of one that outlives the draft.
template <class T>
class Draft : public DraftRoot, public Editor<T> {
 public:
  Draft() : Editor<T>(root()) {}
  explicit Draft(T base) : DraftRoot(base.as_value()), Editor<T>(root()) {}
  Draft(const Draft&) = delete;
  Draft& operator=(const Draft&) = delete;
  ~Draft() = default;

  void set_kind() const {
    this->api_version().set(T::kApiVersion);
    this->kind().set(T::kKind);
  }
};

}  // namespace mk::api
