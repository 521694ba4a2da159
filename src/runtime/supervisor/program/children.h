#pragma once

#include <sys/signalfd.h>
#include <sys/wait.h>

#include "state.h"

// The supervisor's children: calls of the OCI runtime, containers and commands, from their start until they
// are reaped.
namespace mk::supervisor {
namespace {

Container* find(const char* id) {
  for (Container* container = containers; container; container = container->next)
    if (strcmp(container->id, id) == 0) return container;
  return nullptr;
}

// Runs runc with these descriptors as its stdio (-1: /dev/null). The argument list ends with nullptr.
pid_t run_runc(const char* const* arguments, int in, int out, int err) {
  const pid_t pid = fork();
  if (pid != 0) return pid;
  setpgid(0, 0);
  reset_signals();
  sigprocmask(SIG_SETMASK, &old_mask, nullptr);
  const int null = open("/dev/null", O_RDWR | O_CLOEXEC);
  dup2(in >= 0 ? in : null, 0);
  dup2(out >= 0 ? out : null, 1);
  dup2(err >= 0 ? err : null, 2);
  exec_runtime(arguments);
  _exit(127);
}

Operation* add_operation(Operation::Kind kind, pid_t runc, const Request& request, Container* container) {
  auto* operation = new Operation();
  operation->kind = kind;
  operation->runc = runc;
  operation->connection = request.connection;
  snprintf(operation->request, sizeof operation->request, "%s", request.field[0]);
  operation->container = container;
  operation->deadline = mono_ms() + kRuncMs;
  operation->next = operations;
  operations = operation;
  return operation;
}

void record_exit(Container& container, int status) {
  container.exited = true;
  container.finished_at = now_ns();
  container.exit_signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
  container.exit_code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
  container.count_oom();
  // With its own pid namespace all its processes are gone: what they wrote is in the pipes, the log is
  // complete now.
  container.drain(false, true);
  container.drain(true, true);
  char path[300], text[160];
  snprintf(path, sizeof path, "containers/%s/%s", container.id, kExitName);
  snprintf(text, sizeof text, "%d %d %d %lld %lld\n", container.exit_code, container.exit_signal,
           container.oom ? 1 : 0, static_cast<long long>(container.started_at),
           static_cast<long long>(container.finished_at));
  write_record(path, text);
  container.pid = 0;
  close_fd(container.in);
  tell_watchers(container);
}

void report_exec_exit(int connection, int status) {
  Message message;
  message.add("0").add("exec-exit").add(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
  message.add(WIFSIGNALED(status) ? WTERMSIG(status) : 0);
  send_message(connection, message);
}

void end_exec(Exec** link, int status) {
  const Exec exec = **link;
  delete *link;
  *link = exec.next;
  report_exec_exit(exec.connection, status);
}

void child_ended(pid_t pid, int status) {
  for (Container* container = containers; container; container = container->next)
    if (container->pid == pid) return record_exit(*container, status);
  for (Exec** link = &execs; *link; link = &(*link)->next)
    if ((*link)->pid == pid) return end_exec(link, status);
  for (Operation* operation = operations; operation; operation = operation->next)
    operation->orphans = new Orphan{pid, status, operation->orphans};
}

// The end of the process that a call has started, or nullptr if that process has yet to be reaped. The kernel
// is asked first, because an orphan's pid is free for reuse.
const Orphan* early_end(const Operation& operation, pid_t pid) {
  siginfo_t info;
  if (waitid(P_PID, id_t(pid), &info, WEXITED | WNOHANG | WNOWAIT) == 0) return nullptr;
  const Orphan* orphan = operation.orphans;
  while (orphan != nullptr && orphan->pid != pid) orphan = orphan->next;
  return orphan;
}

void take_console(Container& container) {
  const int connection = accept4(container.console, nullptr, nullptr, SOCK_CLOEXEC);
  if (connection < 0) return;
  char data[64];
  iovec part{data, sizeof data};
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))];
  msghdr header{};
  header.msg_iov = &part;
  header.msg_iovlen = 1;
  header.msg_control = control;
  header.msg_controllen = sizeof control;
  if (recvmsg(connection, &header, MSG_CMSG_CLOEXEC) > 0) {
    const cmsghdr* item = CMSG_FIRSTHDR(&header);
    if (item != nullptr && item->cmsg_type == SCM_RIGHTS) {
      memcpy(&container.out, CMSG_DATA(item), sizeof container.out);
      fcntl(container.out, F_SETFL, O_NONBLOCK);
      container.in = fcntl(container.out, F_DUPFD_CLOEXEC, 3);
    }
  }
  close(connection);
  close_fd(container.console);
}

