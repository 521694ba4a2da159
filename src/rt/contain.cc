#include "mk/rt/contain.h"

#include <boost/asio/error.hpp>
#include <boost/system/system_error.hpp>

namespace mk::rt {

bool is_cancellation(const std::exception& exception) {
  const auto* error = dynamic_cast<const boost::system::system_error*>(&exception);
  return error != nullptr && error->code() == boost::asio::error::operation_aborted;
}

void contain_caught(std::string_view component, std::string_view object, const std::exception& caught) {
  if (is_cancellation(caught)) throw;
  (void)UnitOfWork(component, object).fail(caught);
}

}  // namespace mk::rt
