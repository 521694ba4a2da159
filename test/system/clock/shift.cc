// Loaded into a process (LD_PRELOAD), adds seconds to what it takes for the time: to the time of day the first number
// in the file MK_CLOCK_OFFSET, to what measures intervals the second. A third number other than 0 stops the interval
// clock at that second.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <time.h>

#include <cstdint>
#include <cstdlib>

namespace {

struct Offsets {
  std::int64_t of_day, interval, stopped_at;
};

// A process that sleeps looks at its clock this often, so that it sees when time has jumped.
constexpr long kLookNanoseconds = 50'000'000;

const volatile Offsets& offsets() {
  static const volatile Offsets* const shared = [] {
    static const volatile Offsets none{0, 0, 0};
    const char* path = std::getenv("MK_CLOCK_OFFSET");
    const int fd = path == nullptr ? -1 : ::open(path, O_RDONLY | O_CLOEXEC);
    void* map = fd < 0 ? MAP_FAILED : ::mmap(nullptr, sizeof none, PROT_READ, MAP_SHARED, fd, 0);
    return map == MAP_FAILED ? &none : static_cast<const volatile Offsets*>(map);
  }();
  return *shared;
}

}  // namespace

extern "C" int clock_gettime(clockid_t clock, timespec* out) {
  using Function = int (*)(clockid_t, timespec*);
  static const auto real = reinterpret_cast<Function>(::dlsym(RTLD_NEXT, "clock_gettime"));
  const int result = real(clock, out);
  if (result != 0) return result;
  if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) out->tv_sec += offsets().of_day;
  if (clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE) {
    out->tv_sec += offsets().interval;
    if (const std::int64_t second = offsets().stopped_at; second != 0) *out = {static_cast<time_t>(second), 0};
  }
  return result;
}

// Asio's one timer. When it rings early, what is due is looked for and the rest waits on.
extern "C" int timerfd_settime(int fd, int flags, const itimerspec* wanted, itimerspec* old) noexcept {
  using Function = int (*)(int, int, const itimerspec*, itimerspec*);
  static const auto real = reinterpret_cast<Function>(::dlsym(RTLD_NEXT, "timerfd_settime"));
  itimerspec sooner = *wanted;
  if ((flags & TFD_TIMER_ABSTIME) == 0 && (sooner.it_value.tv_sec > 0 || sooner.it_value.tv_nsec > kLookNanoseconds))
    sooner.it_value = {0, kLookNanoseconds};
  return real(fd, flags, &sooner, old);
}

extern "C" time_t time(time_t* out) {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  if (out != nullptr) *out = now.tv_sec;
  return now.tv_sec;
}

extern "C" int gettimeofday(timeval* out, void*) {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  out->tv_sec = now.tv_sec;
  out->tv_usec = now.tv_nsec / 1000;
  return 0;
}
