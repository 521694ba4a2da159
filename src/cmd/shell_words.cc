#include "mk/cmd/shell_words.h"

namespace mk::cmd {

std::vector<std::string> words_of(std::string_view command) {
  std::vector<std::string> out;
  char quote = 0;
  bool in_word = false;
  for (std::size_t i = 0; i < command.size(); ++i) {
    char letter = command[i];
    const bool escaped = letter == '\\' && quote != '\'' && i + 1 < command.size();
    if (escaped && command[++i] == '\n') continue;
    if (escaped) letter = command[i];
    const bool is_quote = !escaped && (quote != 0 ? letter == quote : letter == '\'' || letter == '"');
    const bool is_blank =
        !escaped && quote == 0 && std::string_view(" \t\r\n").find(letter) != std::string_view::npos;
    if (is_blank) {
      in_word = false;
      continue;
    }
    if (!in_word) out.emplace_back();
    in_word = true;
    if (is_quote)
      quote = quote != 0 ? char{0} : letter;
    else
      out.back().push_back(letter);
  }
  return out;
}

}  // namespace mk::cmd