void remove_container(Container* gone) {
  for (Container** link = &containers; *link; link = &(*link)->next) {
    if (*link != gone) continue;
    *link = gone->next;
    break;
  }
  for (Operation* operation = operations; operation; operation = operation->next)
    if (operation->container == gone) operation->container = nullptr;
  close_fd(gone->in), close_fd(gone->out), close_fd(gone->err), close_fd(gone->console);
  while (Watcher* watcher = gone->watchers) {
    gone->watchers = watcher->next;
    watcher->drop();
    delete watcher;
  }
  delete gone;
}

void created(const Operation& operation, bool good, Message& message) {
  Container* container = operation.container;
  if (container == nullptr) return;
  if (!good) return remove_container(container);
  if (container->tty && container->console >= 0) take_console(*container);
  char path[300];
  snprintf(path, sizeof path, "containers/%s/pid", container->id);
  container->pid = read_pid(path);
  message.add(container->pid);
  if (operation.kind == Operation::kRun) container->started = true, container->started_at = now_ns();
  if (const Orphan* end = early_end(operation, container->pid)) record_exit(*container, end->status);
}

// Returns the command's end if it has ended already.
const Orphan* exec_started(const Operation& operation, bool good, Message& message) {
  char path[128];
  snprintf(path, sizeof path, "%s.pid", operation.exec_name);
  const pid_t pid = good ? read_pid(path) : 0;
  unlink(path);
  if (good) message.add(pid);
  if (pid <= 0) return nullptr;
  if (const Orphan* end = early_end(operation, pid)) return end;
  execs = new Exec{pid, operation.connection, execs};
  if (operation.connection < 0) kill(-pid, SIGKILL), kill(pid, SIGKILL);
  return nullptr;
}

void finish_operation(Operation** link, int status) {
  Operation operation = **link;
  Operation* gone = *link;
  *link = gone->next;
  delete gone;
  const bool good = WIFEXITED(status) && WEXITSTATUS(status) == 0;
  Message message;
  message.add(operation.request).add(good ? "ok" : "err");
  if (operation.kind == Operation::kCreate || operation.kind == Operation::kRun)
    created(operation, good, message);
  if (operation.kind == Operation::kStart && good && operation.container != nullptr) {
    operation.container->started = true;
    tell_watchers(*operation.container);
  }
  const Orphan* end = operation.kind == Operation::kExec ? exec_started(operation, good, message) : nullptr;
  send_message(operation.connection, message);
  // After the answer, so that an agent hears of the start before the end.
  if (end != nullptr) report_exec_exit(operation.connection, end->status);
  while (const Orphan* orphan = operation.orphans) {
    operation.orphans = orphan->next;
    delete orphan;
  }
}

void reap() {
  signalfd_siginfo info;
  while (read(signals, &info, sizeof info) > 0) {
  }
  int status = 0;
  for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
    if (pid == pid_namespace) _exit(1);
    Operation** link = &operations;
    while (*link && (*link)->runc != pid) link = &(*link)->next;
    if (*link)
      finish_operation(link, status);
    else
      child_ended(pid, status);
  }
}

}  // namespace
}  // namespace mk::supervisor
