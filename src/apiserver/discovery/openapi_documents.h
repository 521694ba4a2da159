#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "mk/base/bytes.h"
#include "mk/rt/blocking.h"

namespace mk::apiserver {

// Builds OpenAPI documents on a thread of its own, one at a time. With many CRDs a document takes a second.
class OpenApiDocuments {
 public:
  // Returns nullopt if there is no such document. It must own all that it reads.
  using Build = std::function<std::optional<std::string>()>;

  enum class Form { kPlain, kGzip };
  static constexpr std::size_t kKeptMax = 32;

  // Builds the document `name` once for each `tag`. The documents that were used last are kept as gzip.
  rt::Task<std::optional<SharedBytes>> get(std::string name, std::string tag, Form form, Build document);

 private:
  struct Kept {
    std::string name, tag;
    SharedBytes gzip;
  };
  std::optional<SharedBytes> find_or_build(const std::string& name, const std::string& tag,
                                           const Build& document);

  std::vector<Kept> kept_;  // the last used one last; only the thread uses it
  rt::BlockingPool thread_{1};
};

}  // namespace mk::apiserver
