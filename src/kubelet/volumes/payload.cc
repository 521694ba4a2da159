#include "volumes/payload.h"

#include <fmt/core.h>

#include "env/environment.h"

namespace mk::kubelet {

namespace {

unsigned mode_of(auto item, unsigned fallback) {
  return static_cast<unsigned>(item.mode().value_or(fallback));
}

Result<void> put(Payload& out, std::string path, std::string content, unsigned mode, ByteBudget& budget) {
  MK_TRY(budget.take(path.size() + content.size()));
  PayloadFile file;
  file.content = std::move(content);
  file.mode = mode;
  out[std::move(path)] = std::move(file);
  return ok();
}

}  // namespace

Result<void> add_object_files(Payload& out, api::List<corev1::KeyToPath> items, bool optional,
                              const api::Object& object, unsigned default_mode, ByteBudget& budget) {
  if (items.empty()) {
    for (const auto& [key, value] : object_data(object)) MK_TRY(put(out, key, value, default_mode, budget));
    return ok();
  }
  const ObjectValues values(object);
  for (const auto item : items) {
    auto value = values.find(item.key());
    if (!value) {
      if (optional) continue;
      return Error(Reason::kNotFound,
                   fmt::format("references non-existent {} key: {}",
                               object.kind() == "Secret" ? "secret" : "config", item.key()));
    }
    MK_TRY(put(out, std::string(item.path()), std::move(*value), mode_of(item, default_mode), budget));
  }
  return ok();
}

Result<void> add_downward_files(Payload& out, api::List<corev1::DownwardAPIVolumeFile> items,
                                const DownwardInputs& in, unsigned default_mode, ByteBudget& budget) {
  for (const auto item : items) {
    Result<std::string> value = std::string();
    if (const auto field = item.field_ref())
      value = field_value(in, field.field_path());
    else if (const auto resource = item.resource_field_ref())
      value = resource_value(in, resource, "");
    if (!value.ok()) return std::move(value).error();
    MK_TRY(put(out, std::string(item.path()), std::move(*value), mode_of(item, default_mode), budget));
  }
  return ok();
}

}  // namespace mk::kubelet
