#pragma once

#include <string>
#include <vector>

#include "gateway_api/conditions.h"
#include "table/table.h"

// A Gateway gets an address of its own from a Service of type LoadBalancer in its namespace. Pure.
namespace mk::gateway {

// On these Services, its value is the name of the gateway's own Service.
inline constexpr const char* kServiceManagerLabel = "app.kubernetes.io/managed-by";

api::Key service_key_of(const api::Object& gateway);
bool is_gateway_service(const api::Object& service);
bool is_service_of(const api::Object& service, const api::Object& gateway);

// `present` may be empty. What else it has, such as source ranges, stays.
api::Object service_for(const OwnAddress& wanted, const api::Object& present);

struct GivenAddresses {
  std::vector<std::string> addresses;
  Fault missing;  // as the condition Programmed has it
};
GivenAddresses given_addresses(const api::Object& gateway, const std::vector<std::string>& requested,
                               const api::Object& service);

}  // namespace mk::gateway
