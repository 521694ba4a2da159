#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mk/client/client.h"
#include "mk/pki/certificate.h"
#include "mk/rt/clock.h"
#include "view/owned.h"

namespace mk::kubelet {

constexpr std::string_view kApiServerName = "kube-apiserver-kubelet-client";

// Who may use the kubelet's API, as Kubernetes' kubelet decides it: certificates of the cluster say who
// somebody is, of bearer tokens the API server is asked (TokenReview), and so it is whether they may
// (SubjectAccessReview: the verb of the method on a subresource of this node). Answers are remembered for as
// long as there, but a remembered token opens only the metrics, so that a revocation takes effect at once.
class Access {
 public:
  Access(client::Client& client, rt::Clock& clock, std::string node_name);

  // kUnauthorized: nobody known; kForbidden: known, and may not; kInternalError: the API server cannot be
  // asked. `authorization`: the header. `path` is decoded and has no empty segments, as the router sees it.
  // exec, attach and portForward need "create" with any method. The certificate of a removed node is unknown.
  rt::Task<Result<void>> check(std::optional<pki::CertificateInfo> certificate, std::string authorization,
                               std::string method, std::string path);

 private:
  struct User {
    std::string name, uid;
    std::vector<std::string> groups;
    Owned<api::Map<api::List<std::string_view>>> extra;
  };
  template <class T>
  struct Remembered {
    T value;
    rt::MonoTime until;
  };

  rt::Task<Result<User>> user_of_token(std::string token, std::string subresource);
  rt::Task<Result<bool>> is_removed_node(pki::CertificateInfo certificate);
  rt::Task<Result<api::Object>> review_access(std::string review);
  rt::Task<Result<bool>> may(User user, std::string verb, std::string subresource);

  client::Client& client_;
  rt::Clock& clock_;
  const std::string node_name_;
  std::map<std::string, Remembered<std::optional<User>>>
      users_;                                          // by digest of their token; nullopt: refused
  std::map<std::string, Remembered<bool>> decisions_;  // by the review that was asked
};

// The subresources of a node that a path belongs to; the right to one of them is enough.
std::vector<std::string> node_subresources(std::string_view path);

}  // namespace mk::kubelet
