#include "mk/base/crash.h"

#include <execinfo.h>
#include <link.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <csignal>
#include <cstring>
#include <memory>

#include "mk/base/strings.h"
#include "mk/base/version.h"
#include "work_table.h"

namespace mk {
namespace {

constexpr std::array kFatalSignals{SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGTRAP, SIGABRT};

// Where the executable is loaded, and its build id.
struct ExecutableImage {
  std::uintptr_t base = 0, begin = UINTPTR_MAX, end = 0;
  std::string build_id;
};

std::string build_id_in(std::string_view notes) {
  const auto padded = [](std::size_t size) { return (size + 3) & ~std::size_t{3}; };
  for (ElfW(Nhdr) note{}; notes.size() >= sizeof note;) {
    std::memcpy(&note, notes.data(), sizeof note);
    const std::size_t description = sizeof note + padded(note.n_namesz);
    if (description + padded(note.n_descsz) > notes.size()) break;
    if (note.n_type == NT_GNU_BUILD_ID) return hex(notes.substr(description, note.n_descsz));
    notes.remove_prefix(description + padded(note.n_descsz));
  }
  return "";
}

int read_executable_image(dl_phdr_info* info, std::size_t, void* result) {
  auto& image = *static_cast<ExecutableImage*>(result);
  image.base = info->dlpi_addr;
  for (int i = 0; i < info->dlpi_phnum; ++i) {
    const auto& segment = info->dlpi_phdr[i];
    const std::uintptr_t address = image.base + segment.p_vaddr;
    if (segment.p_type == PT_LOAD) {
      image.begin = std::min(image.begin, address);
      image.end = std::max<std::uintptr_t>(image.end, address + segment.p_memsz);
    } else if (segment.p_type == PT_NOTE && image.build_id.empty()) {
      // NOLINTNEXTLINE(performance-no-int-to-ptr): ELF gives addresses as integers
      image.build_id = build_id_in({reinterpret_cast<const char*>(address), segment.p_memsz});
    }
  }
  return 1;  // the executable is the first object
}

const ExecutableImage& executable_image() {
  static const ExecutableImage* const image = [] {  // never destroyed: a crash may follow exit()
    auto* out = new ExecutableImage;
    ::dl_iterate_phdr(read_executable_image, out);
    return out;
  }();
  return *image;
}

// Text in a fixed buffer, because a signal handler must not allocate.
class CrashText {
 public:
  // Replaces control characters, since an object's name may come from a client.
  CrashText& operator<<(std::string_view text) {
    for (const char c : text.substr(0, buffer_.size() - 1 - size_))
      buffer_[size_++] = static_cast<unsigned char>(c) < 0x20 ? '?' : c;
    return *this;
  }
  CrashText& number(std::uintptr_t value, int base) {
    std::array<char, 24> digits{};
    return *this << std::string_view(digits.data(),
                                     std::to_chars(digits.begin(), digits.end(), value, base).ptr);
  }
  // Offsets in the executable, innermost first. Frames of shared libraries are left out.
  CrashText& stack() {
    std::array<void*, 128> frames{};
    const int count = ::backtrace(frames.data(), frames.size());
    const ExecutableImage& image = executable_image();
    for (int i = 0; i < count; ++i) {
      const auto address = reinterpret_cast<std::uintptr_t>(frames[i]);
      // A return address is behind its call, and may already belong to the next function.
      if (address > image.begin && address < image.end) (*this << " 0x").number(address - 1 - image.base, 16);
    }
    return *this;
  }
  std::string_view view() const { return {buffer_.data(), size_}; }
  void print_line() {
    buffer_[size_] = '\n';
    std::ignore = ::write(STDERR_FILENO, buffer_.data(), size_ + 1);
  }

 private:
  std::array<char, 3072> buffer_{};
  std::size_t size_ = 0;
};

std::array<struct sigaction, NSIG> previous_actions;

void report_crash(int signal, siginfo_t* info, void*) {
  // Another process, such as systemd's watchdog, interrupts an arbitrary thread.
  const bool is_fault = info->si_code > 0, is_own = is_fault || info->si_pid == ::getpid();
  detail::WorkTable& table = detail::work_table();
  if (!table.crashed.exchange(true)) {
    std::array<char, 16> thread{};
    ::prctl(PR_GET_NAME, thread.data());
    if (is_own) {
      table.crashed_thread = ::pthread_self();
      table.crashed_thread_name = thread;
    }
    ((CrashText() << "mk: crashed with signal ").number(signal, 10) << " in thread " << thread.data())
        .print_line();
    (CrashText() << "mk: version " << kVersion << ", build id " << executable_image().build_id).print_line();
    table.blame_for_signal();
    for (std::size_t i = 0; i < table.slots.size(); ++i)
      if (const auto& slot = table.slots[i]; table.is_suspect(i))
        (CrashText() << "mk: in work: " << slot.component.data() << " " << slot.object.data()).print_line();
    (CrashText() << "mk: stack:").stack().print_line();
  }
  // A fault happens again after the return, so that a sanitizer's handler sees the original context.
  ::sigaction(signal, &previous_actions[signal], nullptr);
  if (!is_fault || signal == SIGTRAP) std::ignore = ::raise(signal);
}

class AlternateStack {
 public:
  AlternateStack() {
    stack_t stack{};
    if (::sigaltstack(nullptr, &stack) != 0 || (stack.ss_flags & SS_DISABLE) == 0) return;
    memory_ = std::make_unique_for_overwrite<char[]>(kSize);
    stack = {memory_.get(), 0, kSize};
    ::sigaltstack(&stack, nullptr);
  }
  ~AlternateStack() {
    const stack_t none{nullptr, SS_DISABLE, 0};
    if (memory_) ::sigaltstack(&none, nullptr);
  }
  AlternateStack(const AlternateStack&) = delete;
  AlternateStack& operator=(const AlternateStack&) = delete;

 private:
  static constexpr std::size_t kSize = std::size_t{64} << 10;
  std::unique_ptr<char[]> memory_;
};

}  // namespace

void install_crash_handler() {
  CrashText().stack();  // the first call loads the unwinder and allocates
  prepare_thread_for_crash();
  struct sigaction action {};
  action.sa_sigaction = report_crash;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  for (const int signal : kFatalSignals) ::sigaction(signal, &action, &previous_actions[signal]);
}

void prepare_thread_for_crash() {
  static thread_local const AlternateStack stack;
}

AssertionFailure::AssertionFailure(const std::string& message)
    : std::logic_error(message), stack(trim(CrashText().stack().view())) {}

std::string stack_of(const std::exception& exception) {
  const auto* failure = dynamic_cast<const AssertionFailure*>(&exception);
  return failure == nullptr ? "" : failure->stack;
}

}  // namespace mk
