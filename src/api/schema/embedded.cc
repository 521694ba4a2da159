#include "schema/embedded.h"

#include "mk/base/hash.h"
#include "mk/base/unpack.h"

extern "C" {
extern const char mk_api_schema_begin[], mk_api_schema_end[];
extern const char mk_api_discovery_begin[], mk_api_discovery_end[];
extern const char mk_api_protobuf_begin[], mk_api_protobuf_end[];
extern const char mk_api_presence_begin[], mk_api_presence_end[];
extern const char mk_api_switched_off_begin[], mk_api_switched_off_end[];
extern const char mk_api_enumerations_begin[], mk_api_enumerations_end[];
extern const char mk_api_time_zones_begin[], mk_api_time_zones_end[];
}

namespace mk::api {

namespace {

constexpr std::size_t kTimes = 16;

std::string_view bytes(const char* begin, const char* end) {
  return {begin, static_cast<std::size_t>(end - begin)};
}

}  // namespace

std::string embedded_schema() {
  return unpacked(bytes(mk_api_schema_begin, mk_api_schema_end), kTimes);
}

std::string embedded_discovery() {
  return unpacked(bytes(mk_api_discovery_begin, mk_api_discovery_end), kTimes);
}

std::string embedded_protobuf() {
  return unpacked(bytes(mk_api_protobuf_begin, mk_api_protobuf_end), kTimes);
}

std::string embedded_enumerations() {
  return unpacked(bytes(mk_api_enumerations_begin, mk_api_enumerations_end), kTimes);
}

std::string embedded_presence() {
  return unpacked(bytes(mk_api_presence_begin, mk_api_presence_end), kTimes);
}

std::string embedded_switched_off() {
  return unpacked(bytes(mk_api_switched_off_begin, mk_api_switched_off_end), kTimes);
}

std::uint64_t embedded_hash() {
  return hash64(bytes(mk_api_discovery_begin, mk_api_discovery_end),
                hash64(bytes(mk_api_schema_begin, mk_api_schema_end), 0));
}

std::string_view embedded_time_zones() {
  return bytes(mk_api_time_zones_begin, mk_api_time_zones_end);
}

}  // namespace mk::api
