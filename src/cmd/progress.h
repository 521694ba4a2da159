#pragma once

#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

namespace mk::cmd {

// While it exists, a terminal on standard error shows the activity and the elapsed time in one line. A thread
// draws the line, so the caller may block. Without a terminal it does nothing.
class Progress {
 public:
  explicit Progress(std::string activity);
  ~Progress();
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  void set(std::string activity);
  bool is_shown() const { return thread_.joinable(); }

 private:
  void draw_until_done();

  std::mutex mutex_;
  std::condition_variable done_;
  std::string activity_;
  bool is_done_ = false;
  std::thread thread_;
};

// Prints a line at once, also into a pipe.
void print_step(const std::string& text);

template <class Work>
auto with_progress(std::string activity, const Work& work) {
  const Progress progress(std::move(activity));
  return work();
}

}  // namespace mk::cmd
