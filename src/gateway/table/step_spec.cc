#include "table/step_spec.h"

#include <array>
#include <boost/pfr/core.hpp>

#include "mk/base/strings.h"
#include "mk/base/utf8.h"

namespace mk::gateway {
namespace {

template <class T>
concept StepList = requires(T list) {
  list.emplace_back();
};

// A struct is the array of its members. A string that JSON cannot hold is an array with its base64.
template <class T>
api::Json encode_member(const T& value) {
  api::JsonArray out;
  if constexpr (std::is_same_v<T, std::string>) {
    if (is_valid_utf8(value)) return api::text(value);
    out.push_back(api::text(base64_encode(value)));
  } else if constexpr (std::is_scalar_v<T>) {
    return api::Json(static_cast<std::int64_t>(value));
  } else if constexpr (StepList<T>) {
    for (const auto& each : value) out.push_back(encode_member(each));
  } else {
    boost::pfr::for_each_field(value, [&out](const auto& each) { out.push_back(encode_member(each)); });
  }
  return out;
}

template <class T>
void decode_member(const api::Json& json, T& out) {
  if constexpr (std::is_same_v<T, std::string>) {
    out = json.is_string() ? std::string(json.get_string()) : base64_decode(json.at(0).as_string()).value();
  } else if constexpr (std::is_scalar_v<T>) {
    out = static_cast<T>(json.as_int64());
  } else if constexpr (StepList<T>) {
    for (const api::Json& each : json.as_array()) decode_member(each, out.emplace_back());
  } else {
    std::size_t index = 0;
    boost::pfr::for_each_field(out, [&](auto& each) { decode_member(json.at(index++), each); });
  }
}

template <class T>
StepSpec decode_alternative(const api::Json& json) {
  T out;
  decode_member(json, out);
  return out;
}

template <class... Alternatives>
constexpr auto step_decoders(std::type_identity<std::variant<Alternatives...>>) {
  return std::array{&decode_alternative<Alternatives>...};
}

}  // namespace

api::Json encode_step(const StepSpec& step) {
  api::JsonArray out;
  out.emplace_back(static_cast<std::int64_t>(step.index()));
  out.push_back(std::visit([](const auto& each) { return encode_member(each); }, step));
  return out;
}

StepSpec decode_step(const api::Json& json) {
  static constexpr auto kDecoders = step_decoders(std::type_identity<StepSpec>());
  return kDecoders.at(json.at(0).to_number<std::size_t>())(json.at(1));
}

}  // namespace mk::gateway
