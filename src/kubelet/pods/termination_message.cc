#include "pods/termination_message.h"

#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "mk/base/strings.h"
#include "mk/base/sys.h"
#include "mk/base/utf8.h"
#include "mk/host/open_below.h"
#include "names/kubelet.h"

namespace mk::kubelet {

namespace {

constexpr std::size_t kTerminationFileMax = 4096, kLogMax = 2048, kLogLines = 80;

std::string read_part(const std::string& path, std::size_t most, bool tail) {
  const int fd = open_regular(path).release();
  if (fd < 0) return {};
  struct stat info;
  std::string out;
  if (::fstat(fd, &info) == 0) {
    out.resize(std::min<std::uint64_t>(most, static_cast<std::uint64_t>(info.st_size)));
    const auto got =
        ::pread(fd, out.data(), out.size(), tail ? info.st_size - static_cast<off_t>(out.size()) : 0);
    out.resize(got < 0 ? 0 : static_cast<std::size_t>(got));
  }
  ::close(fd);
  return out;
}

}  // namespace

std::string log_tail(const std::string& path) {
  // Prefixes of about 45 bytes a line come off afterwards, and so does an incomplete first line of up to 16
  // KiB.
  constexpr std::size_t kRawMax = kLogMax + kLogLines * 64 + (16 << 10);
  std::string raw = read_part(path, kRawMax, true);
  if (raw.size() == kRawMax) raw.erase(0, raw.find('\n') + 1);
  std::string text(utf8_tail(strip_log_prefixes(raw), kLogMax));
  std::size_t lines = 0;
  for (std::size_t at = text.size(); at-- > 0;)
    if (text[at] == '\n' && at + 1 != text.size() && ++lines == kLogLines) return text.substr(at + 1);
  return text;
}

std::string strip_log_prefixes(const std::string& lines) {
  std::string out;
  std::size_t start = 0;
  while (start < lines.size()) {
    auto end = lines.find('\n', start);
    if (end == std::string::npos) end = lines.size();
    const std::string_view line = std::string_view(lines).substr(start, end - start);
    start = end + 1;
    const auto first = line.find(' ');
    const auto second = first == std::string_view::npos ? first : line.find(' ', first + 1);
    const auto third = second == std::string_view::npos ? second : line.find(' ', second + 1);
    if (third == std::string_view::npos) continue;
    out += line.substr(third + 1);
    if (line.substr(second + 1, third - second - 1) != "P") out += '\n';
  }
  return out;
}

std::vector<std::pair<std::string, std::string>> read_messages(
    const std::vector<TerminationSource>& sources) {
  std::vector<std::pair<std::string, std::string>> out;
  for (const auto& source : sources) {
    std::string message = read_part(source.file, kTerminationFileMax, false);
    if (message.empty() && !source.log.empty()) message = log_tail(source.log);
    out.emplace_back(source.id, utf8_head(to_valid_utf8(message), kTerminationFileMax));
  }
  return out;
}

void remove_container_files(const std::string& log, const std::string& termination) {
  sys::unlink(log);
  sys::unlink(termination);
  // Rotated pieces: "<n>.log.<time>".
  glob_t found{};
  if (::glob(c_string(log + ".*"), 0, nullptr, &found) == 0)
    for (std::size_t i = 0; i < found.gl_pathc; ++i) sys::unlink(found.gl_pathv[i]);
  ::globfree(&found);
}

}  // namespace mk::kubelet
