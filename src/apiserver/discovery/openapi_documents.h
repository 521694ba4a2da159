#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "mk/base/bytes.h"
#include "mk/rt/blocking.h"

namespace mk::apiserver {

// Builds OpenAPI documents on a thread of its own, one at a time. With many CRDs a document takes a second.
class OpenApiDocuments {
 public:
  // Returns nullopt if there is no such document. It must own all that it reads.
  using Build = std::function<std::optional<std::string>()>;

  // Builds the document for each request.
  rt::Task<std::optional<SharedBytes>> build(Build document);
  // Builds the document `name` once for each `tag`, and keeps the newest one compressed.
  rt::Task<std::optional<SharedBytes>> cached(std::string name, std::string tag, Build document);

 private:
  struct Kept {
    std::string tag;
    SharedBytes packed;
  };
  std::map<std::string, Kept> kept_;  // only the thread uses it
  rt::BlockingPool thread_{1};
};

}  // namespace mk::apiserver
