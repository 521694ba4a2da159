#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mk/base/result.h"

namespace mk::gateway {

// A directive of nginx's configuration language, such as `location = /a { return 404; }`.
struct NginxDirective {
  std::string name;
  std::vector<std::string> arguments;  // without their quotes
  bool has_block = false;
  std::vector<NginxDirective> block;
};

// kInvalid: the text is malformed, longer than 16 KiB, or has a block within a block.
Result<std::vector<NginxDirective>> parse_nginx_directives(std::string_view text);

}  // namespace mk::gateway
