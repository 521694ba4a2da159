#include "progress.h"

#include <fmt/core.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>

#include "mk/base/terminal_text.h"

namespace mk::cmd {
namespace {

constexpr std::chrono::milliseconds kRedrawInterval{500};

// A line that wraps could not be erased, so a long one loses its start. The cursor returns to the first
// column, where other output overwrites the line.
void draw_progress_line(std::string line) {
  winsize size{};
  const bool has_size = ::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0;
  const std::size_t width = (has_size ? size.ws_col : 80U) - 1;
  if (line.size() > width) line.erase(0, line.size() - width);
  std::ranges::replace(line, '\n', ' ');
  std::fputs((terminal_text(line) + "\033[K\r").c_str(), stderr);
}

}  // namespace

void print_step(const std::string& text) {
  fmt::print("{}\n", terminal_text(text));
  std::fflush(stdout);
}

Progress::Progress(std::string activity) : activity_(std::move(activity)) {
  const char* const terminal = std::getenv("TERM");
  if (::isatty(STDERR_FILENO) == 0 || (terminal != nullptr && std::string_view(terminal) == "dumb")) return;
  // The thread must not take a signal that the command waits for.
  sigset_t all, before;
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  thread_ = std::thread(&Progress::draw_until_done, this);
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

Progress::~Progress() {
  if (!is_shown()) return;
  {
    const std::lock_guard lock(mutex_);
    is_done_ = true;
  }
  done_.notify_one();
  thread_.join();
}

void Progress::set(std::string activity) {
  const std::lock_guard lock(mutex_);
  activity_ = std::move(activity);
}

void Progress::draw_until_done() {
  const auto began = std::chrono::steady_clock::now();
  bool has_drawn = false;
  std::unique_lock lock(mutex_);
  while (!done_.wait_for(lock, kRedrawInterval, [this] { return is_done_; })) {
    const auto seconds = (std::chrono::steady_clock::now() - began) / std::chrono::seconds(1);
    draw_progress_line(fmt::format("{} ({} s)", activity_, seconds));
    has_drawn = true;
  }
  if (has_drawn) draw_progress_line("");
}

}  // namespace mk::cmd
