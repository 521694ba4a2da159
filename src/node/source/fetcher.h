#pragma once

#include "mk/rt/blocking.h"
#include "source/revision.h"

namespace mk::node {

struct Fetched {
  std::string tag = {};                   // for the next poll
  std::optional<Revision> revision = {};  // nullopt: the source still has the known tag
};

// Polls the source in a process of its own, so that neither libcurl nor an archive stays in the server's
// memory. kInvalid: the source answers with something that is no revision. An error has no credentials.
rt::Task<Result<Fetched>> fetch_source(rt::BlockingPool& pool, SourceSettings settings,
                                       std::string known_tag);

}  // namespace mk::node
