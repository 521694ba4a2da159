#pragma once

#include <string>

#include "mk/base/result.h"
#include "mk/rt/clock.h"
#include "plugins/message.h"

namespace mk::kubelet {

// A unary call to a plugin on its unix socket; the answer's bytes. A failure reads as Kubernetes' own do
// ("rpc error: code = NotFound desc = ..."); its reason: kNotFound, kTimeout (DeadlineExceeded too),
// kAlreadyExists, kInvalid, kNotImplemented... where gRPC's code has one, else kInternalError.
rt::Task<Result<std::string>> call_plugin(rt::Clock& clock, std::string socket, std::string method,
                                          Message request, rt::Duration limit);

// The gRPC status codes that decide what a caller does next. Others keep their numbers.
enum class RpcCode {
  kOk = 0,
  kCanceled = 1,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kNotFound = 5,
  kResourceExhausted = 8,
  kAborted = 10,
  kOutOfRange = 11,
  kInternal = 13,
  kUnavailable = 14,
};

struct PluginReply {
  RpcCode code;
  Result<std::string> answer;

  // The operation has failed and is not running in the plugin. After any other error it may still succeed.
  bool failed_for_certain() const;
};

// call_plugin() with the status code.
rt::Task<PluginReply> ask_plugin(rt::Clock& clock, std::string socket, std::string method, Message request,
                                 rt::Duration limit);

// gRPC's code for an error, where mk is the one who answers.
int grpc_code(Reason reason);

}  // namespace mk::kubelet
