#include "server/access.h"

#include <fmt/format.h>

#include <algorithm>

#include "mk/api/editors/authenticationv1.h"
#include "mk/api/editors/authorizationv1.h"
#include "mk/api/node_removal.h"
#include "mk/base/strings.h"

namespace mk::kubelet {

using api::authenticationv1::TokenReview;
using api::authorizationv1::SubjectAccessReview;
using namespace std::chrono_literals;

namespace {

constexpr std::chrono::seconds kTokenTime = 2min, kAllowedTime = 5min;
constexpr std::chrono::seconds kForbiddenTime =
    5s;  // whoever was refused waits for a role that somebody writes
constexpr std::chrono::seconds kNodeCertificateTime = 5s;  // how late a node's removal may take effect
constexpr std::size_t kRememberedMost = 4096;

const api::Gvr kTokenReviews{"authentication.k8s.io", "v1", "tokenreviews"};
const api::Gvr kAccessReviews{"authorization.k8s.io", "v1", "subjectaccessreviews"};

// The API server itself, and those whom it never refuses anything: they are not worth a question, and a node
// that the API server cannot be reached from still gives it its logs.
bool always_may(const std::string& name, const std::vector<std::string>& groups) {
  return name == kApiServerName || std::find(groups.begin(), groups.end(), "system:masters") != groups.end();
}

// Images, where nodes share them: every node runs what the scheduler gives it, so it may have all of them.
bool is_node_for_images(const std::vector<std::string>& groups, std::string_view path) {
  return path.starts_with("/v2/") && std::find(groups.begin(), groups.end(), "system:nodes") != groups.end();
}

// A WebSocket begins with GET, so the method alone would let a reader run commands.
std::string verb_of(std::string_view method, std::string_view path) {
  for (const auto root : {"/exec/", "/attach/", "/portForward/"})
    if (path.starts_with(root)) return "create";
  if (method == "POST") return "create";
  if (method == "GET") return "get";
  if (method == "PUT") return "update";
  if (method == "PATCH") return "patch";
  return method == "DELETE" ? "delete" : "";
}

std::string token_in(std::string_view authorization) {
  constexpr std::string_view kScheme = "bearer ";
  if (authorization.size() <= kScheme.size() || to_lower(authorization.substr(0, kScheme.size())) != kScheme)
    return "";
  return std::string(trim(authorization.substr(kScheme.size())));
}

// Makes room when there are too many: first what is over, then everything.
template <class Table>
void keep_small(Table& table, rt::MonoTime now) {
  if (table.size() < kRememberedMost) return;
  std::erase_if(table, [now](const auto& entry) { return entry.second.until <= now; });
  if (table.size() >= kRememberedMost) table.clear();
}

}  // namespace

std::vector<std::string> node_subresources(std::string_view path) {
  const auto below = [path](std::string_view root) {
    return path == root || (path.starts_with(root) && path.substr(root.size()).starts_with('/'));
  };
  for (const auto& [root, subresource] : {std::pair("/stats", "stats"),
                                          {"/metrics", "metrics"},
                                          {"/logs", "log"},
                                          {"/checkpoint", "checkpoint"},
                                          {"/statusz", "statusz"},
                                          {"/flagz", "configz"}}) {
    if (below(root)) return {subresource};
  }
  for (const auto& [root, subresource] : {std::pair("/pods", "pods"),
                                          {"/healthz", "healthz"},
                                          {"/configz", "configz"},
                                          {"/runningpods", "pods"}}) {
    if (below(root)) return {subresource, "proxy"};
  }
  return {"proxy"};
}

Access::Access(client::Client& client, rt::Clock& clock, std::string node_name)
    : client_(client), clock_(clock), node_name_(std::move(node_name)) {}

rt::Task<Result<void>> Access::check(std::optional<pki::CertificateInfo> certificate,
                                     std::string authorization, std::string method, std::string path) {
  const auto subresources = node_subresources(path);
  User user;
  if (certificate) {
    user.name = certificate->common_name;
    user.groups = certificate->organizations;
    if (always_may(user.name, user.groups)) co_return ok();
    if (user.name.starts_with("system:node:")) {
      MK_CO_ASSIGN(const bool removed, co_await is_removed_node(*certificate));
      if (removed) co_return Error(Reason::kUnauthorized, "Unauthorized");
    }
    if (is_node_for_images(user.groups, path)) co_return ok();
    user.groups.emplace_back("system:authenticated");
  } else {
    std::string token = token_in(authorization);
    if (token.empty()) co_return Error(Reason::kUnauthorized, "Unauthorized");
    MK_CO_ASSIGN(user, co_await user_of_token(std::move(token), subresources.front()));
  }
  const std::string verb = verb_of(method, path);
  for (const auto& subresource : subresources) {
    MK_CO_ASSIGN(const bool allowed, co_await may(user, verb, subresource));
    if (allowed) co_return ok();
  }
  co_return Error(Reason::kForbidden,
                  fmt::format("Forbidden (user={}, verb={}, resource=nodes, subresource(s)=[{}])", user.name,
                              verb, join(subresources, " ")));
}

rt::Task<Result<Access::User>> Access::user_of_token(std::string token, std::string subresource) {
  const auto refused = [] { return Error(Reason::kUnauthorized, "Unauthorized"); };
  const std::string digest = pki::sha256(token);
  if (const auto known = users_.find(digest); known != users_.end() && known->second.until > clock_.mono()) {
    if (!known->second.value) co_return refused();
    if (subresource == "metrics" || subresource == "stats") co_return *known->second.value;
  }
  api::Draft<TokenReview> review;
  review.set_kind();
  review.spec().token().set(token);
  auto answer = co_await client_.create(kTokenReviews, "", review.finish(), client::WriteOptions());
  if (!answer.ok()) co_return refused();  // not remembered: the next one may be answered
  std::optional<User> user;
  const TokenReview said = *answer;
  if (said.status().authenticated()) {
    user.emplace();
    user->name = said.status().user().username();
    user->uid = said.status().user().uid();
    user->groups = api::to_strings(said.status().user().groups());
    user->extra = Owned(said.status().user().extra());
    if (std::find(user->groups.begin(), user->groups.end(), "system:authenticated") == user->groups.end())
      user->groups.emplace_back("system:authenticated");
  }
  keep_small(users_, clock_.mono());
  users_.insert_or_assign(digest, Remembered<std::optional<User>>{user, clock_.mono() + kTokenTime});
  if (!user) co_return refused();
  co_return std::move(*user);
}

rt::Task<Result<bool>> Access::is_removed_node(pki::CertificateInfo certificate) {
  api::Draft<SubjectAccessReview> review;
  review.set_kind();
  const auto spec = review.spec();
  spec.user().set(certificate.common_name);
  set_texts(spec.groups(), certificate.organizations);
  spec.extra()[api::kCertificateExpiryExtra].append().set(std::to_string(certificate.not_after));
  spec.non_resource_attributes().verb().set("get");
  spec.non_resource_attributes().path().set("/healthz");
  const std::string question = review.json();
  if (const auto known = decisions_.find(question);
      known != decisions_.end() && known->second.until > clock_.mono())
    co_return known->second.value;
  const auto answer = co_await review_access(question);
  if (!answer.ok())
    co_return Error(Reason::kInternalError,
                    fmt::format("Authentication error (user={})", certificate.common_name));
  const bool removed = SubjectAccessReview(*answer).status().reason() == api::kNodeRemovedReason;
  keep_small(decisions_, clock_.mono());
  decisions_.insert_or_assign(question, Remembered<bool>{removed, clock_.mono() + kNodeCertificateTime});
  co_return removed;
}

rt::Task<Result<api::Object>> Access::review_access(std::string review) {
  co_return co_await client_.create(kAccessReviews, "", api::Object(SharedBytes(std::move(review))),
                                    client::WriteOptions());
}

rt::Task<Result<bool>> Access::may(User user, std::string verb, std::string subresource) {
  api::Draft<SubjectAccessReview> review;
  review.set_kind();
  const auto spec = review.spec();
  spec.user().set(user.name);
  set_texts(spec.groups(), user.groups);
  if (!user.uid.empty()) spec.uid().set(user.uid);
  spec.extra().set(user.extra.view());
  const auto attributes = spec.resource_attributes();
  attributes.verb().set(verb);
  attributes.version().set("v1");
  attributes.resource().set("nodes");
  attributes.subresource().set(subresource);
  attributes.name().set(node_name_);
  const std::string question = review.json();
  if (const auto known = decisions_.find(question);
      known != decisions_.end() && known->second.until > clock_.mono())
    co_return known->second.value;
  auto answer = co_await review_access(question);
  if (!answer.ok())
    co_return Error(Reason::kInternalError,
                    fmt::format("Authorization error (user={}, verb={}, resource=nodes, subresource={})",
                                user.name, verb, subresource));
  const bool allowed = SubjectAccessReview(*answer).status().allowed();
  keep_small(decisions_, clock_.mono());
  decisions_.insert_or_assign(
      question,
      Remembered<bool>{allowed, clock_.mono() + (allowed ? rt::Duration(kAllowedTime) : kForbiddenTime)});
  co_return allowed;
}

}  // namespace mk::kubelet
