#include "port_owner.h"

#include <unistd.h>

#include <array>
#include <charconv>
#include <vector>

#include "mk/base/files.h"
#include "mk/base/strings.h"
#include "mk/base/sys.h"

namespace mk::preflight {
namespace {

constexpr std::string_view kListens = "0A";  // TCP_LISTEN, as /proc/net/tcp has it

// "socket:[4711]" of the socket that listens there: a link of its owner's has that text.
std::string listening_socket(const std::string& table, int port) {
  const auto text = read_file(table);
  if (!text.ok()) return "";
  for (const auto line : split(*text, '\n')) {
    std::vector<std::string_view> fields;
    for (const auto field : split(line, ' '))
      if (!field.empty()) fields.push_back(field);
    if (fields.size() < 10 || fields[3] != kListens) continue;
    const auto number = fields[1].substr(fields[1].rfind(':') + 1);
    int found = 0;
    std::from_chars(number.data(), number.data() + number.size(), found, 16);
    if (found == port) return "socket:[" + std::string(fields[9]) + "]";
  }
  return "";
}

bool has_open(const std::string& process, const std::string& socket) {
  const std::string folder = process + "/fd";
  for (const auto& name : names_in(folder)) {
    std::array<char, 64> target{};
    const auto size = sys::readlink(folder + "/" + name, target.data(), target.size());
    if (size > 0 && std::string_view(target.data(), static_cast<std::size_t>(size)) == socket) return true;
  }
  return false;
}

}  // namespace

std::string service_of(const std::string& cgroups) {
  for (const auto line : split(cgroups, '\n'))
    for (const auto part : split(line, '/'))
      if (part.ends_with(".service")) return std::string(part);
  return "";
}

PortOwner port_owner(int port) {
  for (const char* table : {"/proc/net/tcp", "/proc/net/tcp6"}) {
    const std::string socket = listening_socket(table, port);
    if (socket.empty()) continue;
    for (const auto& name : names_in("/proc")) {
      const std::string process = "/proc/" + name;
      const auto pid = parse_int(name);
      if (!pid || !has_open(process, socket)) continue;
      return {static_cast<int>(*pid), std::string(trim(read_file(process + "/comm").value_or("?"))),
              service_of(read_file(process + "/cgroup").value_or(""))};
    }
    return {-1, "", ""};
  }
  return {};
}

}  // namespace mk::preflight
