#include <algorithm>

#include "check/body.h"
#include "check/checker.h"
#include "eval/evaluator.h"
#include "library/regex.h"
#include "mk/cel/env.h"

namespace mk::cel {

Result<Program> Env::compile(std::string_view expression) const {
  auto body = std::make_shared<Program::Body>(std::string(expression));
  parse(body->ast);
  if (body->ast.problems.empty()) check(*this, *body);
  if (!body->ast.problems.empty()) return Error(Reason::kInvalid, body->ast.report());
  return Program(std::shared_ptr<const Program::Body>(std::move(body)));
}

Result<Value> Program::evaluate(const Bindings& bindings, Budget& budget) const {
  Evaluator evaluator(*body_, bindings, std::min(budget.left, limits::kCallCost));
  Value value = evaluator.evaluate(*body_->ast.root);
  budget.left -= std::min(budget.left, evaluator.cost());
  if (evaluator.stopped()) budget.exceeded = true;
  if (value.is_error()) return Error(Reason::kInvalid, value.error_message());
  return value;
}

const TypePtr& Program::type() const {
  return body_->type;
}

const std::string& Program::expression() const {
  return body_->ast.source;
}

std::string Program::invalid_literal() const {
  for (const Expr& expr : body_->ast.nodes) {
    if (expr.kind != Expr::Kind::kCall || expr.arguments.empty()) continue;
    const Expr& last = *expr.arguments.back();
    if (last.kind != Expr::Kind::kConstant || !last.constant.is(Value::Kind::kString)) continue;
    const auto text = last.constant.as_string();
    if ((expr.name == "duration" && !parse_duration(text)) ||
        (expr.name == "timestamp" && !parse_timestamp(text)) ||
        (expr.name == "matches" && !regex_matches("", text).is(Value::Kind::kBool)))
      return "invalid " + expr.name + " argument";
  }
  return "";
}

bool Program::uses(std::size_t variable) const {
  return variable < body_->uses.size() && body_->uses[variable];
}

}  // namespace mk::cel
