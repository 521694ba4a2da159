#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "mk/base/result.h"

// The memory that this process holds on behalf of users and namespaces (docs/reference/bounds.md). All
// threads share one ledger.
namespace mk {

// Each use has its own part of the memory limit, so that an account's open streams cannot block its
// responses.
enum class MemoryUse {
  kUploads,      // requests that are being received, by address
  kRequests,     // open requests and streams
  kWork,         // large objects and volumes that are being built
  kBuffers,      // responses and messages that wait for their reader
  kVolumes,      // files that the kubelet has written to a tmpfs
  kInventories,  // what the console knows of a cluster, and a backup of a volume
};

// With 0, which is the default, charges are counted and never refused.
void set_memory_limit(std::size_t bytes);
std::size_t charged_memory(MemoryUse use);
std::size_t refused_charges();

std::string namespace_account(std::string_view ns);
// The service accounts of a namespace other than kube-system share an account, because an editor can add
// more.
std::string user_account(std::string_view user);

// Bytes that count against an account for as long as this object lives.
class MemoryCharge {
 public:
  MemoryCharge() = default;
  // An empty account stands for mk itself, which is not charged.
  MemoryCharge(MemoryUse use, std::string account) : use_(use), account_(std::move(account)) {}
  MemoryCharge(MemoryCharge&& other) noexcept;
  MemoryCharge& operator=(MemoryCharge&& other) noexcept;
  ~MemoryCharge() { force(0); }

  // Returns kTooManyRequests, and changes nothing, if the charge would grow beyond the account's share.
  Result<void> resize(std::size_t bytes);
  // For memory that is allocated already: the only large charge of an account may exceed its share.
  Result<void> adopt(std::size_t bytes);
  void force(std::size_t bytes);

  std::size_t bytes() const { return bytes_; }
  // The sum of the account's charges for this use.
  std::size_t account_bytes() const;

 private:
  MemoryUse use_ = MemoryUse::kBuffers;
  std::string account_;
  std::size_t bytes_ = 0;
};

}  // namespace mk
