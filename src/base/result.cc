#include "mk/base/result.h"

namespace mk {
namespace {

Reason reason_of_failure(Failure failure) {
  switch (failure) {
    case Failure::kBadSetting:
      return Reason::kInvalid;
    case Failure::kDiskFull:
    case Failure::kNoQuorum:
      return Reason::kServiceUnavailable;
    case Failure::kCorruption:
    case Failure::kNone:
      break;
  }
  return Reason::kInternalError;
}

}  // namespace

Error::Error(Failure failure, std::string message)
    : reason_(reason_of_failure(failure)), failure_(failure), message_(std::move(message)) {}
Error::Error(Reason reason, std::string message) : reason_(reason), message_(std::move(message)) {}
Error::Error(const Error& other) = default;
Error::Error(Error&& other) noexcept = default;
Error& Error::operator=(const Error& other) = default;
Error& Error::operator=(Error&& other) noexcept = default;
Error::~Error() = default;

}  // namespace mk
