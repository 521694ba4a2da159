#pragma once

#include <string_view>

// How a kubelet learns that a node's certificate belongs to a removed machine. It sends a SubjectAccessReview
// whose `extra` has the certificate's expiry, and the API server refuses the review with a fixed reason.
namespace mk::api {

inline constexpr std::string_view kCertificateExpiryExtra = "mk.io/certificate-expiry";  // seconds since 1970
inline constexpr std::string_view kNodeRemovedReason = "the node of this certificate was removed";

}  // namespace mk::api
