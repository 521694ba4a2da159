#include "check/unify.h"

#include <utility>

namespace mk::cel {

TypePtr Substitution::bound(TypePtr type) const {
  while (type->kind == Type::Kind::kParam) {
    const auto found = types_.find(type->name);
    if (found == types_.end()) break;
    type = found->second;
  }
  return type;
}

bool Substitution::occurs(const std::string& variable, const TypePtr& type) const {
  const TypePtr at = bound(type);
  if (at->kind == Type::Kind::kParam) return at->name == variable;
  for (const auto& inner : at->parameters) {
    if (occurs(variable, inner)) return true;
  }
  return false;
}

bool Substitution::bind(const TypePtr& variable, const TypePtr& type) {
  if (type->kind == Type::Kind::kParam && type->name == variable->name) return true;
  if (occurs(variable->name, type)) return false;
  trail_.emplace_back(variable->name, std::exchange(types_[variable->name], type));
  return true;
}

void Substitution::rollback(std::size_t mark) {
  for (; trail_.size() > mark; trail_.pop_back()) {
    const auto& [variable, before] = trail_.back();
    if (before)
      types_[variable] = before;
    else
      types_.erase(variable);
  }
}

// The two types unify.
bool Substitution::is_more_dynamic(const TypePtr& type, const TypePtr& than) const {
  const TypePtr one = bound(type), other = bound(than);
  if (one->kind == Type::Kind::kDyn)
    return other->kind != Type::Kind::kDyn && other->kind != Type::Kind::kError;
  for (std::size_t i = 0; i < one->parameters.size() && i < other->parameters.size(); ++i) {
    if (is_more_dynamic(one->parameters[i], other->parameters[i])) return true;
  }
  return false;
}

bool Substitution::assign(const TypePtr& from, const TypePtr& to) {
  const auto before = mark();
  if (unify(from, to)) return true;
  rollback(before);
  return false;
}

// A variable stands for the most general of the types that it meets: `c ? null : object.spec` is dyn.
bool Substitution::unify(const TypePtr& from, const TypePtr& to) {
  if (!unify_bound(from, to)) return false;
  if (to->kind == Type::Kind::kParam && is_more_dynamic(from, to)) bind(to, bound(from));
  return true;
}

bool Substitution::unify_bound(const TypePtr& from_type, const TypePtr& to_type) {
  const TypePtr from = bound(from_type), to = bound(to_type);
  if (to->kind == Type::Kind::kParam) return bind(to, from);
  if (from->kind == Type::Kind::kParam) return bind(from, to);
  if (from->kind == Type::Kind::kDyn || to->kind == Type::Kind::kDyn || from->kind == Type::Kind::kError ||
      to->kind == Type::Kind::kError)
    return true;
  if (from->kind == Type::Kind::kNull) {
    return to->kind == Type::Kind::kNull || to->kind == Type::Kind::kObject ||
           to->kind == Type::Kind::kOpaque || to->kind == Type::Kind::kOptional ||
           to->kind == Type::Kind::kTimestamp || to->kind == Type::Kind::kDuration;
  }
  if (to->kind == Type::Kind::kNull) return unify(to, from);
  if (from->kind != to->kind || from->name != to->name) return false;
  if (from->kind == Type::Kind::kType) return true;
  for (std::size_t i = 0; i < from->parameters.size() && i < to->parameters.size(); ++i) {
    if (!unify(from->parameters[i], to->parameters[i])) return false;
  }
  return true;
}

TypePtr Substitution::resolve(const TypePtr& type, bool free_to_dyn) const {
  const TypePtr at = bound(type);
  if (at->kind == Type::Kind::kParam) return free_to_dyn ? types::dyn() : at;
  if (at->parameters.empty()) return at;
  auto out = std::make_shared<Type>(*at);
  for (auto& inner : out->parameters) inner = resolve(inner, free_to_dyn);
  return out;
}

}  // namespace mk::cel
