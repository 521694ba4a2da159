#include "auth/impersonation.h"

#include "auth/authenticator_options.h"
#include "auth/streams.h"
#include "mk/api/validation.h"
#include "mk/base/strings.h"

namespace mk::apiserver {
namespace {

constexpr std::string_view kExtraPrefix = "impersonate-extra-", kNodePrefix = "system:node:";
constexpr const char* kAuthenticationGroup = "authentication.k8s.io";

Result<UserInfo> wanted_user(const net::Headers& headers, bool& any) {
  UserInfo wanted;
  for (const auto& [name, value] : headers.all()) {
    if (name.size() < std::string_view("impersonate-").size() || (name[0] | 0x20) != 'i') continue;
    const std::string header = to_lower(name);
    if (!header.starts_with("impersonate-")) continue;
    if (header == "impersonate-user") {
      wanted.name = value;
    } else if (header == "impersonate-uid") {
      wanted.uid = value;
    } else if (header == "impersonate-group") {
      wanted.groups.push_back(value);
    } else if (header.starts_with(kExtraPrefix)) {
      // Keys may be percent-encoded, as header names cannot spell all of them; a broken escape stands as it
      // is.
      const std::string key = header.substr(kExtraPrefix.size());
      wanted.extra[to_lower(url_decode(key, false).value_or(key))].push_back(value);
    } else {
      continue;
    }
    any = true;
  }
  if (any && wanted.name.empty())
    return Error(Reason::kBadRequest,
                 "requested impersonation of groups, uid or extra without impersonating a user");
  return wanted;
}

// "" unless the user is a node.
std::string node_named_by(std::string_view user) {
  if (!user.starts_with(kNodePrefix)) return "";
  user.remove_prefix(kNodePrefix.size());
  return api::check_dns1123_subdomain(user).empty() ? std::string(user) : "";
}

// Is the requester a service account whose token is bound to a pod on that node?
bool runs_on(const UserInfo& requester, const std::string& node) {
  std::string ns, name;
  const auto bound = requester.extra.find("authentication.kubernetes.io/node-name");
  return split_service_account(requester.name, ns, name) && bound != requester.extra.end() &&
         bound->second == std::vector{node};
}

// The constrained modes that can apply, in the order in which Kubernetes tries them.
std::vector<std::string> modes_for(const UserInfo& requester, const UserInfo& wanted) {
  std::string ns, name;
  const std::string node = node_named_by(wanted.name);
  if (node.empty() && !split_service_account(wanted.name, ns, name)) return {"user-info"};
  if (!wanted.uid.empty() || !wanted.groups.empty() || !wanted.extra.empty()) return {};
  if (node.empty()) return {"serviceaccount"};
  if (runs_on(requester, node)) return {"associated-node", "arbitrary-node"};
  return {"arbitrary-node"};
}

bool is_domain_path(std::string_view key) {
  const auto slash = key.find('/');
  return slash != std::string_view::npos && slash + 1 < key.size() &&
         api::check_dns1123_subdomain(key.substr(0, slash)).empty();
}

// Authorizes each part of an identity with the verb of one mode, or with "impersonate" if there is none.
class IdentityCheck {
 public:
  IdentityCheck(const UserInfo& requester, std::string mode, Authorizer& authorizer)
      : authorizer_(authorizer), mode_(std::move(mode)) {
    attributes_.user = requester;
    attributes_.verb = mode_.empty() ? "impersonate" : "impersonate:" + mode_;
    attributes_.version = "v1";
  }

  Result<Impersonation> run(UserInfo wanted) {
    MK_TRY(check_name(wanted.name));
    MK_TRY(check_groups(wanted.groups));
    if (!wanted.uid.empty()) MK_TRY(check("uids", wanted.uid));
    MK_TRY(check_extra(wanted));
    if (mode_.ends_with("-node")) wanted.groups = {"system:nodes"};
    return Impersonation{std::move(wanted), mode_.empty() ? "" : attributes_.verb};
  }

 private:
  // From this number of groups or values on, a right for the name "*" stands for all of them.
  static constexpr std::size_t kMany = 4;

  Result<void> check_name(const std::string& user) {
    std::string ns, name;
    if (mode_ == "associated-node") return check("nodes", "*");
    if (mode_ == "arbitrary-node") return check("nodes", node_named_by(user));
    if (split_service_account(user, ns, name)) return check("serviceaccounts", name, "", ns);
    return check("users", user);
  }

