#include "mk/base/log.h"

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <atomic>

#include "mk/base/journal.h"

namespace mk {
namespace {

std::atomic<LogLevel> g_level{LogLevel::kInfo};

// Sandboxed processes do not get the variable JOURNAL_STREAM, so the socket's peer decides.
bool is_journal(int descriptor) noexcept {
  sockaddr_un peer{};
  socklen_t size = sizeof peer - 1;  // the path stays terminated
  return ::getpeername(descriptor, reinterpret_cast<sockaddr*>(&peer), &size) == 0 &&
         peer.sun_family == AF_UNIX && std::string_view(peer.sun_path).starts_with("/run/systemd/journal");
}

const bool g_logs_to_journal = is_journal(STDERR_FILENO);  // before a sandbox forbids the call

// To stderr alone: whoever starts mk decides where it goes (journald, a file). Flushed per line, because a
// crash-only process may end at any moment.
spdlog::logger& logger() {
  static spdlog::logger instance = [] {
    spdlog::logger made("mk", std::make_shared<spdlog::sinks::stderr_sink_mt>());
    made.set_level(spdlog::level::debug);
    // The journal has its own time stamps.
    made.set_pattern(g_logs_to_journal ? "%v" : "%Y-%m-%dT%H:%M:%S.%fZ %L %v",
                     spdlog::pattern_time_type::utc);
    return made;
  }();
  return instance;
}

spdlog::level::level_enum library_level(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return spdlog::level::debug;
    case LogLevel::kInfo:
      return spdlog::level::info;
    case LogLevel::kWarn:
      return spdlog::level::warn;
    case LogLevel::kError:
      return spdlog::level::err;
  }
  return spdlog::level::err;
}

}  // namespace

const char* journal_prefix(LogLevel level) {
  constexpr const char* kPrefixes[] = {"<7>", "<6>", "<4>", "<3>"};
  return g_logs_to_journal ? kPrefixes[static_cast<int>(level)] : "";
}

void Log::set_level(LogLevel level) {
  g_level = level;
}
bool Log::enabled(LogLevel level) {
  return level >= g_level;
}

void Log::append_pair(std::string& line, std::string_view key, std::string_view value) {
  line.append(" ").append(key).append("=\"");
  // Values come from clients. A control character could forge a line or drive the reader's terminal.
  for (std::size_t i = 0; i < value.size(); ++i) {
    const auto byte = static_cast<unsigned char>(value[i]);
    const auto next = static_cast<unsigned char>(i + 1 < value.size() ? value[i + 1] : 0);
    if (byte == '"' || byte == '\\') line.push_back('\\');
    if (byte == '\n' || byte == '\r' || byte == '\t') {
      line.append(byte == '\n' ? "\\n" : byte == '\r' ? "\\r" : "\\t");
    } else if (byte < 0x20 || byte == 0x7f) {
      line.append(fmt::format("\\x{:02x}", byte));
    } else if (byte == 0xc2 && next >= 0x80 && next < 0xa0) {  // a C1 control in UTF-8
      line.append(fmt::format("\\u{:04x}", next));
      ++i;
    } else {
      line.push_back(value[i]);
    }
  }
  line.push_back('"');
}

void Log::emit(LogLevel level, std::string_view room, std::string_view line) {
  logger().log(library_level(level), "{}{}: {}", journal_prefix(level), room, line);
}

}  // namespace mk
