#pragma once

#include <string>

#include "cacher/cacher.h"
#include "http/call.h"

namespace mk::apiserver {

// pods/proxy and services/proxy: any HTTP request, passed on to a pod; and that part of nodes/proxy that does
// not mean the kubelet.
class EndpointProxy {
 public:
  EndpointProxy(rt::Loop& loop, rt::Clock& clock, Cacher& cacher)
      : loop_(loop), clock_(clock), cacher_(cacher) {}

  static bool handles(const RequestInfo& info);
  rt::Task<> handle(Call& call);

 private:
  Result<std::string> address(const Call& call);

  rt::Loop& loop_;
  rt::Clock& clock_;
  Cacher& cacher_;
  std::size_t turn_ = 0;
};

}  // namespace mk::apiserver
