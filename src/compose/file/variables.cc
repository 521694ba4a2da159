#include "file/variables.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>

#include "mk/api/encoding.h"
#include "mk/base/strings.h"
#include "mk/base/utf8.h"

namespace mk::compose {
namespace {

constexpr std::size_t kEnd = std::string_view::npos;
constexpr int kNestingMax = 32;

Error bad_text(std::string why) {
  return {Reason::kInvalid, std::move(why)};
}

std::string_view leading_name(std::string_view text) {
  if (text.empty() || std::isdigit(static_cast<unsigned char>(text[0])) != 0) return {};
  const auto* end = std::ranges::find_if(
      text, [](unsigned char letter) { return std::isalnum(letter) == 0 && letter != '_'; });
  return text.substr(0, static_cast<std::size_t>(end - text.begin()));
}

// Finds the end of the "${" at the start of the text, within its line. Like Compose, this skips the character
// after each opening brace, and takes the last brace if none matches.
std::size_t closing_brace(std::string_view text) {
  std::size_t last = kEnd;
  int open = 0;
  bool is_skipped = false;
  for (std::size_t i = 0; i < text.size() && text[i] != '\n'; ++i) {
    if (text[i] == '}') last = i;
    if (std::exchange(is_skipped, false)) continue;
    if (text[i] == '}' && --open == 0) return i;
    is_skipped = text[i] == '{';
    open += is_skipped ? 1 : 0;
  }
  return last;
}

// The length of the blank at the start of the text. Compose counts a no-break space too.
std::size_t blank_size(std::string_view text) {
  if (text.starts_with("\u00a0")) return 2;
  return !text.empty() && std::string_view(" \t\v\f\r").find(text[0]) != kEnd ? 1 : 0;
}

std::string_view after_blanks(std::string_view text) {
  while (blank_size(text) > 0) text.remove_prefix(blank_size(text));
  return text;
}

std::string_view without_blanks(std::string_view text) {
  text = trim(after_blanks(text));
  while (text.ends_with("\u00a0")) text = trim(text.substr(0, text.size() - 2));
  return text;
}

std::string_view take_line(std::string_view& rest) {
  const std::string_view line = rest.substr(0, rest.find('\n'));
  rest.remove_prefix(line.size());
  return line;
}

bool is_variable_name(std::string_view name) {
  return !name.empty() && name.find("\u00a0") == kEnd && std::ranges::all_of(name, [](unsigned char letter) {
    return std::isalnum(letter) != 0 || letter >= 0x80 ||
           std::string_view("_.-[]").find(static_cast<char>(letter)) != kEnd;
  });
}

// Appends what the text after a backslash means between double quotes, and returns how much it has used.
std::size_t append_escape(std::string_view text, std::string& out) {
  constexpr std::string_view kLetters = "abfnrtv\\", kMeanings = "\a\b\f\n\r\t\v\\";
  if (const std::size_t known = kLetters.find(text[0]); known != kEnd) {
    out += kMeanings[known];
    return 1;
  }
  if (text[0] == '$') {
    out += "$$";
    return 1;
  }
  const std::string_view digits = text.substr(1, 3);
  if (text[0] != '0' || digits.size() < 3 || digits[0] > '3' ||
      digits.find_first_not_of("01234567") != kEnd) {
    out += {'\\', text[0]};
    return 1;
  }
  append_utf8(out, static_cast<char32_t>(std::stoi(std::string(digits), nullptr, 8)));
  return 4;
}

Result<std::string> take_quoted(std::string_view& rest) {
  const char quote = rest[0];
  std::string out;
  for (std::size_t i = 1; i < rest.size(); ++i) {
    if (rest[i] == quote) {
      rest.remove_prefix(i + 1);
      return out;
    }
    if (rest[i] != '\\' || i + 1 == rest.size())
      out += rest[i];
    else if (rest[i + 1] == quote)
      out += rest[++i];
    else if (quote == '"')
      i += append_escape(rest.substr(i + 1), out);
    else
      out += rest.substr(i++, 2);
  }
  return bad_text("the quoted value has no end");
}

}  // namespace

Lookup lookup_in(const Values& values) {
  return [&values](std::string_view name) {
    const auto found = values.find(name);
    return found == values.end() ? nullptr : &found->second;
  };
}

Result<Interpolated> Interpolator::expand(std::string_view text, const Lookup& lookup) {
  Interpolated out;
  MK_TRY(append(text, lookup, 0, out));
  return out;
}

Result<void> Interpolator::append(std::string_view text, const Lookup& lookup, int depth, Interpolated& out) {
  if (depth > kNestingMax)
    return bad_text(fmt::format("variables are nested deeper than {} levels", kNestingMax));
  for (std::size_t dollar = 0; (dollar = text.find('$')) != kEnd;) {
    out.text += text.substr(0, dollar);
    text.remove_prefix(dollar);
    std::size_t used = text.starts_with("$$") ? 2 : 1;
    if (text.starts_with("${")) {
      const std::size_t end = closing_brace(text);
      MK_TRY(append_braced(end == kEnd ? "" : text.substr(2, end - 2), lookup, depth, out));
      used = end + 1;
    } else if (const std::string_view name = leading_name(text.substr(1)); !name.empty()) {
      MK_TRY(append_variable(name, lookup, out));
      used += name.size();
    } else {
      out.text += '$';
    }
    text.remove_prefix(used);
  }
  out.text += text;
  return ok();
}

Result<void> Interpolator::append_braced(std::string_view inside, const Lookup& lookup, int depth,
                                         Interpolated& out) {
  const std::string_view name = leading_name(inside);
  std::string_view rest = inside.substr(name.size());
  if (!name.empty() && rest.empty()) return append_variable(name, lookup, out);
  const bool needs_text = rest.starts_with(':');
  rest.remove_prefix(needs_text ? 1 : 0);
  if (name.empty() || rest.find_first_of("-+?") != 0)
    return bad_text("a reference to a variable is malformed; write $$ for a dollar sign");
  const std::string* value = lookup(name);
  const bool is_set = value != nullptr && !(needs_text && value->empty());
  if (rest[0] == '+') return is_set ? append(rest.substr(1), lookup, depth + 1, out) : ok();
  if (is_set) return append_variable(name, lookup, out);
  if (rest[0] == '-') return append(rest.substr(1), lookup, depth + 1, out);
  return bad_text(fmt::format("the variable {} needs a value{}{}; set it in .env", name,
                              rest.size() > 1 ? ": " : "", rest.substr(1)));
}

Result<void> Interpolator::append_variable(std::string_view name, const Lookup& lookup, Interpolated& out) {
  const std::string* value = lookup(name);
  if (value == nullptr) {
    out.unset.emplace_back(name);
    return ok();
  }
  if (value->size() > bytes_left_) return bad_text("the values of the variables exceed 16 MiB together");
  if (!is_valid_utf8(*value)) return bad_text(fmt::format("the value of {} is not UTF-8", name));
  bytes_left_ -= value->size();
  out.text += *value;
  out.has_value |= !value->empty() && name != "COMPOSE_PROJECT_NAME";
  return ok();
}

Result<std::string> Interpolator::take_value(std::string_view& rest, const Lookup& lookup) {
  if (rest.starts_with('\'')) return take_quoted(rest);
  std::string written;
  if (rest.starts_with('"')) {
    MK_ASSIGN(written, take_quoted(rest));
  } else {
    const std::string_view line = take_line(rest);
    written = without_blanks(line.substr(0, line.find(" #")));
  }
  MK_ASSIGN(Interpolated value, expand(written, lookup));
  return std::move(value.text);
}

Result<void> Interpolator::take_statement(std::string_view& rest, const Lookup& lookup, Values& out) {
  if (rest.starts_with("export") && blank_size(rest.substr(6)) > 0) rest = after_blanks(rest.substr(6));
  const std::size_t end = std::min(rest.find_first_of("=:\n"), rest.size());
  const std::string name(without_blanks(rest.substr(0, end)));
  if (!is_variable_name(name)) return bad_text("the line must have the form NAME=VALUE, or begin with #");
  rest.remove_prefix(end);
  if (rest.empty() || rest[0] == '\n') {
    if (const std::string* inherited = lookup(name)) out[name] = *inherited;
    return ok();
  }
  rest = after_blanks(rest.substr(1));
  const Lookup with_earlier = [&lookup, earlier = lookup_in(out)](std::string_view wanted) {
    const std::string* found = lookup(wanted);
    return found != nullptr ? found : earlier(wanted);
  };
  MK_ASSIGN(std::string value, take_value(rest, with_earlier));
  if (!is_valid_utf8(name + value)) return bad_text("the line is not UTF-8; save the file in that encoding");
  out[name] = std::move(value);
  return ok();
}

Result<void> Interpolator::read_env_file(std::string_view bytes, const Lookup& lookup, Values& out) {
  const auto text = api::file_to_utf8(bytes);
  if (!text.ok()) return bad_text("1: " + text.error().message());
  for (std::string_view rest = *text; !(rest = after_blanks(rest)).empty();) {
    const char* start = rest.data();
    if (rest[0] == '\n')
      rest.remove_prefix(1);
    else if (rest[0] == '#')
      take_line(rest);
    else if (auto taken = take_statement(rest, lookup, out); !taken.ok())
      return std::move(taken).error().wrap(std::to_string(1 + std::count(text->data(), start, '\n')));
  }
  return ok();
}

Result<CommandWords> split_command(std::string_view command) {
  CommandWords out;
  char quote = 0;
  bool is_in_word = false;
  for (std::size_t i = 0; i < command.size(); ++i) {
    const char letter = command[i];
    const auto is_bare = [&](std::string_view letters) { return quote == 0 && letters.find(letter) != kEnd; };
    // Compose keeps "$(NAME)" as it is.
    const bool opens_reference = is_bare("(") && is_in_word && out.words.back().ends_with('$');
    const std::size_t end = opens_reference ? command.find_first_of("()`'\"\\", i + 1) : kEnd;
    if (end != kEnd && command[end] == ')') {
      out.words.back() += command.substr(i, end + 1 - i);
      i = end;
      continue;
    }
    if (is_bare("()`"))
      return bad_text("the command has parentheses or backticks outside quotes; write it as a list");
    if (is_bare(";&|<>")) {
      // The number of a descriptor belongs to its redirection.
      const bool has_number =
          is_in_word && std::isdigit(static_cast<unsigned char>(out.words.back()[0])) != 0;
      if (letter == '>' && has_number) out.words.pop_back();
      out.is_cut = true;
      return out;
    }
    if (is_bare(" \t\r\n")) {
      is_in_word = false;
      continue;
    }
    if (!std::exchange(is_in_word, true)) out.words.emplace_back();
    if (letter == '\\' && quote != '\'') {
      if (++i == command.size()) return bad_text("the command ends with a backslash");
      out.words.back() += command[i] == 'n' ? '\n' : command[i] == 't' ? '\t' : command[i];
    } else if (is_bare("'\"")) {
      quote = letter;
    } else if (quote != 0 && letter == quote) {
      quote = 0;
    } else {
      out.words.back() += letter;
    }
  }
  if (quote != 0) return bad_text("a quote of the command has no end");
  return out;
}

}  // namespace mk::compose
