#include "secret_arguments.h"

#include <algorithm>
#include <cstring>
#include <string_view>

#include "node_flags.h"

namespace mk::cmd {
namespace {

// Flags that are no settings of a node: those of `mk token` and of kubectl.
constexpr std::string_view kOtherSecretFlags[] = {"--new-token", "--password", "--docker-password",
                                                  "--from-literal"};

bool is_secret(const FlagSet& settings, std::string_view flag) {
  return (flag.starts_with('-') && settings.is_secret(std::string(flag))) ||
         std::find(std::begin(kOtherSecretFlags), std::end(kOtherSecretFlags), flag) !=
             std::end(kOtherSecretFlags);
}

// What is left does not even tell how long it was.
void overwrite(char* text) {
  const std::size_t size = std::strlen(text);
  std::memset(text, 0, size);
  std::memset(text, '*', std::min<std::size_t>(size, 3));
}

}  // namespace

void hide_secrets(int count, char** arguments) {
  // kubectl's -t is something else: --tty.
  const bool own = count > 1 && std::string_view(arguments[1]) != "kubectl" &&
                   !std::string_view(arguments[0]).ends_with("kubectl");
  const NodeFlags node;
  for (int i = 1; i < count; ++i) {
    const std::string_view argument = arguments[i];
    const auto equals = argument.find('=');
    const std::string_view flag = argument.substr(0, equals);
    if (!is_secret(node.flags(), flag) || (!own && flag == "-t")) continue;
    if (equals != std::string_view::npos)
      overwrite(arguments[i] + equals + 1);
    else if (i + 1 < count)
      overwrite(arguments[++i]);
  }
}

}  // namespace mk::cmd
