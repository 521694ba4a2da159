#include "steps/nginx_syntax.h"

#include <algorithm>

#include "table/text.h"

namespace mk::gateway {
namespace {

constexpr std::size_t kSnippetSizeMax = 16 << 10;
constexpr std::string_view kNginxSpace = " \t\r\n";

class NginxParser {
 public:
  explicit NginxParser(std::string_view text) : rest_(text) {}

  Result<std::vector<NginxDirective>> directives(bool is_block) {
    std::vector<NginxDirective> out;
    while (is_block ? !take('}') : !at_end()) {
      NginxDirective& directive = out.emplace_back();
      MK_ASSIGN(directive.name, word());
      while (!take(';')) {
        if (take('{')) {
          if (is_block) return invalid("a block within a block is not supported");
          directive.has_block = true;
          MK_ASSIGN(directive.block, directives(true));
          break;
        }
        MK_ASSIGN(std::string argument, word());
        directive.arguments.push_back(std::move(argument));
      }
    }
    return out;
  }

 private:
  // Skips white space and comments.
  bool at_end() {
    for (;;) {
      rest_.remove_prefix(std::min(rest_.find_first_not_of(kNginxSpace), rest_.size()));
      if (!rest_.starts_with('#')) return rest_.empty();
      rest_.remove_prefix(std::min(rest_.find('\n'), rest_.size()));
    }
  }

  bool take(char mark) {
    if (at_end() || rest_.front() != mark) return false;
    rest_.remove_prefix(1);
    return true;
  }

  // A backslash stays unless it escapes a quote, itself, or one of t, r and n.
  Result<std::string> word() {
    if (at_end()) return invalid("a semicolon or a brace is missing at its end");
    if (std::string_view(";{}").find(rest_.front()) != std::string_view::npos)
      return invalid("a semicolon or a brace is misplaced");
    const char quote = rest_.front() == '"' || rest_.front() == '\'' ? rest_.front() : '\0';
    std::string out;
    for (std::size_t at = quote == '\0' ? 0 : 1; at < rest_.size(); ++at) {
      const char c = rest_[at];
      const bool ends = quote != '\0' ? c == quote
                                      : c == ';' || (c == '{' && !out.ends_with('$')) ||
                                            kNginxSpace.find(c) != std::string_view::npos;
      if (ends) {
        rest_.remove_prefix(quote == '\0' ? at : at + 1);
        return out;
      }
      if (c != '\\' || at + 1 == rest_.size()) {
        out += c;
      } else if (const auto known = std::string_view(R"("'\trn)").find(rest_[++at]);
                 known != std::string_view::npos) {
        out += std::string_view("\"'\\\t\r\n")[known];
      } else {
        out += {c, rest_[at]};
      }
    }
    return invalid("a semicolon or a quote is missing at its end");
  }

  std::string_view rest_;
};

}  // namespace

Result<std::vector<NginxDirective>> parse_nginx_directives(std::string_view text) {
  if (text.size() > kSnippetSizeMax) return invalid("it is longer than 16 KiB");
  return NginxParser(text).directives(false);
}

}  // namespace mk::gateway