  Result<void> check_groups(const std::vector<std::string>& groups) {
    for (const auto& group : groups)
      if (!mode_.empty() && (group.empty() || group == "system:masters"))
        return refuse("groups", group, "constrained impersonation excludes this group");
    if (!mode_.empty() && groups.size() >= kMany && check("groups", "*").ok()) return ok();
    for (const auto& group : groups) MK_TRY(check("groups", group));
    return ok();
  }

  Result<void> check_extra(const UserInfo& wanted) {
    std::size_t count = 0;
    for (const auto& [key, values] : wanted.extra) {
      count += values.size();
      if (!mode_.empty() && (!is_domain_path(key) || std::ranges::count(values, "") > 0))
        return refuse("userextras", "",
                      "an extra needs a domain-prefixed key, and values that are not empty");
    }
    if (!mode_.empty() && count >= kMany && check("userextras", "*", "*").ok()) return ok();
    for (const auto& [key, values] : wanted.extra)
      for (const auto& value : values) MK_TRY(check("userextras", value, key));
    return ok();
  }

  void describe(std::string resource, std::string name, std::string subresource, std::string ns) {
    const bool is_core = mode_.empty() && resource != "uids" && resource != "userextras";
    attributes_.group = is_core ? "" : kAuthenticationGroup;
    attributes_.resource = std::move(resource);
    attributes_.subresource = std::move(subresource);
    attributes_.ns = std::move(ns);
    attributes_.name = std::move(name);
  }

  Result<void> check(std::string resource, std::string name, std::string subresource = "",
                     std::string ns = "") {
    describe(std::move(resource), std::move(name), std::move(subresource), std::move(ns));
    const Decision decision = authorizer_.authorize(attributes_);
    if (!decision.allowed) return forbidden_error(attributes_, decision);
    return ok();
  }

  Error refuse(std::string resource, std::string name, std::string why) {
    describe(std::move(resource), std::move(name), "", "");
    return forbidden_error(attributes_, Decision{false, std::move(why)});
  }

  Authorizer& authorizer_;
  const std::string mode_;
  Attributes attributes_;
};

// The error is that of the first mode in which the requester may make the request, else that of
// "impersonate".
Result<Impersonation> authorize(const UserInfo& requester, const RequestInfo& request, const UserInfo& wanted,
                                Authorizer& authorizer) {
  std::optional<Error> refusal;
  Attributes asked = attributes_of(request, requester);
  for (const auto& mode : modes_for(requester, wanted)) {
    asked.verb = "impersonate-on:" + mode + ":" + request.verb;
    if (!authorizer.authorize(asked).allowed) continue;
    asked.verb = "impersonate-on:" + mode + ":create";
    if (creates_stream(request) && !authorizer.authorize(asked).allowed) continue;
    auto allowed = IdentityCheck(requester, mode, authorizer).run(wanted);
    if (allowed.ok()) return allowed;
    if (!refusal) refusal = allowed.error();
  }
  auto allowed = IdentityCheck(requester, "", authorizer).run(wanted);
  if (!allowed.ok() && refusal) return *refusal;
  return allowed;
}

// A service account belongs to its groups without being told; everybody who is not anonymous is
// authenticated.
void complete_groups(UserInfo& user) {
  std::string ns, name;
  if (user.groups.empty() && split_service_account(user.name, ns, name))
    user.groups = service_account_groups(ns);
  if (user.in_group("system:authenticated") || user.in_group("system:unauthenticated")) return;
  user.groups.emplace_back(user.name == "system:anonymous" ? "system:unauthenticated"
                                                           : "system:authenticated");
}

}  // namespace

Result<std::optional<Impersonation>> impersonate(const UserInfo& requester, const RequestInfo& request,
                                                 const net::Headers& headers, Authorizer& authorizer) {
  bool any = false;
  MK_ASSIGN(const UserInfo wanted, wanted_user(headers, any));
  if (!any) return std::optional<Impersonation>();
  MK_ASSIGN(Impersonation out, authorize(requester, request, wanted, authorizer));
  complete_groups(out.user);
  return std::optional(std::move(out));
}

}  // namespace mk::apiserver
