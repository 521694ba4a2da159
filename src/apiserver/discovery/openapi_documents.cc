#include "discovery/openapi_documents.h"

#include "mk/store/packing.h"

namespace mk::apiserver {
namespace {

std::optional<SharedBytes> build_document(const OpenApiDocuments::Build& document) {
  auto text = document();
  return text ? std::optional(SharedBytes(std::move(*text))) : std::nullopt;
}

}  // namespace

rt::Task<std::optional<SharedBytes>> OpenApiDocuments::build(Build document) {
  return thread_.run([document = std::move(document)] { return build_document(document); });
}

// The job may use `this`, because the pool's destructor waits for it.
rt::Task<std::optional<SharedBytes>> OpenApiDocuments::cached(std::string name, std::string tag,
                                                              Build document) {
  return thread_.run([this, name = std::move(name), tag = std::move(tag), document = std::move(document)] {
    Kept& kept = kept_[name];
    if (kept.tag == tag) {
      // This fails for a document above the size limit of packed values, which is then built again.
      if (auto text = store::unpack(kept.packed); text.ok()) return std::optional(std::move(text).value());
    }
    auto built = build_document(document);
    if (built) kept = {tag, store::pack(*built)};
    return built;
  });
}

}  // namespace mk::apiserver
