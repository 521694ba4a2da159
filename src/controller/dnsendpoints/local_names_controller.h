#pragma once

#include <map>
#include <set>

#include "kit/controller.h"
#include "mk/api/local_names.h"

namespace mk::controller {

// Decides which Service each .local name leads to, and stores that for the nodes (mk/api/local_names.h). A
// name stays with its holder. The age of objects does not tell who was first, because an old one can get a
// new name.
class LocalNamesController : public Controller {
 public:
  // Others wait for so long after the holder has given up a name, because it may only be replacing its
  // object.
  static constexpr auto kHandover = std::chrono::minutes(2);

  explicit LocalNamesController(Context& context);

 private:
  struct Request {
    std::string host;
    api::Key service;
    bool is_of_routes = false;
  };
  using Refusals = std::set<std::pair<api::Key, std::string>>;

  rt::Task<Result<void>> reconcile(api::Key key) override;
  std::vector<Request> requests(Refusals& refusals);
  api::LocalNameMap kept_names(const api::LocalNameMap& stored, const std::vector<Request>& requests);

  client::Informer &services_, &slices_, &maps_;
  std::map<std::string, rt::MonoTime> given_up_at_;
  Refusals told_;
};

}  // namespace mk::controller
