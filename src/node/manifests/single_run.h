#pragma once

#include "manifests/ledger.h"

// A Job, or a Pod that can end, is created with a finalizer that names its text. So it cannot end and vanish
// before the ledger has that text, whenever the power fails.
namespace mk::node {

bool has_finished(const Manifest& manifest, const api::Object& live);
api::Json with_run_finalizer(const Manifest& manifest);
// If `live` has the finalizer, this enters its text into the ledger, and then removes the finalizer.
rt::Task<Result<void>> record_run(client::Client& admin, Ledger& ledger, const Manifest& manifest,
                                  api::Object live);

}  // namespace mk::node
