#pragma once

#include "manifests/ledger.h"

// A Job, or a Pod that can end, is created with a finalizer that names its text. So it cannot end and vanish
// before the ledger has that text, whenever the power fails. A Job gets its time to live only after the
// ledger has its success, so a failure stays visible.
namespace mk::node {

enum class RunState { kUnfinished, kSucceeded, kFailed };
RunState state_of_run(const api::Gvk& gvk, const api::Object& live);

api::Json object_for_run(const Manifest& manifest);
// Enters the text and the success of `live` into the ledger, and then lets the object go.
rt::Task<Result<void>> record_run(client::Client& admin, Ledger& ledger, const Manifest& manifest,
                                  api::Object live);
// Call this before mk deletes `live`. A run that mk interrupts starts again when its text returns.
void end_run(Ledger& ledger, const RecordedObject& object, const api::Object& live);

}  // namespace mk::node
