#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "mk/api/json.h"
#include "mk/api/types.h"
#include "mk/base/result.h"

namespace mk::node {

// An object as somebody wants it.
struct Manifest {
  api::Gvk gvk;
  api::Key key;  // as written: no namespace may mean "default"
  api::Json object;
};

// The documents of a file, items of lists one by one; what others stand on first (namespaces, definitions of
// custom resources). An error names the document.
Result<std::vector<Manifest>> read_manifests(std::string_view text);

// An interrupted download nearly always ends within a line. JSON needs no final line break.
bool ends_within_line(std::string_view text);

// What is remembered of a file that was applied.
struct AppliedFile {
  std::string sum;                   // of the content that is in force whole; "": none is
  std::vector<std::string> objects;  // "apps/v1 Deployment shop/web"
  std::vector<std::string> kept;     // those that the file has lost, and that mk has not deleted
  std::string error;

  std::string str() const;
  static AppliedFile parse(std::string_view text);
  bool operator==(const AppliedFile&) const = default;
};

}  // namespace mk::node
