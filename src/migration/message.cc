#include "message.h"

#include "mk/api/protobuf_wire.h"

namespace mk::migration {

bool Message::read(std::string_view text) {
  for (api::protobuf::WireReader reader(text); !reader.done();) {
    api::protobuf::WireField field;
    if (!reader.field(field)) return false;
    if (field.number >= kFields) continue;
    if (field.wire == api::protobuf::kVarint) numbers[field.number] = field.value;
    if (field.wire == api::protobuf::kBytes) bytes[field.number] = field.bytes;
  }
  return true;
}

std::string message_field(unsigned number, std::string_view bytes) {
  api::protobuf::WireWriter out;
  out.bytes(number, bytes);
  return out.take();
}

}  // namespace mk::migration
