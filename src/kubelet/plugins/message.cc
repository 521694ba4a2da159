#include "plugins/message.h"

namespace mk::kubelet {

Message& Message::text(std::uint32_t field, std::string_view value) {
  if (!value.empty()) out_.bytes(field, value);
  return *this;
}

Message& Message::number(std::uint32_t field, std::int64_t value) {
  if (value != 0) out_.number(field, value);
  return *this;
}

Message& Message::message(std::uint32_t field, const Message& value) {
  out_.bytes(field, value.bytes());
  return *this;
}

Message& Message::map(std::uint32_t field, const std::map<std::string, std::string>& values) {
  for (const auto& [key, value] : values) {
    Message entry;
    entry.text(1, key).text(2, value);
    message(field, entry);
  }
  return *this;
}

std::optional<Fields> Fields::parse(std::string_view bytes) {
  Fields out;
  for (api::protobuf::WireReader reader(bytes); !reader.done();)
    if (!reader.field(out.fields_.emplace_back())) return std::nullopt;
  return out;
}

std::string_view Fields::text(std::uint32_t field) const {
  for (auto it = fields_.rbegin(); it != fields_.rend(); ++it)
    if (it->number == field) return it->bytes;
  return {};
}

std::int64_t Fields::number(std::uint32_t field) const {
  for (auto it = fields_.rbegin(); it != fields_.rend(); ++it)
    if (it->number == field) return static_cast<std::int64_t>(it->value);
  return 0;
}

std::vector<std::int64_t> Fields::numbers(std::uint32_t field) const {
  std::vector<std::int64_t> out;
  for (const auto& one : fields_) {
    if (one.number != field) continue;
    api::protobuf::WireReader packed(one.bytes);
    std::uint64_t value = one.value;
    if (packed.done()) out.push_back(static_cast<std::int64_t>(value));
    while (packed.varint(value)) out.push_back(static_cast<std::int64_t>(value));
  }
  return out;
}

bool Fields::has(std::uint32_t field) const {
  for (const auto& one : fields_)
    if (one.number == field) return true;
  return false;
}

std::vector<std::string_view> Fields::all(std::uint32_t field) const {
  std::vector<std::string_view> out;
  for (const auto& one : fields_)
    if (one.number == field) out.push_back(one.bytes);
  return out;
}

std::map<std::string, std::string> Fields::map(std::uint32_t field) const {
  std::map<std::string, std::string> out;
  for (const auto bytes : all(field)) {
    const auto entry = parse(bytes);
    if (entry) out[std::string(entry->text(1))] = std::string(entry->text(2));
  }
  return out;
}

}  // namespace mk::kubelet
