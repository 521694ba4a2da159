#pragma once

#include <map>
#include <string>
#include <vector>

#include "mk/api/object.h"
#include "mk/base/problems.h"

namespace mk::client {

// Gives each namespace the same share of something that a component derives from objects. Its oldest objects
// fit as long as their costs together do, so every node decides alike, whatever the order of the changes.
// A namespace beyond its share is a lasting problem (mk/base/problems.h).
class NamespaceShares {
 public:
  // `resource` is the plural of the objects, and `what` names what they cost, such as "Service rules".
  NamespaceShares(std::string resource, std::string what, std::size_t share);

  // Both return the other objects that have begun or ceased to fit.
  std::vector<api::Key> put(const api::Object& object, std::size_t cost);
  std::vector<api::Key> erase(const api::Key& key);

  bool fits(const api::Key& key) const;  // true for an unknown object
  std::string refusal() const;           // the end of a sentence about an object that does not fit

 private:
  using Age = std::pair<std::string, std::string>;  // the creation time and the name
  struct Account {
    std::map<std::string, std::string> created;  // by name
    std::map<Age, std::size_t> fitting, beyond;  // costs; all of `fitting` are older than all of `beyond`
    std::size_t used = 0;                        // by `fitting`

    void remove(const std::string& name);
  };

  std::vector<api::Key> settle(const api::Key& changed);

  const std::string resource_, what_;
  const std::size_t share_;
  std::map<std::string, Account> accounts_;
  ProblemReporter problems_;
};

}  // namespace mk::client
