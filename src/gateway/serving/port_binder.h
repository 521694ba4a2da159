#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "mk/base/result.h"
#include "mk/base/unique_fd.h"
#include "mk/gateway/gateway.h"
#include "mk/rt/loop.h"
#include "table/ports.h"

namespace mk::gateway {

// Opens the sockets that the serving process accepts from, because that process may not bind ports below
// 1024. It never reads from them.
class PortBinder {
 public:
  // `evict` ends the processes whose sockets were inherited.
  PortBinder(rt::Loop& loop, const GatewayOptions& options, std::function<void()> evict)
      : loop_(loop), options_(options), evict_(std::move(evict)) {}

  void inherit(std::vector<UniqueFd> sockets);  // for the next bind()
  // Sets `port` and `error`, and closes all other sockets. Earlier bindings take precedence. The same
  // bindings get the same spare ports after a restart.
  void bind(std::vector<Binding>& bindings);
  void close();
  std::vector<int> descriptors() const;

 private:
  using Key = std::pair<int, bool>;  // the number, and whether it is of UDP
  using Sockets = std::map<Key, UniqueFd>;

  Result<UniqueFd> open(Key key);
  Result<void> claim(int port, const Binding& binding, Sockets& claimed);
  int claim_spare(const Binding& binding, Sockets& claimed);

  rt::Loop& loop_;
  const GatewayOptions& options_;
  const std::function<void()> evict_;
  std::vector<UniqueFd> inherited_;
  Sockets sockets_;
  std::set<Key> closed_;       // the sockets that drop the packets of outside clients
  std::map<int, int> spares_;  // by the port of a door
};

}  // namespace mk::gateway
