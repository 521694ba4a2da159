#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "backends/backend.h"
#include "mk/api/structural.h"

namespace mk::apiserver {

// The conversion webhook of a definition (apiextensions.k8s.io/v1 ConversionReview): makes objects of one
// version from those of another, and nothing else: all metadata but labels and annotations stays.
class Converter {
 public:
  using Schemas = std::map<std::string, std::shared_ptr<const api::StructuralSchema>>;  // by apiVersion
  Converter(const api::Json& definition, Schemas schemas, AskBackend ask);

  // In their order, all with one question. Those that are of this version already are not sent, and need no
  // webhook. kInternalError: it cannot be reached, or answers nonsense.
  rt::Task<Result<std::vector<api::Json>>> convert(std::vector<api::Json> objects,
                                                   std::string api_version) const;
  // nullptr: the definition has no such version.
  const api::Type* type_of(std::string_view api_version) const;

 private:
  rt::Task<Result<void>> ask(std::vector<api::Json*> objects, const std::string& api_version) const;

  const std::string kind_, review_version_;
  const Backend backend_;
  const Schemas schemas_;
  const AskBackend ask_;
};

}  // namespace mk::apiserver
