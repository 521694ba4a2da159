#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "mk/base/memory_charge.h"

// The limits on what mk reads from other programs. A function that buffers or parses such data requires a
// Budget, so a new caller must say whose data it is.
namespace mk {

struct Limit {
  std::string_view subject;  // for messages and docs/reference/bounds.md
  std::size_t bytes;
  std::size_t values;  // of JSON; the parsed form of each takes up to 30 times its text
  int depth = 1000;    // of JSON; parsers and readers recurse, so this bounds the stack
};

namespace limits {

inline constexpr std::size_t kMiB = std::size_t{1} << 20;

inline constexpr Limit kRegistryResponse{"a registry's index, manifest or other response", 4 * kMiB, 100'000};
inline constexpr Limit kImageDocument{"an image's config, or a document of an image archive", 8 * kMiB,
                                      100'000};
inline constexpr Limit kNodeResponse{"a response of a node or of another server", 4 * kMiB, 500'000, 64};
inline constexpr Limit kWebhookResponse{"a webhook's response", 64 * kMiB, 100'000};
inline constexpr Limit kWebhookPatch{"a webhook's patch", 48 * kMiB, 500'000};
inline constexpr Limit kExtensionResponse{"a response of an extension API server", 64 * kMiB, 1'000'000};
inline constexpr Limit kServiceResponse{
    "a response of an OIDC issuer, an ACME server, an authorizer or a server that is not verified yet", kMiB,
    100'000, 64};
inline constexpr Limit kChannelResponse{"a release channel's response", 4 * kMiB, 100'000};
inline constexpr Limit kDestinationResponse{"an S3 response, or an unencrypted file of a backup destination",
                                            4 * kMiB, 100'000, 64};
inline constexpr Limit kPluginOutput{"the output of a CNI plugin or of a credential plugin", 4 * kMiB,
                                     100'000, 64};
inline constexpr Limit kManifestDownload{"a manifest that `mk kubectl` downloads", 64 * kMiB, SIZE_MAX};

inline constexpr const Limit* kAll[] = {&kRegistryResponse, &kImageDocument,   &kNodeResponse,
                                        &kWebhookResponse,  &kWebhookPatch,    &kExtensionResponse,
                                        &kServiceResponse,  &kChannelResponse, &kDestinationResponse,
                                        &kPluginOutput,     &kManifestDownload};

}  // namespace limits

struct Budget {
  Budget(const Limit& of_each, std::string payer) : limit(of_each), account(std::move(payer)) {}

  Limit limit;
  std::string account;  // see MemoryCharge
};

// For what mk, its servers or an administrator has written.
inline Budget own_data(int depth = 1000) {
  return {{"the text", 1024 * limits::kMiB, SIZE_MAX, depth}, ""};
}

// For a part of a request or of a stored object, which the API server has limited and charged to its user.
inline Budget charged_data(int depth = 1000) {
  return own_data(depth);
}

// Charges one buffer to a budget for as long as this object lives. The budget must outlive it.
class BufferCharge {
 public:
  explicit BufferCharge(const Budget& budget)
      : limit_(budget.limit), charge_(MemoryUse::kBuffers, budget.account) {}

  // kRequestEntityTooLarge beyond the limit. kTooManyRequests if the account has other large buffers, and no
  // room for this one.
  Result<void> grow_to(std::size_t bytes);

 private:
  const Limit& limit_;
  MemoryCharge charge_;
};

// "SUBJECT has more than N UNIT"
Error beyond_limit(Reason reason, const Limit& limit, std::size_t amount, std::string_view unit);

}  // namespace mk
