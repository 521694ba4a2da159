#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace mk::api {

// What the executable knows of Kubernetes' API, as JSON: what a stock cluster serves by default. It is
// unpacked at every call: let the text go after reading.
std::string embedded_schema();
std::string embedded_discovery();
std::string embedded_protobuf();      // message -> field -> [number, label, type]
std::string embedded_presence();      // type -> fields whose zero is something else than their absence
std::string embedded_switched_off();  // type -> fields whose feature gates are off
std::string embedded_enumerations();  // string type -> its fields, and its allowed values if it is closed
std::uint64_t embedded_hash();        // of schema and discovery

std::string_view embedded_time_zones();

}  // namespace mk::api
