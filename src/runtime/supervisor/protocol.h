#pragma once

// What the agent and a pod's supervisor say to each other over <pod folder>/s, a SOCK_SEQPACKET socket: one
// message is one packet of NUL-terminated fields. Shared by both programs: no library types here.
//
//   request: <number> <verb> <arguments...>      answer: <number> "ok"|"err" <results or text...>
//
//   create <id> <bundle> <log path> <flags: i stdin, o stdin once, t tty, r start it too> <oom file>
//          -> ok <pid>; on err runc's log is in containers/<id>/runc.log
//   start <id>                      -> ok; it follows the flag r too, which earlier supervisors ignore
//   kill <id> <signal>              -> ok, also when it has exited
//          both wait for a call of the runtime that creates or starts the container, and may be repeated
//   exec <id> <name> <process.json> <console socket or "">   with three descriptors for its stdio
//          -> ok <pid>; later "exec-exit <code> <signal>" on the same connection, whose end kills the program
//   reopen <id>                     -> ok; its log was moved away, a new one begins
//   attach <id> <flags: i stdin>    with descriptors for stdout and stderr (one with a tty)
//          -> ok, with a descriptor of its stdin (or pty) if asked for
//   list   -> one "container" event per container, then ok <version>
//   watch  -> the same; from now on "container" events on this connection
//   forget <id>                     closes its streams; its exit record stays
//   quit                            kills everything and ends
//
//   event: 0 container <id> <created|running|exited> <pid> <exit code> <signal> <oom 0|1> <started ns>
//   <finished ns>
namespace mk::supervisor {

// Supervisors outlive upgrades and downgrades of mk. A new version may therefore only add verbs, add events,
// and append fields to answers and events; a request with other arguments needs a new verb. The agent must
// not send a verb that is newer than the supervisor.
//   1: the answer to "list" and "watch" has no version
//   2: it has the version
constexpr int kFirstProtocolVersion = 1;
constexpr int kProtocolVersion = 2;

constexpr unsigned kMessageMax = 8192;
constexpr int kFieldsMax = 16;
constexpr int kDescriptorsMax = 3;
constexpr const char* kSocketName = "s";
constexpr const char* kExists = "exists";      // the refusal of "create" for a known id
constexpr int kRuntimeDescriptor = 8;          // the supervisor keeps the pod's OCI runtime open there
constexpr const char* kTrialOutput = "trial";  // the line that the trial container prints
constexpr int kUsersDescriptor = 9;  // the supervisor has the pod's user namespace open there, if it has one
constexpr const char* kExitName =
    "exit";  // containers/<id>/exit: "<code> <signal> <oom> <started ns> <finished ns>\n"

}  // namespace mk::supervisor
