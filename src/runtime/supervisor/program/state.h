#pragma once

#include <sys/socket.h>

#include "../protocol.h"
#include "container.h"
#include "user_namespace.h"

// What a supervisor knows, and how it talks. One process, one thread, included by its main file alone.
namespace mk::supervisor {
namespace {

constexpr int kConnectionsMax = 200;
constexpr int kPollMax = 1000;
constexpr int64_t kRuncMs = 120000;    // then runc is killed
constexpr int64_t kStalledMs = 10000;  // then a watcher is let go
constexpr int kUnsentMax = 4096;       // messages; an agent that is so far behind has to connect again

struct Unsent;

struct Connection {
  int fd = -1;
  bool watching = false;
  int unsent_count = 0;  // of the messages for which the socket had no room
  Unsent *first_unsent = nullptr, *last_unsent = nullptr;
};

// The end of an unknown child. A container or a command may end before runc has reported its pid.
struct Orphan {
  pid_t pid;
  int status;
  Orphan* next;
};

// A runc that runs, and what follows when it ends.
struct Operation {
  enum Kind { kCreate, kRun, kStart, kExec } kind;
  pid_t runc;
  int connection;  // -1: nobody waits any more
  char request[24];
  Container* container;
  char exec_name[64];
  int64_t deadline;
  Orphan* orphans;  // that were reaped during this call, the latest first
  Operation* next;
};

// A program exec'ed in a container.
struct Exec {
  pid_t pid;
  int connection;
  Exec* next;
};

Options options;
Connection connections[kConnectionsMax];
Container* containers;
Operation* operations;
Exec* execs;
pid_t pid_namespace;
int listener = -1, signals = -1;
sigset_t old_mask;
unsigned console_number;

// --- the OCI runtime

// The descriptor keeps the program usable for this pod after its package has been removed.
bool keep_runtime_open() {
  const int fd = open(options.runc, O_PATH | O_CLOEXEC);
  return fd >= 0 && dup3(fd, kRuntimeDescriptor, O_CLOEXEC) >= 0 && close(fd) == 0;
}

// For a child of the supervisor. The path comes first, so that an update of the runtime applies to running
// pods.
void exec_runtime(const char* const* arguments) {
  execv(options.runc, const_cast<char* const*>(arguments));
  fexecve(kRuntimeDescriptor, const_cast<char* const*>(arguments), environ);
}

// --- messages

struct Message {
  char data[512];  // the longest message is the event of a container
  size_t size = 0;
  Message& add(const char* text) {
    const size_t length = strlen(text) + 1;
    if (size + length <= sizeof data) memcpy(data + size, text, length), size += length;
    return *this;
  }
  Message& add(int64_t number) {
    char text[24];
    snprintf(text, sizeof text, "%lld", static_cast<long long>(number));
    return add(text);
  }
};

struct Request {
  int connection;
  const char* field[kFieldsMax];
  int count;
  int fds[kDescriptorsMax];
  int fd_count;
};

struct Unsent {
  Message message;
  int fd;  // a copy of the descriptor that goes with it, or -1
  Unsent* next;
};

void forget_connection(int index);

// Returns 0, or the error number.
int send_now(int socket, const Message& message, int fd) {
  iovec part{const_cast<char*>(message.data), message.size};
  msghdr header{};
  header.msg_iov = &part;
  header.msg_iovlen = 1;
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {};
  if (fd >= 0) {
    header.msg_control = control;
    header.msg_controllen = sizeof control;
    cmsghdr* item = CMSG_FIRSTHDR(&header);
    item->cmsg_level = SOL_SOCKET;
    item->cmsg_type = SCM_RIGHTS;
    item->cmsg_len = CMSG_LEN(sizeof(int));
    memcpy(CMSG_DATA(item), &fd, sizeof fd);
  }
  return sendmsg(socket, &header, MSG_NOSIGNAL | MSG_DONTWAIT) < 0 ? errno : 0;
}

void drop_first_unsent(Connection& connection) {
  Unsent* first = connection.first_unsent;
  connection.first_unsent = first->next;
  --connection.unsent_count;
  close_fd(first->fd);
  delete first;
}

void send_unsent(int index) {
  Connection& connection = connections[index];
  while (const Unsent* first = connection.first_unsent) {
    const int error = send_now(connection.fd, first->message, first->fd);
    if (error == EAGAIN) return;
    if (error != 0) return forget_connection(index);
    drop_first_unsent(connection);
  }
}

void send_message(int index, const Message& message, int fd = -1) {
  if (index < 0 || connections[index].fd < 0) return;
  Connection& connection = connections[index];
  const int error = connection.unsent_count > 0 ? EAGAIN : send_now(connection.fd, message, fd);
  if (error == 0) return;
  if (error != EAGAIN || connection.unsent_count == kUnsentMax) return forget_connection(index);
  auto* unsent = new Unsent{message, fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 3), nullptr};
  (connection.unsent_count++ == 0 ? connection.first_unsent : connection.last_unsent->next) = unsent;
  connection.last_unsent = unsent;
}

void answer(const Request& request, bool good, const char* text = nullptr) {
  Message message;
  message.add(request.field[0]).add(good ? "ok" : "err");
  if (text != nullptr) message.add(text);
  send_message(request.connection, message);
}

void send_state(int connection, const Container& container) {
  Message message;
  message.add("0").add("container").add(container.id);
  message.add(container.exited ? "exited" : container.started ? "running" : "created");
  message.add(container.pid).add(container.exit_code).add(container.exit_signal).add(container.oom ? 1 : 0);
  message.add(container.started_at).add(container.finished_at);
  send_message(connection, message);
}

void tell_watchers(const Container& container) {
  for (int i = 0; i < kConnectionsMax; ++i)
    if (connections[i].fd >= 0 && connections[i].watching) send_state(i, container);
}

}  // namespace
}  // namespace mk::supervisor
