#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "mk/net/forward.h"
#include "mk/rt/event.h"

namespace mk::gateway {

// A copy of a request, for a server whose answer nobody hears.
class Copy {
 public:
  // More of the body, where it follows. Nobody waits for the server: one that falls far behind gets no more.
  void write(std::string_view data);
  void finish();
  void give_up();

  // Until the answer has ended, or the copy was given up.
  static rt::Task<> send(std::shared_ptr<Copy> self, net::Forwarder& forwarder, net::Server server,
                         net::Request request, bool follows);

 private:
  std::string waiting_;
  bool ended_ = false, given_up_ = false;
  rt::Event news_;
};

// Those of one request. They are given up with the object, unless finish() was called before.
class Copies {
 public:
  Copies() = default;
  Copies(Copies&&) = default;
  Copies& operator=(Copies&&) = delete;
  ~Copies();

  void add(std::shared_ptr<Copy> copy) { all_.push_back(std::move(copy)); }
  void write(std::string_view data);
  void finish();

 private:
  std::vector<std::shared_ptr<Copy>> all_;
};

}  // namespace mk::gateway
