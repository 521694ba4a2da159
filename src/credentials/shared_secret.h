#pragma once

#include <functional>
#include <memory>
#include <string>

#include "mk/api/json.h"
#include "mk/client/informer.h"
#include "mk/instance/process.h"
#include "mk/rt/group.h"

namespace mk::credentials {

// What all servers of a cluster know and may change while they run: a Secret of kube-system, sealed so that
// only servers read it.
class SharedSecret {
 public:
  struct Name {
    const char* secret;  // and the last part of its type
    const char* sealed;  // what the seal is for
  };
  struct Value {
    api::Json json;       // null: there is none, or none that this cluster has sealed
    std::string version;  // of the Secret; "": there is none
  };

  SharedSecret(instance::Process& process, client::Client& admin, Name name, std::string key);

  rt::Task<Result<Value>> read();
  // In place of what had this version. kConflict, kAlreadyExists: another server was first.
  rt::Task<Result<void>> write(api::Json json, std::string version);
  // Hears what is there, and every change.
  void follow(rt::Group& group, std::function<void(const api::Json& json)> changed);

 private:
  api::Json open(const api::Object& secret) const;

  instance::Process& process_;
  client::Client& admin_;
  const Name name_;
  const std::string key_;
  std::unique_ptr<client::Informer> informer_;
};

}  // namespace mk::credentials
