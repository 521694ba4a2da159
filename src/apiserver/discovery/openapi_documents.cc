#include "discovery/openapi_documents.h"

#include <algorithm>

#include "mk/base/assert.h"
#include "mk/net/gzip.h"

namespace mk::apiserver {

std::optional<SharedBytes> OpenApiDocuments::find_or_build(const std::string& name, const std::string& tag,
                                                           const Build& document) {
  SharedBytes gzip;
  if (const auto found = std::ranges::find(kept_, name, &Kept::name); found != kept_.end()) {
    if (found->tag == tag) gzip = found->gzip;
    kept_.erase(found);
  }
  if (gzip.empty()) {
    auto text = document();
    if (!text) return std::nullopt;
    std::string packed = net::gzip({SharedBytes(std::move(*text))});
    packed.shrink_to_fit();
    gzip = std::move(packed);
  }
  if (kept_.size() == kKeptMax) kept_.erase(kept_.begin());
  kept_.push_back({name, tag, gzip});
  return gzip;
}

// The job may use `this`, because the pool's destructor waits for it.
rt::Task<std::optional<SharedBytes>> OpenApiDocuments::get(std::string name, std::string tag, Form form,
                                                           Build document) {
  return thread_.run(
      [this, name = std::move(name), tag = std::move(tag), form, document = std::move(document)] {
        std::optional<SharedBytes> gzip = find_or_build(name, tag, document);
        if (!gzip || form == Form::kGzip) return gzip;
        std::string text;
        MK_ASSERT(net::GzipReader().read(*gzip, text).ok());
        return std::optional(SharedBytes(std::move(text)));
      });
}

}  // namespace mk::apiserver
