#pragma once

#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "mk/base/advice_steps.h"
#include "mk/net/client.h"
#include "mk/net/server.h"
#include "mk/rt/blocking.h"
#include "mk/rt/clock.h"
#include "mk/rt/event.h"

// The console: pages for a browser, which ask the API with the rights of whoever looks.
namespace mk::console {

// An OpenID issuer that vouches for people: those pages lead to it who have no token.
struct SignIn {
  std::string issuer, client_id;  // "https://login.shop.example"; "": there is none
};

// The cluster's name, and how the commands in findings reach it.
struct Site {
  std::string name = {};
  AdviceReader reader = {};
  std::string ns = {};  // where a user starts who may not read all namespaces
};

// What is below /console/: the pages, for everybody, and mk's verdicts on what the viewer may read.
class Pages {
 public:
  // `api` is asked for the objects that findings are about.
  Pages(net::HttpClient& api, rt::Clock& clock, SignIn sign_in = {}, Site site = {})
      : api_(api), clock_(clock), sign_in_(std::move(sign_in)), site_(std::move(site)) {}

  static bool handles(std::string_view path);
  static bool reads_cluster(std::string_view path);
  // `authorization` is the header with the rights to look with; nullopt: `api` has them by itself.
  rt::Task<> answer(std::shared_ptr<net::Exchange> exchange, std::optional<std::string> authorization);

 private:
  // Each examination holds a copy of the cluster, so they run one at a time.
  struct Queue {
    std::list<std::optional<std::string>> authorizations;  // the first one is being served
    rt::Event moved;
  };
  class Turn;

  rt::Task<Result<std::string>> find(const net::Request& asked, std::optional<std::string> authorization);

  net::HttpClient& api_;
  rt::Clock& clock_;
  const SignIn sign_in_;
  const Site site_;
  const std::shared_ptr<Queue> queue_ = std::make_shared<Queue>();
  rt::BlockingPool pool_{1};
};

// The way of one person's browser to a cluster, by `api` and its credentials, which stay here. It listens on
// this machine's loopback, for browsers that know `secret`.
class Door {
 public:
  virtual ~Door() = default;
  virtual std::string address() const = 0;  // to open, with the secret in it
  virtual rt::Task<> stop() = 0;
};
Result<std::unique_ptr<Door>> open_door(rt::Loop& loop, rt::Clock& clock, net::HttpClient& api, int port,
                                        std::string secret, Site site = {});

}  // namespace mk::console
