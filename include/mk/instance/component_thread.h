#pragma once

#include <map>
#include <memory>

#include "mk/client/cross_thread_client.h"
#include "mk/instance/process.h"

namespace mk::instance {

// The thread of one component of a server, with what the component must not share with others. The component
// is constructed and destroyed in `thread.call()`, during which it may use what belongs to the main loop.
class ComponentThread {
 public:
  ComponentThread(Process& process, const char* name)
      : thread(process.threads.emplace_back(name)), main_(process.loop) {}

  rt::Loop& loop() { return thread.loop(); }
  // This thread's form of one of the API server's clients.
  client::Client& client(client::Client& of_server) {
    auto& made = clients_[&of_server];
    if (!made) made = client::make_cross_thread_client(loop(), main_, of_server);
    return *made;
  }

  rt::LoopThread& thread;
  const std::unique_ptr<rt::Random> random = rt::make_random();

 private:
  rt::Loop& main_;
  std::map<client::Client*, std::unique_ptr<client::Client>> clients_;
};

}  // namespace mk::instance
